# What to run: DaemonSet (one bot per node) or Deployment (one bot for a site). If empty, you get a Deployment when
# mesh.MESH_NAME is set, and a DaemonSet otherwise.
kind: ""

image:
  # Image repository.
  repository: ghcr.io/canary-bot/canary-bot
  # Image tag. Defaults to the chart's appVersion. Quote it if it looks like a number, such as "1.10".
  tag: ""
  # Image digest, such as sha256:…, which overrides the tag.
  digest: ""
  # Image pull policy.
  pullPolicy: IfNotPresent
# Secrets for pulling the image.
imagePullSecrets: []

# Replaces the chart's name in resource names.
nameOverride: ""
# Replaces the whole RELEASE-canary-bot prefix in resource names.
fullnameOverride: ""

# Bot settings by the names of their MESH_ variables, such as MESH_PROBE_INTERVAL. Every flag has one. Tokens,
# MESH_SERVER_KEY, MESH_ALERT_URL and MESH_WATCHDOG_URL are stored in Secrets. Changing a setting restarts the pods,
# except for MESH_CHECK, MESH_ALERT_URL, MESH_WATCHDOG_URL, MESH_REACH, MESH_NEVER and MESH_ADMIN_PUBLIC_KEY. Quote names
# and tokens that are all digits.
mesh: {}
# Extra environment variables for the container, in Kubernetes syntax. They replace any that the chart sets.
addEnv: []
# Bots to join in other clusters or sites, such as other.example.net:8081.
externalPeers: []
# Service checks that every bot runs. "host" covers cluster DNS, the API server, Services, kube-proxy and the gateway.
# You can also use dns:NAME, ping:HOST, tcp:HOST:PORT, URLs and closed:HOST:PORT, or a map with the keys of a
# `[[check]]` table, such as {name: db, target: "tcp:db:5432"}. An empty list turns service checks off.
checks: [host]
# Alert receivers, as maps with the keys of a `[[receiver]]` table, such as {name: ops, url: "http://alertmanager:9093"}.
# They're stored in a Secret, and add to those in mesh.MESH_ALERT_URL.
receivers: []
# Your own Secret with the files that the maps in checks and receivers name, so that "token-file: pagerduty" reads its key
# pagerduty. You can create or change it while the pods run. Defaults to RELEASE-canary-bot-files.
filesSecret: ""
# Reachability rules for paths that must work, such as "role=spoke->role=hub" or "same:zone". Other paths aren't probed.
# If empty, every path must work.
reach: []
# Reachability rules for paths that must be blocked, such as "tier=web->tier=db" or "tier=web->tier=db:5432". These
# override reach.
never: []
# Additional networks to measure, as NAME=PREFIX, such as "storage=10.5.0.0/24". A pod needs an address in each one.
networks: []
# Measure both IPv4 and IPv6 in a dual-stack cluster. The main network is the family of the pod's first address.
dualStack: false
# Address family to listen on: IPv4 or IPv6. IPv6 listens on both families if the node does. With hostNetwork, IPv4
# means the node's primary address, whichever family it is.
ipFamily: IPv4
# Label each bot with its node's zone and region. Requires permission to read nodes. If you turn this off, the bots don't
# use the API server at all, so expectNodes has no effect, and open alerts and silences aren't kept in a ConfigMap.
zoneFromNode: true
# Use the Node objects to decide which of a DaemonSet's bots should be running. Requires permission to list nodes, and
# to read the DaemonSet, its pods and their events.
expectNodes: true
# The cluster DNS Service, as NAMESPACE/NAME. Each of its pods is checked separately, which requires permission to list
# EndpointSlices. Set it to "none" to turn this off. On OpenShift, the default means openshift-dns/dns-default.
clusterDns: kube-system/kube-dns

auth:
  # Bearer token for the API. Prefer existingSecret, because Helm stores values in the release.
  token: ""
  existingSecret:
    # Secret that holds the API token. Defaults to a random token in the Secret canary-bot-tokens.
    name: ""
    # Key in that Secret. Its value must be a single line.
    key: token
meshToken:
  existingSecret:
    # Secret that holds the mesh token, which bots use to authenticate to each other. With shared TLS, it defaults to a
    # random token in the Secret canary-bot-tokens.
    name: ""
    # Key in that Secret. Its value has one token per line, and bots present the first one.
    key: token
