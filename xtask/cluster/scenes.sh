# shellcheck shell=bash
# shellcheck disable=SC2317,SC2154 # The functions are called by name, and `play` sets the variables.
# The scenes that are more than one fault. Each leaves the cluster as it found it.

scene_pod_network() { broken_pod_network n1 n3 4; }

# With rules, `helm test` is the acceptance test. It fails if a node is missing.
scene_rules() {
    local rules='reach={n1<->*}' status=0
    release --set "$rules,test.wait=2m,test.nodes=4" && refreshed &&
        reports 60 n1 'green(4) and .coverage.expected_pairs == 6' && scene_helm_test &&
        release --set "$rules,test.wait=5s,test.nodes=5" && ! scene_helm_test 2>/dev/null || status=1
    upgrade && return "$status"
}

# Upgrades add, edit and remove checks and a receiver with its token, and no pod restarts. An invalid check changes nothing.
scene_reload() {
    local outside=$KK_DIR/run/pager before server status=0
    mkdir -p "$outside" && tar -C "$outside" -xf "$KK_DIR/run/images/canary-bot-new.tar" && : >"$outside/alerts" || return
    ip netns exec "${KK_NAME:-kk}-lan" node "$here/outside.mjs" 172.30.0.1 "$outside" 0 &
    server=$!
    before=$(pod_lives)
    without_incident reload || status=1
    kill "$server"
    upgrade && within 30 all_check '' && kubectl -n canary delete secret canary-canary-bot-files >/dev/null || status=1
    [[ $(pod_lives) == "$before" ]] || { echo "  FAILED: pods restarted: $before, and now $(pod_lives)"; status=1; }
    return "$status"
}
reload() {
    kubectl -n canary create secret generic canary-canary-bot-files --from-literal={first=first,second=second}-routing-key >/dev/null &&
        reload_with ping:172.30.0.1 first && reload_with tcp:172.30.0.1:5000 second &&
        release --set 'checks={tcp:no-port}' && refreshed && reports 60 n1 "$has_invalid_file" &&
        throughout 70 all_check tcp:172.30.0.1:5000
}
has_invalid_file='any(.. | strings; . == "would_not_start")'

# reload_with TARGET KEY: prints how long the kubelets and the bots take by themselves.
reload_with() {
    local begun
    release --set-json "checks=[\"host\", {\"name\": \"outside\", \"target\": \"$1\"}]" \
        --set "receivers[0].url=http://172.30.0.1:5000/$2,receivers[0].format=pagerduty,receivers[0].token-file=$2" || return
    begun=$SECONDS
    within 150 all_check "$1" && echo "  $((SECONDS - begun)) s: all bots check $1" &&
        within 60 answers n1 checks 'any(.[]; .name == "outside" and .ok > 0 and .failed == 0)' &&
        bot n1 alert test >/dev/null 2>&1 && [[ $(tail -n 1 "$outside/alerts" | jq -r .routing_key) == "$2-routing-key" ]]
}
# all_check TARGET: every bot has only this check outside the cluster.
all_check() {
    local node config
    for node in n{1..4}; do
        config=$(bot "$node" config get) && [[ $(sed -n 's/^target = "\(.*172\.30.*\)"$/\1/p' <<<"$config") == "$1" ]] || return
    done
}
pod_lives() {
    kubectl -n canary get pods -l app.kubernetes.io/name=canary-bot -o json |
        jq -r '.items[] | "\(.metadata.uid) \(.status.containerStatuses[0].restartCount)"'
}

scene_upgrades() { without_incident upgrades; }
upgrades() {
    upgrade --set-string podAnnotations.step=1 && upgrade --set-string podAnnotations.step=2 &&
        helm rollback canary -n canary >/dev/null && rolled_out && is_green && upgrade
}

# A node with a CoreDNS pod is drained.
scene_drain() { without_incident drain; }
drain() {
    kubectl drain n2 --ignore-daemonsets --force >/dev/null 2>&1 && throughout 60 holds n1 "$green" && kubectl uncordon n2 >/dev/null &&
        kubectl -n kube-system rollout status deployment/coredns >/dev/null
}

# A node with a taint comes, is drained, loses power, and is deleted a little later.
scene_scaling() { without_incident scaling; }
scaling() {
    local gone='.open_incidents == [] and mentions("n5 is being")'
    cluster add n5 gpu=yes:NoSchedule && reports 180 n1 'green(5)' && kubectl drain n5 --ignore-daemonsets >/dev/null 2>&1 &&
        cluster off n5 && reports 90 n1 "$gone" && throughout 50 holds n1 "$gone" && kubectl delete node n5 >/dev/null &&
        is_green && throughout 70 holds n1 "$green"
}

