# What to run: DaemonSet (one bot on every node) or Deployment (one bot for a site). If it is empty, a Deployment is made
# where mesh.MESH_NAME is set, and a DaemonSet otherwise.
kind: ""

image:
  # Repository of the image.
  repository: ghcr.io/canary-bot/canary-bot
  # Tag of the image, in quotes if it is a number such as "1.10"; the chart's appVersion if it is empty.
  tag: ""
  # Digest of the image, such as sha256:…; it goes before the tag.
  digest: ""
  # When to pull it.
  pullPolicy: IfNotPresent
# Secrets with which to pull the image.
imagePullSecrets: []

# Part of the resources' names in place of the chart's name.
nameOverride: ""
# The resources' name in place of RELEASE-canary-bot.
fullnameOverride: ""

# Settings of the bot as MESH_ variables, such as MESH_PROBE_INTERVAL. Every flag has one. MESH_TOKEN, MESH_MESH_TOKEN,
# MESH_SERVER_KEY, MESH_ALERT_URL and MESH_WATCHDOG_URL go into a Secret, all others into a ConfigMap. Write names and tokens of digits in quotes.
mesh: {}
# Further environment variables of the container, as Kubernetes spells them.
addEnv: []
# Bots of other clusters or sites to join, such as other.example.net:8081.
externalPeers: []
# Services outside the mesh that all bots measure. host: cluster DNS, the API server, Services, kube-proxy and the gateway.
# Others are dns:NAME, ping:HOST, tcp:HOST:PORT, URLs and closed:HOST:PORT. An empty list turns this off.
checks: [host]
# Pairs that must work, such as "role=spoke->role=hub" or "same:zone". Other pairs are not dialled. If it is empty, all must work.
reach: []
# Pairs that must not work, such as "tier=web->tier=db" or "tier=web->tier=db:5432". It wins over reach.
never: []
# Further networks to measure, as NAME=PREFIX, such as "storage=10.5.0.0/24". A pod needs an address in each.
networks: []
# Measure both IPv4 and IPv6 in a cluster that has both. The family of the pod's first address is the main network.
dualStack: false
# Address family to listen on: IPv4 or IPv6 (which listens on both where the node does). With hostNetwork,
# IPv4 stands for the primary address of the node, of either family.
ipFamily: IPv4
# Label every bot with the zone and the region of its node. It needs permission to read nodes. If it is off, the bots
# read nothing from the API server, and expectNodes has no effect.
zoneFromNode: true
# Let the Node objects decide which bots of a DaemonSet are expected. It needs permission to list nodes, and to read the
# DaemonSet, its pods and their events.
expectNodes: true
# Service of cluster DNS as NAMESPACE/NAME, whose pods are measured one by one. It needs permission to list EndpointSlices;
# "none" turns this off. On OpenShift the default stands for openshift-dns/dns-default.
clusterDns: kube-system/kube-dns

auth:
  # Bearer token for the API. Prefer existingSecret: values are stored in the release.
  token: ""
  existingSecret:
    # Secret that holds the token for the API.
    name: ""
    # Its key. The value is one line.
    key: token
meshToken:
  existingSecret:
    # Secret that holds the token which bots present to each other.
    name: ""
    # Its key. The value has one token a line; the first is presented.
    key: token
operatorToken:
  existingSecret:
    # Secret that holds the token for setting silences and removing dead nodes. Without it nobody can.
    name: ""
    # Its key. The value has one token a line.
    key: token

tls:
  # Mutual TLS between the bots, from the token of meshToken alone. It needs no certificates, also for a DaemonSet. The token
  # must have at least 32 characters.
  shared: false
  # Secret with tls.crt, tls.key and ca.crt: mutual TLS on both ports. For a Deployment: its certificate is for the host of
  # MESH_JOIN_ADDRESS.
  existingSecret: ""
  certManager:
    # Have cert-manager make that Secret.
    enabled: false
    # Issuer to ask; its CA is the one that all bots trust.
    issuerRef: {}
    # How long a certificate is valid.
    duration: 2160h
    # How long before its end it is renewed.
    renewBefore: 720h
    # Names and addresses in the certificate besides the host of MESH_JOIN_ADDRESS and those of the Services.
    dnsNames: []
# PEM text of authorities, mounted at /cert/ca-root-global-cert.crt; name that path in mesh.MESH_CA_CERT_PATH.
caRootGlobalCert: ""

# Bots of a Deployment; null if an autoscaler decides. More than one need names of their own: leave mesh.MESH_NAME out.
replicaCount: 1
# How a DaemonSet is updated. Helm raises 10% to two pods in a small cluster, and an upgrade adds the pods that are down.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxUnavailable: 10%
# Use the network of the node: measure what the node's own programs see. Pod Security "baseline" and "restricted" forbid it.
hostNetwork: false
# Priority class of the pods.
priorityClassName: ""
# Time for saying goodbye.
terminationGracePeriodSeconds: 10

serviceAccount:
  # Make a service account.
  create: true
  # Its annotations.
  annotations: {}
  # Its name; that of the release if it is empty.
  name: ""
rbac:
  # Make the roles that zoneFromNode, expectNodes and clusterDns need.
  create: true
  # Make nothing outside the namespace of the release. The bots then know neither the nodes, nor their zones, nor the pods
  # of cluster DNS.
  namespaced: false

