# These rules alert on the incidents that the bots diagnose. You get one alert per cause, however many paths it breaks
# and however many bots report it. Every bot serves the runbooks. To link to them, give a bot's address to
# `canary-bot assets rules --runbook-base-url`, or to the chart as prometheusRule.runbookBaseUrl.
# Severity "critical" should page someone, while "warning" can wait for working hours.
# Incidents and nodes silenced with `canary-bot silence` don't alert. If only warnings are silenced, critical alerts still fire.
# The main network reports the incidents of every network, so scraping an additional network doesn't add alerts.
groups:
  - name: canary-bot
    rules:
      - alert: CanaryNodeUnreachable
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind=~"bot_down|node_unreachable|inbound_broken"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "{{ $labels.culprit }} is unreachable"
          description: "Reported by {{ $value }} of the bots in job {{ $labels.job }}. Run `canary-bot status` on any of them to see the cause and the evidence."
          # runbook_url: BASE_URL/runbooks#canarynodeunreachable
      - alert: CanaryNodeCannotReachOthers
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"outbound_broken|host_cut_off"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.culprit }} can't reach any other node"
          description: "Either the host is cut off, it has a problem with outgoing connections, DNS or ports, or no join target admits it. Run `canary-bot doctor` there. Reported by {{ $value }} of the bots in job {{ $labels.job }}."
          # runbook_url: BASE_URL/runbooks#canarynodecannotreachothers
      - alert: CanaryNodeRefused
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="node_refused"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "The mesh is refusing to let {{ $labels.culprit }} join"
          description: "Reported by {{ $value }} of the bots in job {{ $labels.job }}. Run `canary-bot status` on any of them to see whether the problem is the host's mesh token, certificate or mesh name."
          # runbook_url: BASE_URL/runbooks#canarynoderefused
      - alert: CanaryNodeNotBack
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="node_not_back"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.culprit }} shut down and hasn't come back"
          description: "Check that the host is up, and then check the bot's log to see why it hasn't started."
          # runbook_url: BASE_URL/runbooks#canarynodenotback
      - alert: CanaryMeshPartitioned
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"partition|one_way|names_not_resolved", severity="critical"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Network partition: {{ $labels.culprit }}"
          description: "Run `canary-bot status` on both sides, because each may know something that the other doesn't. Reported by {{ $value }} of the bots in job {{ $labels.job }}."
          # runbook_url: BASE_URL/runbooks#canarymeshpartitioned
      - alert: CanaryConnectionsFailing
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"(node|group)_lossy", severity="critical"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Many connections are failing: {{ $labels.culprit }}"
          description: "Other connections still work, which points to a broken ECMP or LAG member, a flapping link or a duplicate IP address. Run `canary-bot status` to see which. Reported by {{ $value }} of the bots in job {{ $labels.job }}."
          # runbook_url: BASE_URL/runbooks#canaryconnectionsfailing
      - alert: CanaryPathFailing
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="path_failing"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The path {{ $labels.culprit }} is failing"
          description: "Check the routes and firewall rules between the two nodes. Run `canary-bot status` to see what's known about each end."
          # runbook_url: BASE_URL/runbooks#canarypathfailing
      - alert: CanaryLargePacketsLost
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="large_packets_lost"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 2m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "Large packets are being dropped: {{ $labels.culprit }}"
          description: "Small packets still get through, so this is an MTU black hole, which makes TLS and database connections hang. Run `canary-bot status` to see the size limit, and check the MTU of each link on the path."
          # runbook_url: BASE_URL/runbooks#canarylargepacketslost
      - alert: CanaryCheckFailed
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="check_failed"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "Service check is failing: {{ $labels.culprit }}"
          description: "Run `canary-bot checks` on any node to see which nodes are affected and how the check fails."
          # runbook_url: BASE_URL/runbooks#canarycheckfailed
      - alert: CanaryForbiddenConnection
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="forbidden_connection"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "A forbidden connection is getting through: {{ $labels.culprit }}"
          description: "A `--never` reachability rule forbids this connection. Run `canary-bot status` on any node to see the rule and the paths that violate it."
          # runbook_url: BASE_URL/runbooks#canaryforbiddenconnection
      - alert: CanaryPathSlow
        expr: count by (job, mesh, kind, culprit) (group by (job, mesh, kind, culprit, instance) (canary_incident_info{further_network="", kind=~"(node|group|path)_(slow|lossy)", severity="warning"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "High latency or packet loss: {{ $labels.culprit }} ({{ $labels.kind }})"
          description: "The affected paths are worse than their baseline, or exceed a limit in a reachability rule. Run `canary-bot status` on any node for details."
          # runbook_url: BASE_URL/runbooks#canarypathslow
      - alert: CanarySamplesStale
        expr: (min by (job, mesh, source) (canary_mesh_row_age_seconds) > 120) unless on (job, mesh, source) (min by (job, mesh, source) (canary_mesh_row_age_seconds) < on (job, mesh) group_left() 3 * max by (job, mesh) (canary_mesh_publish_interval_seconds)) unless on (job, mesh, source) label_replace(max by (job, mesh, node) (canary_mesh_node_up) == 0 or canary_node_silenced or canary_node_warnings_silenced, "source", "$1", "node", "(.*)")
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.source }} is alive but isn't publishing results"
          description: "The other bots haven't received results from this node for {{ $value | humanizeDuration }}, so its data is stale and faults could go unnoticed."
          # runbook_url: BASE_URL/runbooks#canarysamplesstale
      - alert: CanaryProberOverloaded
        expr: (histogram_quantile(0.99, sum by (job, mesh, instance, le) (rate(canary_probe_schedule_delay_seconds_bucket[5m]))) > 1 or histogram_quantile(0.99, sum by (job, mesh, instance) (rate(canary_probe_schedule_delay_seconds[5m]))) > 1) unless on (job, mesh, instance) (canary_node_info and on (job, mesh, node) (canary_node_silenced or canary_node_warnings_silenced))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Probes are starting late on {{ $labels.instance }}"
          description: "1% of probes start at least {{ $value | humanizeDuration }} late. The host is overloaded or CPU-throttled, so its measurements are unreliable."
          # runbook_url: BASE_URL/runbooks#canaryproberoverloaded
      - alert: CanaryCertificateExpiring
        expr: min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400 unless min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() > min by (job, mesh, node) (canary_node_certificate_lifetime_seconds) / 4
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }}'s certificate expires in {{ $value | humanizeDuration }}"
          description: "Renew the certificate. The bot reloads the new file automatically, unless it runs as a systemd service, in which case you need to restart it."
          # runbook_url: BASE_URL/runbooks#canarycertificateexpiring
      # Once the certificate has expired, the node is unreachable, and CanaryNodeUnreachable fires.
      - alert: CanaryCertificateExpiring
        expr: (min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() < 86400) > 0 unless min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() > min by (job, mesh, node) (canary_node_certificate_lifetime_seconds) / 16
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node }}'s certificate expires in {{ $value | humanizeDuration }}"
          description: "Renew the certificate now. Once it expires, all new connections to and from the node will fail."
          # runbook_url: BASE_URL/runbooks#canarycertificateexpiring
      - alert: CanaryCannotAlert
        expr: max by (job, mesh, problem) (canary_setup_problem_nodes{problem=~"delivery_fails|one_receiver|would_not_start|needs_restart|older_revision|entries_unusable"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Canary Bot has a configuration problem: {{ $labels.problem }}"
          description: "Run `canary-bot status` on any node to see which hosts are affected and how to fix it."
          # runbook_url: BASE_URL/runbooks#canarycannotalert
      - alert: CanaryBotDown
        expr: up == 0 and on (job) group by (job) (last_over_time(canary_build_info[1d])) unless on (job, instance) (last_over_time(canary_node_info[7d]) and on (job, node) (canary_node_silenced or canary_node_warnings_silenced))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus can't scrape {{ $labels.instance }}"
          description: "If the other nodes can still reach this bot (CanaryNodeUnreachable isn't firing), check its API port, API token and network policy."
          # runbook_url: BASE_URL/runbooks#canarybotdown
