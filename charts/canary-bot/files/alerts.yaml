# Alerts on what the bots themselves conclude: one for a cause, however many pairs it breaks, and the same from every bot.
# severity "critical" is to wake somebody; "warning" is for the day. Runbooks: docs/runbooks.md.
# Incidents and nodes that `canary-bot silence` covers cause no alerts. If only warnings are silenced, critical alerts still fire.
# The main network has the incidents of all networks, so the scrape of a further one adds none.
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
          description: "Bots of {{ $labels.job }} that say so: {{ $value }}. `canary-bot status` at any of them gives the sentence and the evidence."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarynodeunreachable
      - alert: CanaryNodeCannotReachOthers
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"outbound_broken|host_cut_off"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.culprit }} cannot reach any other host"
          description: "Bots of {{ $labels.job }} that say so: {{ $value }}. Its outgoing connections, resolver or ports are broken, the host is cut off, or no target admits it."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarynodecannotreachothers
      - alert: CanaryNodeRefused
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="node_refused"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "{{ $labels.culprit }} is not admitted to the mesh"
          description: "Bots of {{ $labels.job }} that say so: {{ $value }}. `canary-bot status` at any of them says why: its mesh token, its certificate or its mesh name."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarynoderefused
      - alert: CanaryNodeNotBack
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="node_not_back"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.culprit }} did not come back from a restart"
          description: "See whether the host is up, and why its bot does not start."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarynodenotback
      - alert: CanaryMeshPartitioned
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"partition|one_way|names_not_resolved", severity="critical"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The network is cut: {{ $labels.culprit }}"
          description: "Bots of {{ $labels.job }} that say so: {{ $value }}. The other side may say more: ask a bot there, too."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarymeshpartitioned
      - alert: CanaryConnectionsFailing
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind=~"(node|group)_lossy", severity="critical"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Many connections fail: {{ $labels.culprit }}"
          description: "Bots of {{ $labels.job }} that say so: {{ $value }}. Others work: one of several parallel links is broken (ECMP or LAG), a link flaps, or two machines have one address."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canaryconnectionsfailing
      - alert: CanaryPathFailing
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="path_failing"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The path {{ $labels.culprit }} fails"
          description: "Look at the path between the two; the sentence of `canary-bot status` says what is known of both."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarypathfailing
      - alert: CanaryLargePacketsLost
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="large_packets_lost"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 2m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "Large packets are lost: {{ $labels.culprit }}"
          description: "Small ones arrive: an MTU black hole, in which TLS and databases hang. Look at the MTU of the links on the path; `canary-bot status` names the size."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarylargepacketslost
      - alert: CanaryCheckFailed
        expr: count by (job, mesh, culprit, severity) (group by (job, mesh, culprit, severity, instance) (canary_incident_info{further_network="", kind="check_failed"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 1m
        labels:
          severity: "{{ $labels.severity }}"
        annotations:
          summary: "A service outside the mesh fails: {{ $labels.culprit }}"
          description: "`canary-bot checks` at any bot lists the hosts for which it fails, and how."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarycheckfailed
      - alert: CanaryForbiddenConnection
        expr: count by (job, mesh, culprit) (group by (job, mesh, culprit, instance) (canary_incident_info{further_network="", kind="forbidden_connection"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "A forbidden connection works: {{ $labels.culprit }}"
          description: "A never rule forbids it. `canary-bot status` at any bot names the rule and the pairs."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canaryforbiddenconnection
      - alert: CanaryPathSlow
        expr: count by (job, mesh, kind, culprit) (group by (job, mesh, kind, culprit, instance) (canary_incident_info{further_network="", kind=~"(node|group|path)_(slow|lossy)", severity="warning"} unless on (job, mesh, id) canary_incident_planned)) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.culprit }} is slow or loses packets ({{ $labels.kind }})"
          description: "Compared with what is usual for each of its pairs, or with the limit of a rule."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarypathslow
      - alert: CanarySamplesStale
        expr: (min by (job, mesh, source) (canary_mesh_row_age_seconds) > 120) unless on (job, mesh, source) (min by (job, mesh, source) (canary_mesh_row_age_seconds) < on (job, mesh) group_left() 3 * max by (job, mesh) (canary_mesh_publish_interval_seconds)) unless on (job, mesh, source) label_replace(max by (job, mesh, node) (canary_mesh_node_up) == 0 or canary_node_silenced or canary_node_warnings_silenced, "source", "$1", "node", "(.*)")
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.source }} is alive and publishes nothing"
          description: "Other bots have had no results from it for {{ $value | humanizeDuration }}: its samples are old."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarysamplesstale
      - alert: CanaryProberOverloaded
        expr: (histogram_quantile(0.99, sum by (job, mesh, instance, le) (rate(canary_probe_schedule_delay_seconds_bucket[5m]))) > 1 or histogram_quantile(0.99, sum by (job, mesh, instance) (rate(canary_probe_schedule_delay_seconds[5m]))) > 1) unless on (job, mesh, instance) (canary_node_info and on (job, mesh, node) (canary_node_silenced or canary_node_warnings_silenced))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} measures late"
          description: "One probe in a hundred starts {{ $value | humanizeDuration }} late: the host is starved or throttled, and its numbers say little."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canaryproberoverloaded
      - alert: CanaryCertificateExpiring
        expr: min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400 unless min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() > min by (job, mesh, node) (canary_node_certificate_lifetime_seconds) / 4
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.node }} ends in {{ $value | humanizeDuration }}"
          description: "Renew it. The bot reads the new file by itself; if it is a systemd service, restart it."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarycertificateexpiring
      # Once the certificate has expired, the node is unreachable, and CanaryNodeUnreachable fires.
      - alert: CanaryCertificateExpiring
        expr: (min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() < 86400) > 0 unless min by (job, mesh, node) (canary_node_certificate_expiry_timestamp_seconds) - time() > min by (job, mesh, node) (canary_node_certificate_lifetime_seconds) / 16
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The certificate of {{ $labels.node }} ends in {{ $value | humanizeDuration }}"
          description: "Renew it now: after that, no new connection from or to the node works."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarycertificateexpiring
      - alert: CanaryCannotAlert
        expr: max by (job, mesh, problem) (canary_setup_problem_nodes{problem=~"delivery_fails|one_receiver|would_not_start|needs_restart"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The set-up of the bots has a problem: {{ $labels.problem }}"
          description: "`canary-bot status` at any bot names the hosts and the remedy."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarycannotalert
      - alert: CanaryBotDown
        expr: up == 0 and on (job) group by (job) (last_over_time(canary_build_info[1d])) unless on (job, instance) (last_over_time(canary_node_info[7d]) and on (job, node) (canary_node_silenced or canary_node_warnings_silenced))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "If the mesh reaches it (no CanaryNodeUnreachable), look at its API port, its token and its network policy."
          runbook_url: https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#canarybotdown
