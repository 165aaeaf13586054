# shellcheck shell=bash disable=SC2154,SC2029,SC2016
# Follows hosts.sh. One file configures hosts from init and join. RECEIVER is a webhook.
set -e
third=${HOSTS##* }
firewall() { for chain in 'INPUT ! -i' 'OUTPUT ! -o'; do ip netns exec "$third" sh -c "iptables -w $1 $chain lo -j DROP"; done; }
apply() { scp mesh.toml canary-1: && ssh canary-1 "HOOK=$RECEIVER/hush-path canary-bot config apply mesh.toml $*"; }
# shows HOST WORDS COMMAND: waits until the command prints these words.
shows() {
    local begun=$SECONDS
    until ssh "$1" "$3" 2>&1 | grep -F -- "$2"; do
        if ((SECONDS - begun > 120)); then ssh "$1" "$3; tail -n 20 /run/log"; exit 1; fi
        sleep 0.5
    done
}

on_all 'dpkg && echo "data-dir = \"/var/lib/canary-bot\"" >>/etc/canary-bot/config.toml'
ssh canary-1 canary-bot init --print-invitation >invitation 2>said
grep 'Back up /etc/canary-bot/admin-key' said
ssh canary-2 "canary-bot join $NETWORK.1" <invitation
[ "$(ssh canary-1 stat -c %a /etc/canary-bot/admin-key)" = 600 ]
if ssh canary-2 grep -r canary_secret /etc; then exit 1; fi
first_pids=$(ssh canary-1 cat /run/pid && ssh canary-2 cat /run/pid)

ssh canary-1 'mkdir secrets && echo hush-key-of-the-pager >secrets/pager'
cat >mesh.toml <<END
[[receiver]]
name = "oncall"
url = "\${HOOK}"
token-file = "secrets/pager"
wait = "5s"

[[check]]
name = "shop"
target = "tcp:$NETWORK.2:8080"

[[check]]
name = "ledger"
target = "tcp:$NETWORK.2:9"
END
apply | grep -x 'Applied revision 1 on all 2 nodes.'
fails canary-2 "needs the administrator's key" 'touch empty.toml && canary-bot config apply empty.toml'

# A new host needs no flags.
ssh canary-3 "canary-bot join $NETWORK.1" <invitation
shows canary-3 '# Revision 1,' 'canary-bot config get'
shows canary-3 ': 1 open' 'canary-bot alert list'

# The failing check is edited while its alert is open and a host is cut off.
firewall -A
sed -i 's/:9"/:10"/' mesh.toml
apply >said
grep -x '~ check    ledger (target)' said
grep -x 'Applied revision 2 on all 2 live nodes.' said
grep '^Not on canary-3: the bot is down' said
firewall -D
shows canary-3 '# Revision 2,' 'canary-bot config get'
[ "$(ssh canary-1 cat /run/pid && ssh canary-2 cat /run/pid)" = "$first_pids" ]
for host in canary-{1,2,3}; do
    if ssh "$host" 'cat /run/log; for what in "config get" events status "alert list"; do canary-bot $what; done' | grep hush; then exit 1; fi
done

# Every bot starts from its own copy while the administrator's host is off.
on_all 'systemctl stop'
ssh canary-3 'systemctl start && canary-bot config get' | grep '# Revision 2,'
ssh canary-2 'systemctl start && canary-bot config get' | grep '# Revision 2,'
ssh canary-1 systemctl start
shows canary-1 'all 6 paths measured' 'canary-bot status'
shows canary-1 '0 of 3' 'canary-bot checks'

sed -i '/name = "shop"/{n;q}' mesh.toml
apply --confirm ledger | grep -x -- '- check    ledger'
shows canary-2 ': 0 open' 'canary-bot alert list'
echo 'one file configures the mesh'
