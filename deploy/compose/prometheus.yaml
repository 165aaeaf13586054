# Scrapes every bot, because each one exports metrics for its own paths.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [/etc/prometheus/alerts.yaml]
scrape_configs:
  - job_name: canary-bot
    honor_labels: true
    authorization:
      credentials_file: /run/secrets/api-token
    static_configs:
      - targets: ["owl:8080", "duck:8080", "goose:8080"]
