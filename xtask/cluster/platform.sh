# shellcheck shell=bash
# shellcheck disable=SC2317,SC2154 # The functions are called by name, and `play` sets the variables.
# The scenes about the things that a platform does on purpose, and about its rules.

# An hour of ordinary life sends no critical alert. Then a node without a bot and a cut node do.
scene_ordinary_hour() {
    local outside=$KK_DIR/run/outside image=$image,mesh.MESH_ALERT_URL=http://172.30.0.1:5000/alerts server status=0
    mkdir -p "$outside" && tar -C "$outside" -xf "$KK_DIR/run/images/canary-bot-new.tar" && : >"$outside/alerts" || return
    ip netns exec "${KK_NAME:-kk}-lan" node "$here/outside.mjs" 172.30.0.1 "$outside" 300 &
    server=$!
    upgrade && ordinary_hour || status=1
    is_critical cni_new_pod && is_critical overlay_node && is_critical power_off || status=1
    jq -r '"    \(.event): \(.text)"' "$outside/alerts" | cut -c -220
    kill "$server"
    image=${image%,*}
    upgrade && return "$status"
}
ordinary_hour() {
    local begun=$SECONDS event status=0
    for event in add_node late_label roll_dns stop_node rotate_ca slow_upgrade start_node slow_node crowd; do
        echo "  minute $(((SECONDS - begun) / 60)): $event"
        "life_$event" || { echo "  FAILED: $event"; status=1; }
    done
    while ((SECONDS < begun + 3600)); do sleep 10; done
    echo "  minute $(((SECONDS - begun) / 60)): $(critical_alerts) critical alerts"
    is_green && scene_helm_test && (($(critical_alerts) == 0)) && return "$status"
}
critical_alerts() { jq -s 'map(select(.event == "incident_opened" and .incident.severity == "critical")) | length' "$outside/alerts"; }
has_more_alerts() { (($(critical_alerts) > $1)); }

# is_critical FAULT: the fault is named, and the receiver gets a critical alert.
is_critical() {
    local before status=0
    before=$(critical_alerts)
    echo "  $1"
    "fault_$1"
    reports "${limits[$1]:-90}" n1 "incident(${expected[$1]})" && within 120 has_more_alerts "$before" || status=1
    no_rules
    if declare -F "repair_$1" >/dev/null; then "repair_$1"; fi
    is_green && return "$status"
}

# A rollout does not end while a node is stopped, so this waits for one bot.
restart_bot() { kubectl -n canary delete pod --field-selector "spec.nodeName=$1" >/dev/null && within 120 holds "$1" .green; }
life_add_node() { cluster add n5 gpu=yes:NoSchedule && reports 180 n1 'green(5)'; }

life_late_label() {
    kubectl label node n5 topology.kubernetes.io/zone- >/dev/null && restart_bot n5 && reports 120 n1 'green(5)' &&
        set_zone n5 late && set_zone n5 a
}
set_zone() { kubectl label --overwrite node "$1" "topology.kubernetes.io/zone=$2" >/dev/null && within 60 is_in_zone "$@"; }

life_roll_dns() {
    local pod
    for pod in $(kubectl -n kube-system get pods -l k8s-app=kube-dns -o name); do
        kubectl -n kube-system delete "$pod" >/dev/null && kubectl -n kube-system rollout status deployment/coredns >/dev/null &&
            throughout 75 holds n1 quiet || return
    done
}

# The cloud stops a drained node, and keeps its Node object.
shutdown_taint=node.cloudprovider.kubernetes.io/shutdown:NoSchedule
life_stop_node() {
    kubectl drain n5 --ignore-daemonsets >/dev/null 2>&1 && cluster off n5 &&
        kubectl wait --for=condition=Ready=Unknown node/n5 --timeout 180s >/dev/null &&
        kubectl taint node n5 "$shutdown_taint" >/dev/null && is_green
}
life_start_node() {
    cluster on n5 && kubectl wait --for=condition=Ready node/n5 --timeout 180s >/dev/null &&
        kubectl taint node n5 "$shutdown_taint-" >/dev/null && kubectl uncordon n5 >/dev/null
}

# The pods trust both authorities, the API server changes its certificate, and the pods trust only the new one. The old
# authority signs the new one, so that the parts of Kubernetes need no restart.
life_rotate_ca() {
    local pki=$KK_DIR/run/pki key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
    {
        openssl req -x509 "${key[@]}" -subj /CN=next -keyout "$pki/next.key" -out "$pki/next.crt" &&
            openssl x509 -in "$pki/next.crt" -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -out "$pki/cross.crt" &&
            openssl req -x509 -key "$pki/api.key" -subj /CN=api -CA "$pki/next.crt" -CAkey "$pki/next.key" -out "$pki/leaf.crt" \
                -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:172.30.0.10,IP:10.96.0.1
    } 2>/dev/null && publish_ca "$pki/ca.crt" "$pki/next.crt" && restart_bot n3 && is_green && scene_helm_test &&
        cat "$pki/leaf.crt" "$pki/cross.crt" >"$pki/api.crt" && sleep 70 && publish_ca "$pki/next.crt" &&
        throughout 60 holds n1 "$green"
}
publish_ca() {
    cat "$@" >"$KK_DIR/run/pki/pods.crt" && cluster stop cp kube-controller-manager && cluster start cp kube-controller-manager &&
        within 180 bots_have_ca
}
bots_have_ca() {
    local node
    for node in n{1..4}; do
        on "$node" cmp -s "$KK_DIR/run/pki/pods.crt" \
            "/proc/$(on "$node" pgrep -o -f '^/canary-bot run')/root/var/run/secrets/kubernetes.io/serviceaccount/ca.crt" || return
    done
}

