# Three bots, Prometheus and Grafana. Run `deploy/image/build`, then `docker compose -f deploy/compose/compose.yaml up`.
# The dashboard is at http://127.0.0.1:8080 (token: for-a-first-look), and Grafana is at http://127.0.0.1:3000.
x-bot: &bot
  image: canary-bot:local
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 5s
  secrets: [api-token]
  environment:
    MESH_TLS: shared
    # deploy/image/build writes a random one to the .env file beside this one.
    MESH_MESH_TOKEN: ${CANARY_MESH_TOKEN:?run-deploy/image/build-to-create-it}
services:
  owl:
    <<: *bot
    command: [run, --name, owl, --join-address, owl, --label, zone=north, --target, "owl:8081,duck:8081,goose:8081", --token-file, /run/secrets/api-token]
    ports: ["127.0.0.1:8080:8080"]
  duck:
    <<: *bot
    command: [run, --name, duck, --join-address, duck, --label, zone=south, --target, "owl:8081,duck:8081,goose:8081", --token-file, /run/secrets/api-token]
  goose:
    <<: *bot
    command: [run, --name, goose, --join-address, goose, --label, zone=north, --target, "owl:8081,duck:8081,goose:8081", --token-file, /run/secrets/api-token]
  prometheus:
    image: docker.io/prom/prometheus:v3.8.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    secrets: [api-token]
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ../../charts/canary-bot/files/alerts.yaml:/etc/prometheus/alerts.yaml:ro
  grafana:
    image: docker.io/grafana/grafana:12.3.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ../../charts/canary-bot/files/dashboards:/var/lib/grafana/dashboards:ro
secrets:
  # The bots warn about this file's permissions, but it has to stay readable because they run as a different user.
  api-token:
    file: ./api-token
