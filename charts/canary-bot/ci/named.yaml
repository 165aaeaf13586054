nameOverride: bot
image: { digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000" }
rbac: { create: false }
auth: { existingSecret: { name: canary-api } }
updateStrategy: { type: OnDelete }
mesh: { MESH_METRICS_PAIRS_MAX: 2000000, MESH_MESH_NAME: prod, MESH_MESH_TOKEN: between-bots, MESH_TLS: none, MESH_LABEL: "zone=a", MESH_WATCHDOG_URL: "https://ping.example.net/a-secret", MESH_ALERT_URL: "http://alertmanager:9093" }
