# shellcheck shell=bash disable=SC2154,SC2029
# Follows hosts.sh. All hosts get the same command, as from Ansible.
set -e
url='http://canary-1.example.net:9/hook/hush#token-file=/etc/canary-bot/key'
join="canary-bot join canary-{1,2,3}.example.net --alert-url '$url' --check tcp:canary-1.example.net:8080"
install() {
    ssh "$1" 'dpkg && cd /etc/canary-bot && canary-bot token new key && chown 65534 key'
    # Debian has the own name on loopback.
    ssh "$1" "echo 127.0.1.1 $1.example.net >hosts && grep -v $1 /etc/hosts >>hosts && cp hosts /etc"
}
canary-bot init --new-invitation >invitation
for host in canary-{1,2,3}; do install "$host"; done
# Files from an editor of Windows.
ssh canary-2 'cd /etc/canary-bot && printf "\xff\xfe" >wide && tr -d "\n" <api-token | sed "s/./&\x00/g" >>wide &&
    mv api-token ~-/own && install -m 600 wide api-token && printf "HTTP_PROXY=\r\nNO_PROXY=*" >environment &&
    printf "\xef\xbb\xbf# Written by canary-bot init or join.\r\n" >config.auto.toml'
for host in canary-{1,2,3}; do ssh "$host" "$join" <invitation | grep -x 'Started the service.'; done
check_mesh
ssh canary-2 canary-bot status --token-file own
ssh canary-2 "grep -x 'NO_PROXY=.' /etc/canary-bot/environment && grep -z hush /proc/\$(cat /run/pid)/environ"
if ssh canary-2 'find /etc -type f -perm -o+r | xargs grep hush'; then exit 1; fi
ssh canary-2 canary-bot config show | grep -F tcp:canary-1.example.net:8080
ssh canary-2 canary-bot config show | grep -E '^check +host '

# Only a change restarts the bot.
ssh canary-2 "$join" <invitation >said
if grep -E 'Wrote|Started' said; then exit 1; fi
pid=$(ssh canary-2 cat /run/pid)
ssh canary-2 'echo another-key-of-the-pager >/etc/canary-bot/key'
ssh canary-2 "$join" <invitation | grep -x 'Started the service.'
[ "$(ssh canary-2 cat /run/pid)" != "$pid" ]
ssh canary-2 'grep -r another-key /run/credentials'
fails canary-2 'cannot use the token-file' "canary-bot join canary-1.example.net --alert-url '$url-2'" </dev/null
ssh canary-2 'cd /etc/canary-bot && canary-bot token new key-2 && sed -i s,/key,/key-2, environment'
fails canary-2 'the service cannot read' 'canary-bot doctor'
fails canary-2 'the service cannot read' 'canary-bot alert test'
ssh canary-2 'sed -i s,/key-2,/key, /etc/canary-bot/environment'
ssh canary-2 touch /run/does-not-start
fails canary-2 'All changes were undone' "canary-bot join canary-1.example.net --alert-url ''" </dev/null
ssh canary-2 'rm /run/does-not-start && systemctl start'

# Single entries come and go, and none is removed without a word.
ssh canary-3 "canary-bot config add --check 'tcp:canary-2.example.net:8080#name=api'" | grep '^Added the check tcp:canary-2'
ssh canary-3 "canary-bot config add --check 'tcp:canary-2.example.net:8080#name=api'" | grep 'No files changed'
ssh canary-3 canary-bot config show | grep -F tcp:canary-1.example.net:8080,tcp:canary-2
fails canary-3 'tcp:HOST:PORT' 'canary-bot config add --check nonsense'
ssh canary-3 canary-bot config remove --check api | grep '^Removed the check tcp:canary-2'
ssh canary-3 canary-bot config remove --check api 2>&1 | grep 'no such --check'
ssh canary-3 "canary-bot config add --alert-url http://canary-1.example.net:9/other --never 'canary-3 -> canary-1:22'"
fails canary-3 '2 entries match' 'canary-bot config remove --alert-url http://canary-1.example.net:9'
ssh canary-3 "canary-bot config remove --never 'canary-3->canary-1:22'" | grep '^Removed the rule --never'
# The services of a pager differ only in their keys.
ssh canary-3 "canary-bot token new /etc/canary-bot/key-b && canary-bot config add --alert-url '$url-b'" >said
if grep Removed said; then exit 1; fi
ssh canary-3 "canary-bot config remove --alert-url '$url-b'" | grep '^Removed the receiver'
if ssh canary-3 grep key-b /etc/canary-bot/environment; then exit 1; fi
ssh canary-3 "canary-bot join canary-1.example.net --check ping:canary-2.example.net --alert-url ''" </dev/null >said
grep -x 'Removed the check tcp:canary-1.example.net:8080' said
[ "$(grep -cx 'Removed the receiver http://canary-1.example.net:9' said)" = 2 ]
ssh canary-3 "$join" </dev/null

# The first host is installed again. It cannot start a second mesh.
ssh canary-1 'systemctl stop && rm -r /etc/canary-bot /etc/systemd/system/*'
ssh canary-1 dpkg
canary-bot init --new-invitation >other
fails canary-1 'the invitation is the current one' 'canary-bot join canary-{1,2,3}.example.net' <other
fails canary-2 'for a different mesh' "$join" <other
if grep history said; then exit 1; fi
install canary-1
ssh canary-1 "$join" <invitation
check_mesh
echo "the fleet is set up"
