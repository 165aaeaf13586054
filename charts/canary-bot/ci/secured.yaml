# One bot on every node, with tokens, TLS, policies and everything that watches.
auth: { existingSecret: { name: canary-api } }
meshToken: { existingSecret: { name: canary-mesh, key: tokens } }
tls: { shared: true }
operatorToken: { existingSecret: { name: canary-operator } }
networkPolicy:
  enabled: true
  meshFrom: [{ ipBlock: { cidr: 192.0.2.0/24 } }]
  apiFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
podMonitor: { create: true, labels: { release: prometheus } }
prometheusRule: { create: true, runbookBaseUrl: "https://canary.example.net/", labels: { release: prometheus } }
grafanaDashboard: { create: true }
tolerations: [{ operator: Exists }]
priorityClassName: system-node-critical