operatorToken:
  # Use a random operator token from the Secret canary-bot-tokens, unless existingSecret names one. Without an operator
  # token, nobody can create silences or remove dead nodes.
  create: true
  existingSecret:
    # Secret that holds the operator token.
    name: ""
    # Key in that Secret. Its value has one token per line.
    key: token

tls:
  # Use mutual TLS between bots, derived from the mesh token, which must be at least 32 characters long. With null, it's
  # on unless you configure other TLS or set mesh.MESH_OPEN_MESH. To switch a running mesh, set it to true.
  shared: null
  # Secret with tls.crt, tls.key and ca.crt, for mutual TLS on both ports. This is for a Deployment, and the certificate
  # must be for the host in MESH_JOIN_ADDRESS.
  existingSecret: ""
  certManager:
    # Have cert-manager create the TLS Secret.
    enabled: false
    # Issuer of the certificate. All bots trust its CA.
    issuerRef: {}
    # Certificate lifetime.
    duration: 2160h
    # How long before expiry to renew the certificate.
    renewBefore: 720h
    # Extra names and addresses for the certificate. It already covers the Services and the host in MESH_JOIN_ADDRESS.
    dnsNames: []
# CA certificates as PEM text, mounted at /cert/ca-root-global-cert.crt. Set mesh.MESH_CA_CERT_PATH to that path to use
# them.
caRootGlobalCert: ""

# Number of bots in a Deployment, or null to leave it to an autoscaler. With more than one, leave mesh.MESH_NAME unset
# so that each bot gets its own name.
replicaCount: 1
# DaemonSet update strategy. In a small cluster, Helm raises the 10% to two pods. During an upgrade, it also adds the
# number of pods that are already down.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxUnavailable: 10%
# Use the node's network, to measure what programs on the node itself see. The "baseline" and "restricted" Pod Security
# levels forbid this.
hostNetwork: false
# Priority class for the pods.
priorityClassName: ""
# Seconds that a bot has to leave the mesh and shut down cleanly.
terminationGracePeriodSeconds: 10

serviceAccount:
  # Create a service account.
  create: true
  # Service account annotations.
  annotations: {}
  # Service account name. If empty, the chart names the account after the release.
  name: ""
rbac:
  # Create the roles for zoneFromNode, expectNodes and clusterDns, for creating tokens, and for keeping open alerts and
  # silences in a ConfigMap.
  create: true
  # Don't create anything outside the release's namespace. The bots then can't see nodes, their zones or the cluster DNS
  # pods.
  namespaced: false

# Pod annotations. linkerd.io/inject defaults to disabled, because the bots would otherwise measure the proxy.
podAnnotations: {}
# Pod labels. sidecar.istio.io/inject defaults to "false" (unless you set it as an annotation), and
# istio.io/dataplane-mode defaults to none.
podLabels: {}
# Keep user and group ID 65532 on OpenShift. `helm upgrade` detects that a release already runs with this ID, but Argo
# CD doesn't.
keepUserId: false
# Pod security context. On OpenShift, the chart omits ID 65532 because the platform assigns its own.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
# Don't set net.ipv4.ping_group_range in the pods, for platforms that reject every sysctl. Ping checks then only work if
# the container runtime allows them.
omitPingSysctl: false
# Container security context.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
# Container resource requests and limits. See docs/reference/figures.md for a bot's resource usage at different mesh
# sizes.
resources:
  requests:
    cpu: 20m
    memory: 32Mi
  limits:
    memory: 256Mi
# Node selector that limits which nodes get a bot.
nodeSelector: {}
# Pod tolerations. With null, a DaemonSet tolerates every taint. Use [] to tolerate none.
tolerations: null
# Pod affinity. Unless you set a nodeAffinity, a DaemonSet avoids virtual and non-Linux nodes.
affinity: {}
history:
  # Volume for each bot's history, in Kubernetes syntax, such as {hostPath: {path: /var/lib/canary-bot}}. Defaults to an
  # emptyDir, which is deleted with the pod.
  volume: {}
# Extra volumes for the pods.
extraVolumes: []
# Extra volume mounts for the container.
extraVolumeMounts: []

