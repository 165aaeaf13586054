# Tests the chart on kind, because `cargo xtask cluster` needs cgroup v1 and GitHub's runners have v2.
name: cluster
on:
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/rust
      - run: CANARY_ENGINE=docker deploy/image/build canary-bot:local
      - name: Start three nodes
        run: |
          echo '{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{role: control-plane}, {role: worker}, {role: worker}]}' |
              kind create cluster --config - --wait 5m
          kind load docker-image canary-bot:local
      - name: Every node gets a bot, and the verdict is green
        run: |
          helm install canary charts/canary-bot --wait --set image.repository=canary-bot,image.tag=local,auth.token=only-for-this-test
          helm test canary
      - name: A broken pod network is named, and fails the test
        run: |
          docker exec kind-worker2 iptables -I FORWARD -s 10.244.0.0/16 -d 10.244.0.0/16 -j DROP
          pod=$(kubectl get pods -l app.kubernetes.io/name=canary-bot --field-selector spec.nodeName=kind-worker -o name)
          timeout 120 sh -c "until kubectl exec $pod -- /canary-bot status | grep 'kind-worker2 answers, its pods do not'; do sleep 2; done"
          if helm test canary; then exit 1; fi