# The bots are rolled to an image that takes five minutes. Then new and restarted nodes wait for it.
life_slow_upgrade() {
    image=${image/localhost/slow.test}
    release --set-string podAnnotations.step=slow && within 900 all_have_step slow && grep -q Pulling "$outside/alerts" && is_green
}
all_have_step() {
    kubectl -n canary get pods -o json | jq -e --arg step "$1" '[.items[] | select(.metadata.annotations.step == $step and
        .status.containerStatuses[0].ready and .spec.nodeName != "n5")] | length == 4' >/dev/null
}
life_slow_node() {
    local node
    cluster add n6 && reports 600 n1 'green(6)' || return
    for node in n5 n6; do kubectl drain "$node" --ignore-daemonsets >/dev/null 2>&1 && cluster off "$node" || return; done
    sleep 45
    kubectl delete node n5 n6 >/dev/null && is_green
}

# DNS pods and bots are rolled while a list of the nodes is rare. The further Nodes get no bot.
life_crowd() {
    local status=0
    jq -nc 'range(2996) | {apiVersion: "v1", kind: "Node", metadata: {name: "fake-\(.)", labels: {fake: "yes", "kubernetes.io/os": "windows"}}}' |
        kubectl create --validate=false -f - >/dev/null && throughout 100 holds n1 quiet && life_roll_dns &&
        upgrade --set-string podAnnotations.step=crowd || status=1
    # One request may time out before all are deleted.
    within 600 kubectl delete --raw '/api/v1/nodes?labelSelector=fake' >/dev/null 2>&1 || status=1
    is_green && return "$status"
}

# The cloud reclaims a spot node, and keeps its Node object for longer than a bot may be missing. A node here has no
# systemd, from which kubelet learns of a shutdown. So the scene takes the steps of kubelet: the status, then the pods.
scene_spot_node() { without_incident spot_node; }
spot_node() {
    local status=0 condition='{"type": "Ready", "status": "False", "reason": "KubeletNotReady", "message": "node is shutting down"}'
    cluster stop n4 kubelet && kubectl patch node n4 --subresource status -p "{\"status\": {\"conditions\": [$condition]}}" >/dev/null &&
        on n4 kill "$(on n4 pgrep -o -f '^/canary-bot run')" && within 30 eval '! on n4 pgrep -f "^/canary-bot run" >/dev/null' || return
    cluster off n4 && reports 60 n1 "$excused" && kubectl wait --for=condition=Ready=Unknown node/n4 --timeout 180s >/dev/null &&
        throughout 110 holds n1 "$excused" || status=1
    cluster on n4 && is_green && return "$status"
}
excused='.open_incidents == [] and mentions("n4 is being")'

# A page needs no incident, so this looks at the attempts to send one. Nothing listens at the address of the pager.
# The node that dies at the end shows that an attempt would be seen.
scene_planned_work_pages_nobody() {
    local since status=0
    upgrade --set-string 'mesh.MESH_ALERT_URL=http://127.0.0.1:9/hook#severity=critical' || return
    since=$(now)
    drain && life_roll_dns && spot_node || status=1
    if tried_to_page "$since"; then
        echo "  FAILED: a bot tried to page:"
        logged "$since" "$page_attempt"
        status=1
    fi
    since=$(now)
    cluster off n4 && within 90 tried_to_page "$since" || status=1
    cluster on n4 && upgrade && return "$status"
}
page_attempt='cannot connect to the alert receiver\|alert receiver did not accept'
tried_to_page() { [[ $(logged "$1" "$page_attempt") ]]; }

# An account with rights in one namespace installs the chart with a random user id, under the Pod Security level `restricted`.
scene_restricted() {
    local id=$((1000000000 + RANDOM * 10000)) tenant=(-n tenant --kube-as-user tenant) status=0
    kubectl create namespace tenant >/dev/null && kubectl label namespace tenant pod-security.kubernetes.io/enforce=restricted >/dev/null &&
        kubectl -n tenant create rolebinding tenant --clusterrole admin --user tenant >/dev/null &&
        helm install canary "$chart" "${tenant[@]}" --wait --set "$image,rbac.namespaced=true" \
            --set "podSecurityContext.runAsUser=$id,podSecurityContext.runAsGroup=null,podSecurityContext.fsGroup=$id" >/dev/null &&
        helm test canary "${tenant[@]}" >/dev/null && says_once status 'allowed to list' && says_once status 'Cluster DNS pods' &&
        says_once doctor 'nodes cannot be listed' && helm uninstall canary "${tenant[@]}" >/dev/null || status=1
    kubectl delete namespace tenant >/dev/null && return "$status"
}
says_once() {
    local text
    text=$(kubectl -n tenant exec ds/canary-canary-bot -- /canary-bot "$1" | tr -s ' \n' ' ')
    (($(grep -o "$2" <<<"$text" | wc -l) == 1)) || { echo "  FAILED: not once: $2: $text"; return 1; }
}
