# shellcheck shell=bash disable=SC2154,SC2029
# Follows hosts.sh. The spokes claim an address at which nothing listens, as hosts behind NAT do.
set -e
for host in canary-{1,2,3}; do ssh "$host" dpkg; done
ssh canary-1 "canary-bot init --label role=hub --reach 'role=spoke -> role=hub#rtt=2s&loss=50%'" >said
join=$(grep 'canary-bot join' said)
ssh canary-1 canary-bot init --print-invitation >invitation
for host in canary-{2,3}; do
    ssh "$host" "$join --label role=spoke --join-address $NETWORK.3:8089" <invitation
    ssh "$host" canary-bot doctor
done
ssh canary-3 canary-bot join canary-1.example.net </dev/null
ssh canary-1 canary-bot status --wait 1m --nodes 3
ssh canary-2 canary-bot reach | grep -F 'role=spoke->role=hub#rtt=2000ms&loss=50%'
echo "the rules hold"
