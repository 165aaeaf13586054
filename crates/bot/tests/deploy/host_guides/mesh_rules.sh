# shellcheck shell=bash disable=SC2154,SC2029
# Follows hosts.sh. The spokes claim an address at which nothing listens, as hosts behind NAT do.
set -e
on_all dpkg
ssh canary-1 canary-bot init --label role=hub --print-invitation >invitation
join="canary-bot join $NETWORK.1 --label role=spoke --join-address $NETWORK.3:8089"
fails canary-2 'it cannot reach this host' "$join" <invitation
ssh canary-1 "echo \"reach = ['role=spoke->role=hub']\" >mesh.toml && canary-bot config apply mesh.toml"
for host in canary-{2,3}; do
    ssh "$host" "$join" <invitation
    ssh "$host" canary-bot doctor
done
ssh canary-1 canary-bot status --wait 1m --nodes 3
ssh canary-2 'systemctl stop && canary-bot doctor'
echo "the rules of the file hold"
