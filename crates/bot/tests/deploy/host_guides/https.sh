# shellcheck shell=bash disable=SC2029
# Follows hosts.sh.
set -e

on_all dpkg
ssh canary-1 canary-bot init >said
grep "The dashboard is at https://$NETWORK.1:8080" said
ssh canary-1 canary-bot init --print-invitation >invitation
ssh canary-2 canary-bot join canary-1.example.net <invitation
ssh canary-1 cat /etc/canary-bot/api-ca.pem >ca.pem
ssh canary-1 tail -n 1 /etc/canary-bot/api-token >token
to_all ca.pem && to_all token
curl="curl -qsS --noproxy '*' --cacert ca.pem"
bearer="--oauth2-bearer \$(cat token)"
verifies() { ssh "$1" "$curl -f $bearer https://$2:8080/version"; }

# A host of the mesh needs no set-up. Any other host needs the CA, and never sends the token without it.
ssh canary-2 canary-bot nodes --server "$NETWORK.1:8080" --token-file token
ssh canary-2 canary-bot nodes --server canary-1.example.net --token-file token
fails canary-3 ' CA' "canary-bot nodes --server $NETWORK.1:8080 --token-file token"
ssh canary-3 canary-bot nodes --server "$NETWORK.1:8080" --token-file token --ca-cert-path ca.pem
verifies canary-3 canary-2.example.net

# Plain HTTP only works on the same host, and for health checks.
ssh canary-1 "$curl -f $bearer http://$NETWORK.1:8080/version"
ssh canary-3 "$curl -f http://$NETWORK.1:8080/livez"
ssh canary-3 "$curl $bearer http://$NETWORK.1:8080/metrics" | grep 'only accepts plain HTTP from its own host'
ssh canary-3 "$curl -w '%{redirect_url}' 'http://$NETWORK.1:8080/?incident=7'" | grep -xF "https://$NETWORK.1:8080/?incident=7"

# The CA outlasts the mesh token, also for a host that joins later.
canary-bot token new new-token
for step in add use prune; do
    for host in canary-{1,2}; do ssh "$host" canary-bot token $step mesh <new-token; done
done
ssh canary-2 canary-bot init --print-invitation >invitation
ssh canary-3 canary-bot join canary-1.example.net <invitation
check_mesh
for number in 1 2 3; do verifies canary-3 "$NETWORK.$number"; done

# A host that had a mesh of its own gives up its CA when it joins.
ssh canary-3 'systemctl stop canary-bot && rm /etc/canary-bot/mesh-token && canary-bot init'
ssh canary-3 'systemctl stop canary-bot && rm /etc/canary-bot/mesh-token'
ssh canary-3 canary-bot join canary-1.example.net <invitation
verifies canary-1 "$NETWORK.3"

# A mesh without HTTPS stays that way, until one setting switches it.
on_all "canary-bot init --api-tls '' && rm /etc/canary-bot/api-ca*"
ssh canary-1 canary-bot init | grep 'The dashboard is at http://'
ssh canary-3 canary-bot nodes --server "$NETWORK.1:8080" --token-file token
ssh canary-1 canary-bot init --print-invitation >outdated
ssh canary-1 canary-bot init --api-tls on
ssh canary-2 "echo 'api-tls = \"on\"' >>/etc/canary-bot/config.toml && canary-bot config check && systemctl restart canary-bot"
ssh canary-1 cat /etc/canary-bot/api-ca.pem >ca.pem
to_all ca.pem
verifies canary-3 "$NETWORK.1" && verifies canary-3 "$NETWORK.2"
ssh canary-2 canary-bot nodes --server "$NETWORK.1:8080" --token-file token
ssh canary-1 "canary-bot nodes --server $NETWORK.3:8080 --token-file token 2>&1" | grep 'in plain text'
# canary-2 has only derived the CA from the mesh token so far.
ssh canary-2 'canary-bot token add mesh' <token
ssh canary-2 cat /etc/canary-bot/api-ca-key | cmp - <(ssh canary-1 cat /etc/canary-bot/api-ca-key)
check_mesh

# An invitation from before the switch still suits its own hosts, but no new one.
ssh canary-3 canary-bot join canary-1.example.net <outdated
ssh canary-3 'systemctl stop canary-bot && cd /etc/canary-bot && rm mesh-token config.auto.toml'
fails canary-3 'the invitation is outdated' 'canary-bot join canary-1.example.net' <outdated
ssh canary-1 canary-bot init --print-invitation | ssh canary-3 canary-bot join canary-1.example.net
verifies canary-1 "$NETWORK.3" >/dev/null
echo "the API has HTTPS"
