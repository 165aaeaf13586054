# shellcheck shell=bash
# shellcheck disable=SC2154 # The script that includes this one sets `here`.
# What `play` and `kind` share. Both install the chart as the release "canary" in the namespace "canary", and define:
#
#   on NODE COMMAND...      runs a command on a node
#   bot NODE ARGUMENT...    runs canary-bot in the pod of that node's bot

# within SECONDS COMMAND...: repeats the command until it works.
within() {
    local end=$((SECONDS + $1 * ${KK_PATIENCE:-1}))
    until "${@:2}"; do
        ((SECONDS < end)) || { echo "  FAILED: not within $1 s: ${*:2}"; return 1; }
        sleep 2
    done
}

# answers NODE COMMAND CONDITION: whether a command's JSON meets a condition, written in jq with the help of status.jq.
answers() {
    # `status` also fails if the mesh is unhealthy.
    latest=$(bot "$1" "$2" --json 2>/dev/null) || true
    [[ $(jq -L "$here" "include \"status\"; $3" <<<"$latest") == true ]]
}
holds() { answers "$1" status "$2"; }
latest_verdict() { jq -r .verdict <<<"$latest"; }

# reports SECONDS NODE CONDITION: waits until the status meets the condition.
reports() {
    local begun=$SECONDS
    within "$1" holds "$2" "$3" || { echo "$latest"; bot "$2" checks; return 1; }
    echo "  $((SECONDS - begun)) s: $(latest_verdict)"
}

scene_helm_test() { helm test canary -n canary >/dev/null; }

pod_traffic() { on "$1" iptables "$2" FORWARD -s 10.244.0.0/16 -d 10.244.0.0/16 -j DROP; }

# broken_pod_network OBSERVER VICTIM NODES: a node drops the traffic between pods. The bots blame that node, and
# `helm test` fails until the rule is gone.
broken_pod_network() {
    local status=0
    reports 180 "$1" "green($3)" && scene_helm_test && pod_traffic "$2" --insert || return
    reports 120 "$1" "incident(unreachable(\"$2\"))" && ! scene_helm_test 2>/dev/null || status=1
    pod_traffic "$2" --delete && reports 180 "$1" "green($3)" && return "$status"
}