# All bots start again while cluster DNS is down. They find each other.
scene_start_without_dns() {
    local status=0
    fault_dns_down && kubectl -n canary delete pods --all >/dev/null && reports 120 n1 "incident(${expected[dns_down]})" || status=1
    repair_dns_down && is_green && return "$status"
}

# A bot that starts while the API server is down gets its zone later.
scene_start_without_api() {
    local since status=0
    since=$(now)
    fault_api_down && on n3 kill "$(on n3 pgrep -o -f '^/canary-bot run')" &&
        within 90 has_logged "$since" "cannot read the Kubernetes node's labels" n3 || status=1
    repair_api_down && within 90 is_in_zone n3 a && is_green && return "$status"
}
is_in_zone() { answers n1 nodes "any(.[]; .name == \"$1\" and .labels.zone == \"$2\")"; }
has_logged() { local node; for node in "${@:3}"; do [[ $(logged "$1" "$2" "$node") ]] || return 1; done; }

may_not_list='mentions("allowed to list")'
scene_no_permission() { without_incident no_permission; }
no_permission() {
    kubectl delete clusterrolebinding canary-canary-canary-bot >/dev/null && reports 90 n1 "$green and $may_not_list" &&
        release && reports 90 n1 "$may_not_list | not"
}

# A dead node fails `helm test`, and does not stop an upgrade. The new bots know that it is missing.
scene_dead_node() {
    local status=0
    cluster off n4 && release --set-string podAnnotations.step=dead --set test.greenWithin=10 && within 240 are_upgraded 3 &&
        reports 120 n1 'incident(unreachable("n4") or lacks_bot("n4"))' && ! scene_helm_test 2>/dev/null || status=1
    cluster on n4 && upgrade && return "$status"
}
are_upgraded() {
    kubectl -n canary get pods -o json |
        jq -e "[.items[] | select(.metadata.annotations.step == \"dead\" and .status.containerStatuses[0].ready)] | length == $1" >/dev/null
}

# After a first installation, a dead node doesn't block `rollout restart`.
scene_restart_beside_dead_node() {
    local status=0
    helm uninstall canary -n canary --wait >/dev/null && upgrade && cluster off n2 &&
        kubectl wait node/n2 --for condition=Ready=Unknown --timeout 120s >/dev/null &&
        kubectl -n canary rollout restart ds/canary-canary-bot >/dev/null && within 240 are_restarted 3 || status=1
    cluster on n2 && rolled_out && is_green && return "$status"
}
are_restarted() {
    kubectl -n canary get pods -o json |
        jq -e "[.items[] | select(.metadata.annotations[\"kubectl.kubernetes.io/restartedAt\"] and .status.containerStatuses[0].ready)] | length == $1" >/dev/null
}

# The mesh switches to plain text and back to shared TLS, and then gets a new token.
scene_shared_tls() { without_incident shared_tls; }
shared_tls() {
    local old new
    old=$(token canary mesh-token) new=$(openssl rand -hex 24)
    plain_text accept && plain_text send && ! release 2>/dev/null && plain_text accept && upgrade &&
        set_tokens "$old" "$new" && set_tokens "$new" "$old" && set_tokens "$new" && scene_helm_test &&
        throughout 20 holds n1 "$green"
}
plain_text() { release --set "tls.shared=true,mesh.MESH_PLAIN_TEXT=$1" && rolled_out; }
set_tokens() {
    local since; since=$(now)
    jq -n --arg tokens "$(printf '%s\n' "$@")" '{stringData: {"mesh-token": $tokens}}' |
        kubectl -n canary patch secret canary-bot-tokens --patch-file /dev/stdin >/dev/null &&
        within 180 has_logged "$since" 'reloaded secret files' n{1..4} && is_green
}

# The two commands of the old program. Cluster DNS remembers for 30 s that the second Service did not exist.
scene_old_commands() {
    local status=0
    without_incident old_commands || status=1
    helm uninstall -n canary-old canary-00 canary-01 >/dev/null && return "$status"
}
old_commands() {
    old_command 00 01 --wait && old_command 01 00 --wait && within 120 are_two && throughout 30 are_two
}
old_command() {
    helm upgrade -i "canary-$1" "$chart" -n canary-old --create-namespace --set "$image" "${@:3}" \
        --set "mesh.MESH_NAME=canary-$1,mesh.MESH_TARGET=canary-$2-canary-bot-mesh:8081,mesh.MESH_JOIN_ADDRESS=canary-$1-canary-bot-mesh:8081" >/dev/null
}
are_two() { kubectl -n canary-old exec deploy/canary-00-canary-bot -- /canary-bot status --nodes 2 --json 2>/dev/null | jq -e .green >/dev/null; }

