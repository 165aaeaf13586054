# shellcheck shell=bash disable=SC2154,SC2029
# Follows hosts.sh. $package, $init and $join are the commands of the README.
set -e

ssh canary-1 'mkdir /etc/canary-bot && cd /etc/canary-bot && canary-bot token new api-token && canary-bot token new mesh-token'
for host in canary-{1,2,3}; do ssh "$host" "$package"; done
ssh canary-1 "$init" >said
if grep canary1_ said; then exit 1; fi
ssh canary-1 canary-bot init --print-invitation >invitation

fails canary-2 'no invitation was provided' "$join" </dev/null
fails canary-2 'the invitation as an argument' "canary-bot join canary-1 $(cat invitation)"
fails canary-2 'the invitation as an argument' "canary-bot init $(cat invitation)"
if grep canary1_ said; then exit 1; fi
# Variables of the service must not turn TLS off unnoticed.
ssh canary-2 'echo MESH_TLS=none >/run/variables'
fails canary-2 'with shared TLS' "$join" <invitation
ssh canary-2 rm /run/variables
# On a slow machine, this refusal and the next ones would last long enough for an incident.
ssh canary-1 systemctl restart canary-bot
fails canary-2 "this is a bot's mesh port" 'canary-bot join canary-1.example.net:8080' <invitation
# A bot does not dial a failed address for a while, so this one must not be that of canary-3.
fails canary-2 'cannot reach this host' "canary-bot join $NETWORK.1 --join-address $NETWORK.3:8089" <invitation
fails canary-2 'also named canary-1' "canary-bot join $NETWORK.1 --name canary-1" <invitation
ssh canary-2 touch /run/does-not-start
fails canary-2 'All changes were undone' "$join" <invitation
ssh canary-2 rm /run/does-not-start

own_token=$(ssh canary-2 cat /etc/canary-bot/api-token)
# The input does not end, as with ssh.
ssh canary-2 "$join" < <(cat invitation && exec sleep 30 >&1 2>&-) >said
kill $!
cat said
grep -x 'All 2 nodes can reach each other.' said
CANARY_INVITATION=$(cat invitation) ssh canary-3 "$join" </dev/null
check_mesh

if ssh canary-1 grep "'is trying to join'" /run/log | grep -F "$NETWORK.2"; then exit 1; fi

fails canary-2 'also named canary-1' "canary-bot join $NETWORK.1 --name canary-1" </dev/null
# A repetition changes nothing, and does not restart the bot.
before=$(files canary-2 && ssh canary-2 cat /run/pid)
ssh canary-2 "$join" <invitation
[ "$(files canary-2 && ssh canary-2 cat /run/pid)" = "$before" ]
ssh canary-2 canary-bot init --print-invitation | cmp - invitation

ssh canary-2 cmp /etc/canary-bot/config.toml "$CONFIG"
[ "$(ssh canary-2 head -n 1 /etc/canary-bot/api-token)" = "$own_token" ]
[ "$(ssh canary-1 cat /etc/canary-bot/operator-token)" != "$(ssh canary-2 cat /etc/canary-bot/operator-token)" ]
ssh canary-1 canary-bot nodes | grep 'canary-3.*zone=b'
ssh canary-1 canary-bot probe -c 1 canary-3.example.net:8081
# The operator token is accepted, so the bot looks at the node.
fails canary-2 'the node is still alive' 'canary-bot forget canary-3'
ssh canary-1 canary-bot silence zone=b --for 2h uplink
ssh canary-2 canary-bot silence canary-3 --for 2h disk

# A purge keeps only the tokens that the user made, and the administrator's key.
purged() { ssh "$1" "sh '$SCRIPTS/postrm' purge >&2 && cd /etc/canary-bot && echo *"; }
ssh canary-1 'canary-bot config new-key /etc/canary-bot/admin-key'
[ "$(purged canary-1 2>said)" = 'admin-key api-token config.toml mesh-token' ]
grep 'keeping /etc/canary-bot/admin-key' said
[ "$(purged canary-2)" = config.toml ]
echo "all hosts are set up"
