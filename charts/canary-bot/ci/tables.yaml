# Checks and receivers as tables, beside the one-line form.
checks:
  - host
  - tcp:db.example.net:5432#name=db
  - name: shop
    target: https://shop.example.net/health
    status: [200, 204]
    contains: Welcome, "friend"
    json: { db: { up: true } }
    redirects: off
  - { name: printer, target: "ping:10.3.0.40", from: [zone=branch-1] }
receivers:
  - { name: chat, url: "https://chat.example.net/hooks/a-secret", format: mattermost }
filesSecret: canary-files
omitPingSysctl: true
networkPolicy: { enabled: true }