# Annotations of the pods. linkerd.io/inject is disabled if it is not among them: bots would measure the proxy.
podAnnotations: {}
# Labels of the pods. sidecar.istio.io/inject is "false" (if it is no annotation either), and istio.io/dataplane-mode none, if
# they are not among them.
podLabels: {}
# Keep the id 65532 on OpenShift, too. `helm upgrade` sees by itself that a release runs with it, but Argo CD does not.
keepUserId: false
# Security context of the pods. On OpenShift the id 65532 is left out, because the platform assigns one.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
# Security context of the container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
# Resources of the container. docs/reference/figures.md tells what a bot costs by the size of its mesh.
resources:
  requests:
    cpu: 20m
    memory: 32Mi
  limits:
    memory: 256Mi
# Which nodes get a bot.
nodeSelector: {}
# Taints that the pods tolerate. If it is null, a DaemonSet tolerates all; [] tolerates none.
tolerations: null
# Affinity of the pods. Without a nodeAffinity, a DaemonSet keeps off nodes that are virtual or not Linux.
affinity: {}
history:
  # Volume for the history of each bot, as Kubernetes spells it, such as {hostPath: {path: /var/lib/canary-bot}}. If it is
  # empty, an emptyDir, which ends with the pod.
  volume: {}
# Further volumes of the pods.
extraVolumes: []
# Further mounts of the container.
extraVolumeMounts: []

service:
  # Type of both Services, where they have none of their own.
  type: ClusterIP
  # Annotations of both Services.
  annotations: {}
  api:
    # Type of the Service RELEASE-canary-bot-api.
    type: ""
    # Port of the Service RELEASE-canary-bot-api.
    port: 8080
    # Port of the container; that of mesh.MESH_API_PORT, or 8080, if it is empty.
    targetPort: ""
  mesh:
    # Type of the Service RELEASE-canary-bot-mesh, such as LoadBalancer where other sites join.
    type: ""
    # Port of the Service RELEASE-canary-bot-mesh.
    port: 8081
    # Port of the container; that of mesh.MESH_LISTEN_PORT, or 8081, if it is empty.
    targetPort: ""

ingress:
  api:
    # Route HTTP from outside to the API and the page.
    enabled: false
    # Ingress class.
    className: ""
    # Annotations, which differ by controller.
    annotations: {}
    # Hosts with their paths, such as [{host: canary.example.net, paths: [{path: /, pathType: Prefix}]}].
    hosts: []
    # Certificates, such as [{secretName: canary-tls, hosts: [canary.example.net]}].
    tls: []
  mesh:
    # Route gRPC from outside to the mesh port; the bots need mesh.MESH_TLS=edge then.
    enabled: false
    # Ingress class.
    className: ""
    # Annotations. Most controllers need one to speak gRPC to the backend.
    annotations: {}
    # Hosts with their paths.
    hosts: []
    # Certificates, by Secret.
    tls: []

gateway:
  api:
    # Make an HTTPRoute to the API and the page.
    enabled: false
    # Gateways that it belongs to.
    parentRefs: []
    # Host names. Where both routes belong to one listener, those of the other route must differ.
    hostnames: []
  mesh:
    # Make a GRPCRoute to the mesh port, by Gateway API 1.1 or newer; the bots need mesh.MESH_TLS=edge then.
    enabled: false
    # Gateways that it belongs to.
    parentRefs: []
    # Host names.
    hostnames: []

networkPolicy:
  # Admit to the pods what a mesh needs, and nothing else.
  enabled: false
  # Who else may reach the mesh port, such as [{ipBlock: {cidr: 192.0.2.0/24}}] for bots of other sites.
  meshFrom: []
  # Who may reach the API port; everybody if it is empty.
  apiFrom: []
  # Further egress rules, for checks, alerts and other sites. If it is empty and the values name any of these, all egress is allowed.
  egress: []

podMonitor:
  # Have the Prometheus operator scrape every bot.
  create: false
  # How often.
  interval: 30s
  # Labels by which a Prometheus finds it.
  labels: {}
serviceMonitor:
  # The same by way of the Service; one of the two is enough.
  create: false
  # How often.
  interval: 30s
  # Path of the metrics.
  path: /metrics
  # Token to present; that of auth if it is empty.
  token: ""
  # Labels by which a Prometheus finds it.
  labels: {}
prometheusRule:
  # Make the alerts.
  create: false
  # Labels by which a Prometheus finds it.
  labels: {}
grafanaDashboard:
  # Make ConfigMaps with the dashboards, for Grafana's sidecar.
  create: false
  # Labels by which the sidecar finds them.
  labels:
    grafana_dashboard: "1"

test:
  # Image of `helm test`; that of the bot if it is empty.
  image: ""
  # Seconds that `helm test` waits for a green verdict. With 0 it only tests that a bot answers.
  greenWithin: 60
  # If it is set, such as 2m, `helm test` runs `canary-bot status --wait` instead, which names what is missing. This needs
  # auth.token or auth.existingSecret.
  wait: ""
  # The fewest nodes with which that test passes. If only this is set, the test waits for greenWithin seconds.
  nodes: 0

# Not used; kept so that values of the original's chart are accepted.
autoscaling: {}
