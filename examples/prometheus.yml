global:
  scrape_interval: 15s
  evaluation_interval: 15s

# `canary-bot assets rules` writes the matching alerting rules.
# rule_files: [canary-bot-alerts.yaml]

scrape_configs:
  # Each bot exports metrics for its own paths, including histograms.
  - job_name: canary-bot
    authorization:
      credentials_file: api-token
    # If the bots serve HTTPS, as they do after `canary-bot init`:
    # scheme: https
    # tls_config: { ca_file: api-ca.pem }
    static_configs:
      - targets: ["canary-1.example.net:8080", "canary-2.example.net:8080", "canary-3.example.net:8080"]

  # One bot is enough to get the latest values for every path in the mesh.
  - job_name: canary-bot-mesh
    metrics_path: /metrics/mesh
    authorization:
      credentials_file: api-token
    # If the bots serve HTTPS, as they do after `canary-bot init`:
    # scheme: https
    # tls_config: { ca_file: api-ca.pem }
    static_configs:
      - targets: ["canary-1.example.net:8080"]
