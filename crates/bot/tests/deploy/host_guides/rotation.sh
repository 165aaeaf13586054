# shellcheck shell=bash disable=SC2029
# Follows hosts.sh, and a rotation to new-token.
set -e
ssh canary-3 cat /etc/canary-bot/mesh-token | cmp - new-token
fails canary-3 'invitation is outdated' 'canary-bot join canary-1.example.net' <invitation

# A repetition changes nothing, however the token was saved.
pid=$(ssh canary-3 cat /run/pid)
for step in add use prune; do
    printf '\xef\xbb\xbf"%s"\r\n' "$(cat new-token)" | ssh canary-3 canary-bot token $step mesh >said
    grep -x 'No files changed.' said
done
[ "$(ssh canary-3 cat /run/pid)" = "$pid" ]

canary-bot token new next
fails canary-3 'no token on standard input' 'canary-bot token add mesh' </dev/null
fails canary-3 'exactly one token' 'canary-bot token add mesh' <invitation
fails canary-3 'shorter than 32' 'canary-bot token add mesh' <<<short
fails canary-3 'token add` on all hosts first' 'canary-bot token use mesh' <next
ssh canary-3 canary-bot token add mesh <next
fails canary-3 'token use` on all hosts first' 'canary-bot token prune mesh' <next
check_mesh
# The other hosts have missed the first step.
fails canary-3 'off from canary-1, canary-2' 'canary-bot token use mesh' <next
ssh canary-3 touch /run/does-not-start
fails canary-3 'All changes were undone' 'canary-bot token prune mesh' <new-token
ssh canary-3 'rm /run/does-not-start && systemctl start'
ssh canary-3 canary-bot token prune mesh <new-token
check_mesh
echo "the token is new"
