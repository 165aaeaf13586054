# shellcheck shell=bash
# shellcheck disable=SC2317,SC2154 # The functions are called by name, and `play` sets the variables.
# The scenes about the chart's defaults, and about upgrades to them.

# token NAMESPACE KEY: one of the tokens that the chart has created.
token() { kubectl -n "$1" get secret canary-bot-tokens -o jsonpath="{.data.$2}" | base64 -d; }
tokens() { local key; for key in {mesh,api,operator}-token; do token canary "$key" && echo; done; }

# The bots use shared TLS, and random tokens that outlast the release and are in no log or ConfigMap.
scene_closed_by_default() {
    local before
    before=$(tokens)
    (($(sort -u <<<"$before" | grep -c '.\{32\}') == 3)) && has_logged '' 'tls=shared' n{1..4} &&
        helm uninstall canary -n canary --wait >/dev/null && upgrade && [[ $(tokens) == "$before" ]] &&
        ! grep -rqF "$before" "$KK_DIR"/run/n?/log/pods && ! kubectl -n canary get configmaps -o json | grep -qF "$before" &&
        [[ $(kubectl -n canary get jobs,roles,serviceaccounts -o name) != *hook* ]]
}

# All pods are deleted during an open alert and a silence. The fault doesn't page again, and its alert resolves by its key.
scene_all_pods_deleted() {
    local outside=$KK_DIR/run/pager server status=0
    mkdir -p "$outside" && tar -C "$outside" -xf "$KK_DIR/run/images/canary-bot-new.tar" && : >"$outside/alerts" &&
        kubectl -n canary create secret generic pager --from-literal=key=not-a-real-routing-key >/dev/null || return
    ip netns exec "${KK_NAME:-kk}-lan" node "$here/outside.mjs" 172.30.0.1 "$outside" 0 &
    server=$!
    upgrade --set-string 'mesh.MESH_ALERT_URL=http://172.30.0.1:5000/#format=pagerduty&severity=critical&token-file=/pager/key' \
        --set 'extraVolumes[0].name=pager,extraVolumes[0].secret.secretName=pager,extraVolumeMounts[0].name=pager,extraVolumeMounts[0].mountPath=/pager' &&
        all_pods_deleted || status=1
    jq -r '"    \(.event_action) \(.dedup_key): \(.payload.summary)"' "$outside/alerts" | cut -c -220
    cluster exec n4 true 2>/dev/null || cluster on n4
    kill "$server"
    upgrade && kubectl -n canary delete secret pager >/dev/null && return "$status"
}
all_pods_deleted() {
    local node silence
    silence=$(bot n1 silence n3 --for 1h 'a disk swap' --json | jq -r .id) && cluster off n4 && within 120 pager_got trigger &&
        within 30 has_stored_ledger || return
    for node in n{1..3}; do kubectl -n canary delete pod --field-selector "spec.nodeName=$node" --wait=false >/dev/null; done
    within 120 are_replaced && within 60 has_silence && throughout 120 pager_got trigger && cluster on n4 &&
        within 300 pager_got 'trigger resolve' && (($(jq -s 'map(.dedup_key) | unique | length' "$outside/alerts") == 1)) &&
        bot n2 silence end "$silence" >/dev/null
}
pager_got() { [[ $(jq -r .event_action "$outside/alerts" | xargs) == "$1" ]]; }
has_stored_ledger() { kubectl -n canary get configmap canary-canary-bot-state -o json | jq -e '.data | keys | any(test("ledger"))' >/dev/null; }
has_silence() { bot n2 silence list 2>/dev/null | grep -q 'a disk swap'; }
are_replaced() {
    kubectl -n canary get pods -o json | jq -e '[.items[] | select(.spec.nodeName != "n4")] | length == 3 and
        all(.metadata.deletionTimestamp == null and .status.containerStatuses[0].ready)' >/dev/null
}

# A plain-text release of the last version can't switch by accident, and each choice keeps its mesh whole.
# It needs that version's program in CANARY_BOT_RELEASED, and its chart in KK_RELEASED_CHART.
scene_upgrade_from_release() {
    local own=meshToken.existingSecret.name=own-token status=0
    [[ ${CANARY_BOT_RELEASED:-} && ${KK_RELEASED_CHART:-} ]] || { echo "  skipped: see the comment on this scene"; return; }
    cluster program released "$CANARY_BOT_RELEASED" &&
        kubectl -n canary create secret generic own-token --from-literal=token="$(openssl rand -hex 24)" >/dev/null || return
    install_released kind= && is_stopped kind= MESH_OPEN_MESH && without_incident upgrade --set mesh.MESH_OPEN_MESH=true &&
        upgrade --set tls.shared=true,updateStrategy.rollingUpdate.maxUnavailable=100% &&
        install_released "$own" && is_stopped "$own" MESH_PLAIN_TEXT && without_incident migrate "$own" &&
        ! release 2>/dev/null || status=1
    helm uninstall canary -n canary --wait >/dev/null && kubectl -n canary delete secret own-token >/dev/null && upgrade && return "$status"
}
install_released() {
    helm uninstall canary -n canary --wait >/dev/null && within 60 has_no_pods &&
        helm install canary "$KK_RELEASED_CHART" -n canary --set "${image/bot-new/bot-released},auth.token=only-for-this-test,$1" >/dev/null &&
        rolled_out && is_green
}
has_no_pods() { [[ -z $(kubectl -n canary get pods -l app.kubernetes.io/name=canary-bot -o name) ]]; }
migrate() {
    local step
    upgrade --set "$1,mesh.MESH_TLS=none" || return
    for step in send accept refuse; do upgrade --set "$1,tls.shared=true,mesh.MESH_PLAIN_TEXT=$step" || return; done
}

# is_stopped VALUES CHOICE: an upgrade offers this choice and changes no pod, both with Helm and as Argo CD runs the hook.
is_stopped() {
    local before hook=$KK_DIR/run/hook.yaml
    before=$(kubectl -n canary get pods -l app.kubernetes.io/name=canary-bot -o name)
    [[ $(release --set "$1" 2>&1) == *"$2"* && $(release --reuse-values 2>&1) == *"$2"* ]] &&
        helm template canary "$chart" -n canary --set "$image,$1" -s templates/hook.yaml >"$hook" && kubectl apply -f "$hook" >/dev/null &&
        kubectl -n canary wait job/canary-canary-bot-hook --for condition=Failed --timeout 120s >/dev/null &&
        kubectl -n canary logs job/canary-canary-bot-hook | grep -q "$2" && kubectl delete -f "$hook" >/dev/null &&
        [[ $(kubectl -n canary get pods -l app.kubernetes.io/name=canary-bot -o name) == "$before" ]]
}