service:
  # Default type for both Services.
  type: ClusterIP
  # Annotations for both Services.
  annotations: {}
  api:
    # Type of the RELEASE-canary-bot-api Service.
    type: ""
    # Port of the RELEASE-canary-bot-api Service.
    port: 8080
    # Container port. Defaults to mesh.MESH_API_PORT, or 8080 if that isn't set.
    targetPort: ""
  mesh:
    # Type of the RELEASE-canary-bot-mesh Service, such as LoadBalancer if other sites need to join.
    type: ""
    # Port of the RELEASE-canary-bot-mesh Service.
    port: 8081
    # Container port. Defaults to mesh.MESH_LISTEN_PORT, or 8081 if that isn't set.
    targetPort: ""

ingress:
  api:
    # Create an Ingress that routes external HTTP traffic to the API and the dashboard.
    enabled: false
    # Ingress class.
    className: ""
    # Ingress annotations, which depend on your controller.
    annotations: {}
    # Hosts and their paths, such as [{host: canary.example.net, paths: [{path: /, pathType: Prefix}]}].
    hosts: []
    # TLS certificates, such as [{secretName: canary-tls, hosts: [canary.example.net]}].
    tls: []
  mesh:
    # Create an Ingress that routes external gRPC traffic to the mesh port. Requires mesh.MESH_TLS=edge.
    enabled: false
    # Ingress class.
    className: ""
    # Ingress annotations. Most controllers need one to use gRPC to the backend.
    annotations: {}
    # Hosts and their paths.
    hosts: []
    # TLS certificates, in the same format as ingress.api.tls.
    tls: []

gateway:
  api:
    # Create an HTTPRoute to the API and the dashboard.
    enabled: false
    # Gateways to attach the route to.
    parentRefs: []
    # Hostnames for the route. If both routes share a listener, their hostnames must differ.
    hostnames: []
  mesh:
    # Create a GRPCRoute to the mesh port. Requires Gateway API 1.1 or newer, and mesh.MESH_TLS=edge.
    enabled: false
    # Gateways to attach the route to.
    parentRefs: []
    # Hostnames for the route.
    hostnames: []

networkPolicy:
  # Create a NetworkPolicy that allows only the traffic that the mesh needs.
  enabled: false
  # Extra sources that may reach the mesh port, such as [{ipBlock: {cidr: 192.0.2.0/24}}] for bots at other sites.
  meshFrom: []
  # Sources that may reach the API port. If empty, anyone can.
  apiFrom: []
  # Extra egress rules for service checks, alert receivers and other sites. If this is empty and your values configure
  # any of those, all egress is allowed.
  egress: []

podMonitor:
  # Create a PodMonitor, so that the Prometheus operator scrapes every bot.
  create: false
  # Scrape interval.
  interval: 30s
  # Labels that your Prometheus uses to select the PodMonitor.
  labels: {}
serviceMonitor:
  # Create a ServiceMonitor, which scrapes every bot through the Service. Use either this or podMonitor.
  create: false
  # Scrape interval.
  interval: 30s
  # Metrics path.
  path: /metrics
  # Bearer token for scraping. Defaults to the token from auth.
  token: ""
  # Labels that your Prometheus uses to select the ServiceMonitor.
  labels: {}
prometheusRule:
  # Create a PrometheusRule with the alerting rules.
  create: false
  # Labels that your Prometheus uses to select the PrometheusRule.
  labels: {}
  # URL at which people reach the bots' dashboard. If set, each alert links to its runbook there.
  runbookBaseUrl: ""
grafanaDashboard:
  # Create ConfigMaps with the Grafana dashboards, for Grafana's sidecar to load.
  create: false
  # Labels that the sidecar uses to find the ConfigMaps.
  labels:
    grafana_dashboard: "1"

test:
  # Image for `helm test`. Defaults to the bot's image.
  image: ""
  # Seconds that `helm test` waits for the mesh to be healthy. With 0, it only checks that a bot responds.
  greenWithin: 60
  # Set a duration, such as 2m, to have `helm test` run `canary-bot status --wait` instead, which reports what's
  # missing.
  wait: ""
  # Minimum number of nodes for that test to pass. If you set this without test.wait, the test waits for greenWithin
  # seconds.
  nodes: 0

# Unused. It's here so that values files for the original Go program's chart still work.
autoscaling: {}
