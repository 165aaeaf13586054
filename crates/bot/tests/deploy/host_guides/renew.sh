# shellcheck shell=bash
# Follows hosts.sh. These are the steps of the manual's playbook for a new CA.
to_all both.pem ca.pem && on_all 'install -m 644 ca.pem /etc/canary-bot/'
sleep 5
for host in canary-{1,2,3}.example.net; do
    scp "tls/$host.pem" "$host:cert.pem"
    scp "tls/$host-key.pem" "$host:key.pem"
done
on_all 'install -m 644 cert.pem /etc/canary-bot/ && install -m 600 key.pem /etc/canary-bot/'
on_all 'systemctl restart canary-bot'
to_all tls/ca.pem && on_all 'install -m 644 ca.pem /etc/canary-bot/'
rm -r old-tls both.pem
check_mesh