# Prints what the bots cost with 4 nodes and with 2,000. The further Nodes have no kubelet, and are as large as real ones.
# Without the controllers they get no pods, which a small machine could not handle.
scene_many_nodes() {
    local status=0
    costs && cluster stop cp kube-controller-manager || return
    jq -nc 'range(1996) | {apiVersion: "v1", kind: "Node", metadata: {name: "fake-\(.)", labels: {fake: "yes", "kubernetes.io/os": "linux"}},
        status: {conditions: [{type: "Ready", status: "True"}], images: [range(50) | {names: ["image-\(.)" + "x" * 180]}]}}' |
        kubectl create --validate=false -f - >/dev/null &&
        kubectl -n canary patch ds canary-canary-bot --subresource status -p '{"status": {"desiredNumberScheduled": 2000}}' >/dev/null &&
        reports 180 n1 'incident(is("bot_down") and any(.evidence[]; test("4 of 2000")))' &&
        costs || status=1
    kubectl delete --raw '/api/v1/nodes?labelSelector=fake' >/dev/null
    cluster start cp kube-controller-manager && is_green && return "$status"
}
costs() {
    local log=$KK_DIR/run/cp/log/bots.log before node
    before=$(wc -l <"$log")
    sleep 120
    tail -n "+$((before + 1))" "$log" | jq -r '.objectRef.resource // .requestURI' | sort | uniq -c | awk '{print "  " $1 / 2 " a minute: " $2}'
    for node in n{1..4}; do
        echo "  $node: $(on "$node" grep -E 'VmHWM|RssAnon' "/proc/$(on "$node" pgrep -o -f '^/canary-bot run')/status" | xargs)"
    done
}

# n3 drops the packets of the open connections that lead through the Service. New ones work.
scene_service_cut() {
    local status=0
    within 120 answers n3 pulse '.is_beating and mentions("through the Service")' || return
    rule n3 forward 'ct state new ct mark set 7'
    rule n3 forward 'ct original ip daddr 10.96.0.0/16 tcp dport 8081 ct mark != 7 drop'
    within 60 answers n1 pulse 'any(.breaks[]; .kind == "service_cut" and .location.nodes == ["n3"])' || status=1
    no_rules
    within 120 answers n1 pulse 'any(.idle_tests[]; test("through the Service survive"))' && return "$status"
}

# The overlay fails everywhere. All bots open one and the same incident, also those that start meanwhile.
scene_one_incident() {
    local since status=0
    since=$(now)
    fault_overlay_all && within 90 all_open_one "$since" && throughout 40 all_open_one "$since" &&
        kubectl -n canary delete pods --all >/dev/null && since=$(now) &&
        within 180 all_open_one "$since" && throughout 60 all_open_one "$since" || status=1
    logged "$since" 'incident: '
    no_rules
    is_green && return "$status"
}
all_open_one() { has_logged "$1" 'incident: ' n{1..4} && (($(logged "$1" 'incident: ' | grep -o ' id=[^ ]*' | sort -u | wc -l) == 1)); }

# Kubelet does not restart a bot whose API has TLS while its node drops new connections.
scene_tls_liveness() {
    local status=0
    with_certificates && rolled_out && is_green && fault_conntrack_full && reports 90 n1 "incident(${expected[conntrack_full]})" &&
        throughout 110 holds n1 'incident(blames("n3"))' && no_rules && is_green && never_restarted || status=1
    no_rules
    upgrade --set tls.shared=true && return "$status"
}
with_certificates() {
    local keys=$KK_DIR/run/bot-keys
    [[ -d $keys ]] || { "$program" tls dev --directory "$keys" "bot,n1,n2,n3,n4,canary-canary-bot-peers.canary.svc$(printf ',%s' 10.244.{1..4}.{2..120})" &&
        kubectl -n canary create secret generic keys --from-file "$keys"; } >/dev/null || return
    release --set mesh.MESH_CA_CERT_PATH=/keys/ca.pem,mesh.MESH_SERVER_CERT_PATH=/keys/bot.pem,mesh.MESH_SERVER_KEY_PATH=/keys/bot-key.pem \
        --set 'extraVolumes[0].name=keys,extraVolumes[0].secret.secretName=keys,extraVolumeMounts[0].name=keys,extraVolumeMounts[0].mountPath=/keys'
}
never_restarted() { kubectl -n canary get pods -o json | jq -e 'all(.items[].status.containerStatuses[]; .restartCount == 0)' >/dev/null; }
