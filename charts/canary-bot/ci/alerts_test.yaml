# promtool test rules alerts_test.yaml
rule_files:
  - ../files/alerts.yaml
evaluation_interval: 30s
tests:
  # The scrape of a further network repeats an incident of the main job. No second page.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="storage", instance="a", id="1", kind="node_unreachable", severity="critical", culprit="duck", further_network="storage"}'
        values: "1x10"
    alert_rule_test:
      - eval_time: 4m
        alertname: CanaryNodeUnreachable
        exp_alerts: []
  # Kubernetes is still installing a bot. No page.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="1", kind="bot_down", severity="warning", culprit="duck"}'
        values: "1x10"
    alert_rule_test:
      - eval_time: 4m
        alertname: CanaryNodeUnreachable
        exp_alerts:
          - exp_labels: { job: canary, culprit: duck, severity: warning }
            exp_annotations:
              summary: duck is unreachable
              description: "Reported by 1 of the bots in job canary. Run `canary-bot status` on any of them to see the cause and the evidence."
  # A bot was killed: two others state it, one after the other, and call it differently for a while. One page.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="1", kind="bot_down", severity="critical", culprit="duck"}'
        values: "_ 1x20"
      - series: 'canary_incident_info{job="canary", instance="b", id="1", kind="bot_down", severity="critical", culprit="duck"}'
        values: "_ _ 1x4 stale"
      - series: 'canary_incident_info{job="canary", instance="b", id="1", kind="node_unreachable", severity="critical", culprit="duck"}'
        values: "_x6 1x20"
      - series: 'canary_mesh_row_age_seconds{job="canary", instance="a", source="duck"}'
        values: "0+30x20"
      - series: 'canary_mesh_node_up{job="canary", instance="a", node="duck"}'
        values: "1 1 0x20"
      - series: 'up{job="canary", instance="duck"}'
        values: "1 0x20"
      - series: 'canary_build_info{job="canary", instance="a", version="0.1.0"}'
        values: "1x20"
    alert_rule_test:
      - eval_time: 30s
        alertname: CanaryNodeUnreachable
        exp_alerts: []
      - eval_time: 4m
        alertname: CanaryNodeUnreachable
        exp_alerts:
          - exp_labels: { job: canary, culprit: duck, severity: critical }
            exp_annotations:
              summary: duck is unreachable
              description: "Reported by 2 of the bots in job canary. Run `canary-bot status` on any of them to see the cause and the evidence."
      - { eval_time: 8m, alertname: CanarySamplesStale, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryMeshPartitioned, exp_alerts: [] }
      - eval_time: 8m
        alertname: CanaryBotDown
        exp_alerts:
          - exp_labels: { job: canary, instance: duck, severity: warning }
            exp_annotations:
              summary: "Prometheus can't scrape duck"
              description: "If the other nodes can still reach this bot (CanaryNodeUnreachable isn't firing), check its API port, API token and network policy."
  # Every other kind, each for long enough.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="2", kind="outbound_broken", severity="critical", culprit="owl"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="3", kind="partition", severity="critical", culprit="zone=a <-> zone=b"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="4", kind="path_failing", severity="warning", culprit="owl -> duck"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="5", kind="group_lossy", severity="warning", culprit="zone=a -> zone=c"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="6", kind="large_packets_lost", severity="critical", culprit="zone=a <-> zone=d"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="7", kind="group_lossy", severity="critical", culprit="zone=b <-> rest"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="10", kind="check_failed", severity="critical", culprit="name-server:10.0.0.2"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="11", kind="forbidden_connection", severity="critical", culprit="web-1 -> db-2"}'
        values: "1x40"
      - series: 'canary_mesh_row_age_seconds{job="canary", instance="a", source="swan"}'
        values: "100+30x40"
      - series: 'canary_mesh_node_up{job="canary", instance="a", node="swan"}'
        values: "1x40"
      - series: 'canary_probe_schedule_delay_seconds_bucket{job="canary", instance="a", le="1.0"}'
        values: "0x40"
      - series: 'canary_probe_schedule_delay_seconds_bucket{job="canary", instance="a", le="2.5"}'
        values: "0+10x40"
      - series: 'canary_probe_schedule_delay_seconds_bucket{job="canary", instance="a", le="+Inf"}'
        values: "0+10x40"
      - series: 'canary_node_certificate_expiry_timestamp_seconds{job="canary", instance="a", node="owl"}'
        values: "864000x200"
      - series: 'canary_node_certificate_expiry_timestamp_seconds{job="canary", instance="a", node="hen"}'
        values: "9000x250"
    alert_rule_test:
      - eval_time: 10m
        alertname: CanaryNodeCannotReachOthers
        exp_alerts:
          - exp_labels: { job: canary, culprit: owl, severity: critical }
            exp_annotations:
              summary: "owl can't reach any other node"
              description: "Either the host is cut off, it has a problem with outgoing connections, DNS or ports, or no join target admits it. Run `canary-bot doctor` there. Reported by 1 of the bots in job canary."
      - eval_time: 10m
        alertname: CanaryMeshPartitioned
        exp_alerts:
          - exp_labels: { job: canary, culprit: "zone=a <-> zone=b", severity: critical }
            exp_annotations:
              summary: "Network partition: zone=a <-> zone=b"
              description: "Run `canary-bot status` on both sides, because each may know something that the other doesn't. Reported by 1 of the bots in job canary."
      - eval_time: 10m
        alertname: CanaryConnectionsFailing
        exp_alerts:
          - exp_labels: { job: canary, culprit: "zone=b <-> rest", severity: critical }
            exp_annotations:
              summary: "Many connections are failing: zone=b <-> rest"
              description: "Other connections still work, which points to a broken ECMP or LAG member, a flapping link or a duplicate IP address. Run `canary-bot status` to see which. Reported by 1 of the bots in job canary."
      - eval_time: 10m
        alertname: CanaryPathFailing
        exp_alerts:
          - exp_labels: { job: canary, culprit: owl -> duck, severity: warning }
            exp_annotations:
              summary: "The path owl -> duck is failing"
              description: "Check the routes and firewall rules between the two nodes. Run `canary-bot status` to see what's known about each end."
      - eval_time: 10m
        alertname: CanaryLargePacketsLost
        exp_alerts:
          - exp_labels: { job: canary, culprit: zone=a <-> zone=d, severity: critical }
            exp_annotations:
              summary: "Large packets are being dropped: zone=a <-> zone=d"
              description: "Small packets still get through, so this is an MTU black hole, which makes TLS and database connections hang. Run `canary-bot status` to see the size limit, and check the MTU of each link on the path."
      - eval_time: 10m
        alertname: CanaryCheckFailed
        exp_alerts:
          - exp_labels: { job: canary, culprit: "name-server:10.0.0.2", severity: critical }
            exp_annotations:
              summary: "Service check is failing: name-server:10.0.0.2"
              description: "Run `canary-bot checks` on any node to see which nodes are affected and how the check fails."
      - eval_time: 10m
        alertname: CanaryForbiddenConnection
        exp_alerts:
          - exp_labels: { job: canary, culprit: web-1 -> db-2, severity: critical }
            exp_annotations:
              summary: "A forbidden connection is getting through: web-1 -> db-2"
              description: "A `--never` reachability rule forbids this connection. Run `canary-bot status` on any node to see the rule and the paths that violate it."
      - eval_time: 10m
        alertname: CanaryPathSlow
        exp_alerts:
          - exp_labels: { job: canary, kind: group_lossy, culprit: zone=a -> zone=c, severity: warning }
            exp_annotations:
              summary: "High latency or packet loss: zone=a -> zone=c (group_lossy)"
              description: "The affected paths are worse than their baseline, or exceed a limit in a reachability rule. Run `canary-bot status` on any node for details."
      - eval_time: 10m
        alertname: CanarySamplesStale
        exp_alerts:
          - exp_labels: { job: canary, source: swan, severity: warning }
            exp_annotations:
              summary: "swan is alive but isn't publishing results"
              description: "The other bots haven't received results from this node for 11m 40s, so its data is stale and faults could go unnoticed."
      - eval_time: 12m
        alertname: CanaryProberOverloaded
        exp_alerts:
          - exp_labels: { job: canary, instance: a, severity: warning }
            exp_annotations:
              summary: "Probes are starting late on a"
              description: "1% of probes start at least 2.485s late. The host is overloaded or CPU-throttled, so its measurements are unreliable."
      - eval_time: 90m
        alertname: CanaryCertificateExpiring
        exp_alerts:
          - exp_labels: { job: canary, node: owl, severity: warning }
            exp_annotations:
              summary: "owl's certificate expires in 9d 22h 30m 0s"
              description: "Renew the certificate. The bot reloads the new file automatically, unless it runs as a systemd service, in which case you need to restart it."
          - exp_labels: { job: canary, node: hen, severity: warning }
            exp_annotations:
              summary: "hen's certificate expires in 1h 0m 0s"
              description: "Renew the certificate. The bot reloads the new file automatically, unless it runs as a systemd service, in which case you need to restart it."
          - exp_labels: { job: canary, node: hen, severity: critical }
            exp_annotations:
              summary: "hen's certificate expires in 1h 0m 0s"
              description: "Renew the certificate now. Once it expires, all new connections to and from the node will fail."
  # A host that restarted with an old token is refused, and reports that it cannot reach any other host. An unknown host raises no alert.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="5", kind="node_refused", severity="critical", culprit="web-2"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="b", id="5", kind="node_refused", severity="critical", culprit="web-2"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="a", id="6", kind="node_refused", severity="warning", culprit="10.66.1.99"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="web-2", id="7", kind="host_cut_off", severity="critical", culprit="web-2"}'
        values: "1x40"
    alert_rule_test:
      - { eval_time: 30s, alertname: CanaryNodeRefused, exp_alerts: [] }
      - eval_time: 2m
        alertname: CanaryNodeRefused
        exp_alerts:
          - exp_labels: { job: canary, culprit: web-2, severity: critical }
            exp_annotations:
              summary: "The mesh is refusing to let web-2 join"
              description: "Reported by 2 of the bots in job canary. Run `canary-bot status` on any of them to see whether the problem is the host's mesh token, certificate or mesh name."
          - exp_labels: { job: canary, culprit: 10.66.1.99, severity: warning }
            exp_annotations:
              summary: "The mesh is refusing to let 10.66.1.99 join"
              description: "Reported by 1 of the bots in job canary. Run `canary-bot status` on any of them to see whether the problem is the host's mesh token, certificate or mesh name."
      - eval_time: 2m
        alertname: CanaryNodeCannotReachOthers
        exp_alerts:
          - exp_labels: { job: canary, culprit: web-2, severity: critical }
            exp_annotations:
              summary: "web-2 can't reach any other node"
              description: "Either the host is cut off, it has a problem with outgoing connections, DNS or ports, or no join target admits it. Run `canary-bot doctor` there. Reported by 1 of the bots in job canary."
  # A host did not come back, and deliveries fail. A mesh without receivers raises no alert.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="8", kind="node_not_back", severity="warning", culprit="swan"}'
        values: "1x80"
      - series: 'canary_setup_problem_nodes{job="canary", instance="a", problem="delivery_fails"}'
        values: "2x80"
      - series: 'canary_setup_problem_nodes{job="canary", instance="a", problem="no_receiver"}'
        values: "3x80"
    alert_rule_test:
      - { eval_time: 30s, alertname: CanaryNodeNotBack, exp_alerts: [] }
      - eval_time: 2m
        alertname: CanaryNodeNotBack
        exp_alerts:
          - exp_labels: { job: canary, culprit: swan, severity: warning }
            exp_annotations:
              summary: "swan shut down and hasn't come back"
              description: "Check that the host is up, and then check the bot's log to see why it hasn't started."
      - { eval_time: 20m, alertname: CanaryCannotAlert, exp_alerts: [] }
      - eval_time: 35m
        alertname: CanaryCannotAlert
        exp_alerts:
          - exp_labels: { job: canary, problem: delivery_fails, severity: warning }
            exp_annotations:
              summary: "Canary Bot has a configuration problem: delivery_fails"
              description: "Run `canary-bot status` on any node to see which hosts are affected and how to fix it."
  # No bot can be scraped any more: a wrong token, a network policy, or all are down.
  - interval: 30s
    input_series:
      - series: 'up{job="canary", instance="a"}'
        values: "1x4 0x80"
      - series: 'canary_build_info{job="canary", instance="a", version="0.1.0"}'
        values: "1x4 stale"
    alert_rule_test:
      - eval_time: 30m
        alertname: CanaryBotDown
        exp_alerts:
          - exp_labels: { job: canary, instance: a, severity: warning }
            exp_annotations:
              summary: "Prometheus can't scrape a"
              description: "If the other nodes can still reach this bot (CanaryNodeUnreachable isn't firing), check its API port, API token and network policy."
  # Rolling restart, scaling down, one lost packet, a slow moment: nobody is woken, and nobody mailed.
  - interval: 30s
    input_series:
      # Each bot is away for two scrapes.
      - series: 'up{job="canary", instance="a"}'
        values: "1 1 0 0 1x30"
      - series: 'up{job="canary", instance="b"}'
        values: "1 1 1 1 0 0 1x30"
      # One was taken away: its target went with it.
      - series: 'up{job="canary", instance="c"}'
        values: "1 1 1 1 1 0 stale"
      - series: 'canary_build_info{job="canary", instance="b", version="0.1.0"}'
        values: "1x40"
      # A node that left has no series any more; one that restarts is quiet for a moment.
      - series: 'canary_mesh_row_age_seconds{job="canary", instance="b", source="a"}'
        values: "5 5 35 65 5x30"
      - series: 'canary_mesh_node_up{job="canary", instance="b", node="a"}'
        values: "1x40"
      - series: 'canary_incident_info{job="canary", instance="b", id="9", kind="path_failing", severity="warning", culprit="b -> a"}'
        values: "_ _ 1 1 stale"
      - series: 'canary_incident_info{job="canary", instance="b", id="8", kind="node_slow", severity="warning", culprit="a"}'
        values: "_x6 1x6 stale"
      - series: 'canary_probes_total{job="canary", instance="b", target="a", result="timeout"}'
        values: "0 0 0 1x30"
      - series: 'canary_node_certificate_expiry_timestamp_seconds{job="canary", instance="b", node="a"}'
        values: "7776000x40"
    alert_rule_test:
      - { eval_time: 2m, alertname: CanaryBotDown, exp_alerts: [] }
      - { eval_time: 6m, alertname: CanaryBotDown, exp_alerts: [] }
      - { eval_time: 90s, alertname: CanaryPathFailing, exp_alerts: [] }
      - { eval_time: 150s, alertname: CanaryPathFailing, exp_alerts: [] }
      - { eval_time: 5m, alertname: CanaryPathSlow, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryPathSlow, exp_alerts: [] }
      - { eval_time: 3m, alertname: CanarySamplesStale, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryNodeUnreachable, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryNodeCannotReachOthers, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryLargePacketsLost, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryConnectionsFailing, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryMeshPartitioned, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryProberOverloaded, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryCertificateExpiring, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryCheckFailed, exp_alerts: [] }
      - { eval_time: 8m, alertname: CanaryForbiddenConnection, exp_alerts: [] }
  # Bots of two meshes send to one Prometheus, and a node of one has the name of a node of the other.
  - interval: 30s
    input_series:
      - series: 'canary_mesh_row_age_seconds{job="canary-bot", mesh="north", instance="a", source="duck"}'
        values: "0+30x20"
      - series: 'canary_mesh_row_age_seconds{job="canary-bot", mesh="south", instance="a", source="duck"}'
        values: "5x20"
      # These bots publish every 10 minutes.
      - series: 'canary_mesh_row_age_seconds{job="canary-bot", mesh="quiet", instance="a", source="duck"}'
        values: "0+30x20"
      - series: 'canary_mesh_publish_interval_seconds{job="canary-bot", mesh="quiet", instance="a"}'
        values: "600x20"
      - series: 'canary_mesh_publish_interval_seconds{job="canary-bot", mesh="north", instance="a"}'
        values: "60x20"
      - series: 'canary_mesh_node_up{job="canary-bot", mesh="north", instance="a", node="duck"}'
        values: "1x20"
      - series: 'canary_mesh_node_up{job="canary-bot", mesh="south", instance="a", node="duck"}'
        values: "1x20"
    alert_rule_test:
      - eval_time: 8m
        alertname: CanarySamplesStale
        exp_alerts:
          - exp_labels: { job: canary-bot, mesh: north, source: duck, severity: warning }
            exp_annotations:
              summary: "duck is alive but isn't publishing results"
              description: "The other bots haven't received results from this node for 8m 0s, so its data is stale and faults could go unnoticed."
  # A silence covers a dead node for ten minutes, and the fault outlasts it.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="1", kind="partition", severity="critical", culprit="duck"}'
        values: "1x30"
      - series: 'canary_incident_planned{job="canary", instance="a", id="1"}'
        values: "1x20 stale"
      - series: 'canary_node_silenced{job="canary", instance="a", node="duck"}'
        values: "1x20 stale"
      - series: 'canary_node_info{job="canary", instance="duck:8080", node="duck"}'
        values: "1 stale"
      - series: 'up{job="canary", instance="duck:8080"}'
        values: "1 0x30"
      - series: 'canary_build_info{job="canary", instance="a", version="0.1.0"}'
        values: "1x30"
    promql_expr_test:
      - { expr: ALERTS, eval_time: 9m, exp_samples: [] }
      - expr: count(ALERTS{alertname=~"CanaryMeshPartitioned|CanaryBotDown"})
        eval_time: 12m
        exp_samples: [{ labels: "{}", value: 2 }]
  # Only the warnings about a node are silenced, and it dies.
  - interval: 30s
    input_series:
      - series: 'canary_incident_info{job="canary", instance="a", id="1", kind="node_unreachable", severity="critical", culprit="duck"}'
        values: "1x30"
      - series: 'canary_node_warnings_silenced{job="canary", instance="a", node="duck"}'
        values: "1x30"
      - series: 'canary_node_info{job="canary", instance="duck:8080", node="duck"}'
        values: "1 stale"
      - series: 'up{job="canary", instance="duck:8080"}'
        values: "1 0x30"
      - series: 'canary_build_info{job="canary", instance="a", version="0.1.0"}'
        values: "1x30"
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 9m
        exp_samples: [{ labels: '{alertname="CanaryNodeUnreachable"}', value: 1 }]
  # A certificate of one day is reported in its last quarter.
  - interval: 1m
    input_series:
      - series: 'canary_node_certificate_expiry_timestamp_seconds{job="canary", instance="a", node="owl"}'
        values: "86400x1440"
      - series: 'canary_node_certificate_lifetime_seconds{job="canary", instance="a", node="owl"}'
        values: "86400x1440"
    promql_expr_test:
      - { expr: ALERTS, eval_time: 17h, exp_samples: [] }
      - { expr: count(ALERTS), eval_time: 20h, exp_samples: [{ labels: "{}", value: 1 }] }
      - { expr: count(ALERTS), eval_time: 23h, exp_samples: [{ labels: "{}", value: 2 }] }
