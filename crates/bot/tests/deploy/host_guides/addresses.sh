# shellcheck shell=bash disable=SC2154,SC2029
# Follows hosts.sh. The hosts have no default route, and their addresses change.
set -e
# move HOST NUMBER: the host gets another address, as from DHCP.
move() {
    local link
    link=$(ssh "$1" ip -o link | grep -o 'cb[0-9]*i[0-9]')
    ssh "$1" "ip -4 address flush $link && ip address add $NETWORK.$2/24 dev $link"
}
# finds HOST WORDS: waits until the bot of the host lists a node with these words.
finds() {
    local begun=$SECONDS
    until ssh "$1" canary-bot nodes | grep -E "$2"; do
        if ((SECONDS - begun >= 60)); then
            on_all 'hostname; canary-bot nodes; tail -n 30 /run/log'
            exit 1
        fi
        sleep 0.5
    done
}
for host in canary-{1,2,3}; do ssh "$host" dpkg; done
# The first host stores nothing.
for host in canary-{2,3}; do
    ssh "$host" 'echo "data-dir = \"/var/lib/canary-bot\"" >>/etc/canary-bot/config.toml'
done
ssh canary-1 canary-bot init --print-invitation >invitation
ssh canary-2 canary-bot join "$NETWORK.1" <invitation
ssh canary-3 canary-bot join canary-1.example.net <invitation
check_mesh

move canary-3 13
finds canary-1 "canary-3 +alive +$NETWORK.13:"

# A released command has written the address of the moment.
ssh canary-3 "systemctl stop && sed -i '2c listen-address = \"$NETWORK.3\"' /etc/canary-bot/config.auto.toml"
ssh canary-3 canary-bot join canary-1.example.net </dev/null

# No node has the address of the join target any more.
move canary-1 11
finds canary-2 "canary-1 +alive +$NETWORK.11:"
# The bot starts in another network, and that of the mesh comes up later, as a VPN does.
ssh canary-2 'systemctl stop && ip link add lan up type veth peer name far && ip link set far up &&
    ip address add 198.19.0.2/24 dev lan && ip route add default via 198.19.0.1'
ssh canary-2 "ip -4 address flush to $NETWORK.0/24 && systemctl start"
move canary-2 12
finds canary-1 "canary-2 +alive +$NETWORK.12:"

ssh canary-3 'ip link add six type veth peer name far && cd /proc/sys/net/ipv6/conf/six &&
    echo 2 >use_tempaddr && echo 0 >accept_dad &&
    ip link set far up && ip link set six up && ip address add 2001:db8:1::3/64 dev six mngtmpaddr nodad'
ssh canary-3 'until ip route get 2001:db8:1::1 | grep -v "src 2001:db8:1::3 " | grep src; do sleep 0.1; done'
ssh canary-3 "canary-bot doctor --config /dev/null --target '[2001:db8:1::1]:8081' --no-join" >said || true
grep -F 'listens on [2001:db8:1::3]:8081' said
echo "all hosts are found"
