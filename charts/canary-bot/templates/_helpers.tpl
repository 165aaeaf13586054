{{- define "canary-bot.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "canary-bot.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 55 | trimSuffix "-" }}
{{- else }}
{{- $name := default .Chart.Name .Values.nameOverride }}
{{- if contains $name .Release.Name }}
{{- .Release.Name | trunc 55 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 55 | trimSuffix "-" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "canary-bot.selectorLabels" -}}
app.kubernetes.io/name: {{ include "canary-bot.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "canary-bot.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" }}
{{ include "canary-bot.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "canary-bot.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "canary-bot.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- default "default" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "canary-bot.image" -}}
{{- if .Values.image.digest }}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest }}
{{- else }}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) }}
{{- end }}
{{- end }}

{{/* DaemonSet or Deployment, and that the settings fit it. */}}
{{- define "canary-bot.kind" -}}
{{- $named := hasKey .Values.mesh "MESH_NAME" }}
{{- $kind := default (ternary "Deployment" "DaemonSet" $named) .Values.kind }}
{{- if and $named (eq $kind "DaemonSet") }}
{{- fail "mesh.MESH_NAME names a single bot, but a DaemonSet runs one on every node: remove it (each bot is named after its node), or set kind: Deployment" }}
{{- end }}
{{- if and $named (gt (int .Values.replicaCount) 1) }}
{{- fail "mesh.MESH_NAME names a single bot, but replicaCount is greater than 1: remove the name (each bot is named after its pod), or set replicaCount: 1" }}
{{- end }}
{{- if and (include "canary-bot.tlsSecret" .) (or (eq $kind "DaemonSet") (gt (int .Values.replicaCount) 1)) }}
{{- fail "tls.existingSecret and tls.certManager provide a single certificate, but this release runs several bots, each at its own address: remove them to use shared TLS, or mount a per-node certificate with extraVolumes and point mesh.MESH_SERVER_CERT_PATH at it" }}
{{- end }}
{{- $mode := get .Values.mesh "MESH_TLS" }}
{{- if and (include "canary-bot.tlsSecret" .) (not (has $mode (list "" "mutual" "shared"))) }}
{{- fail (printf "tls.existingSecret or tls.certManager turns on TLS for both ports, but mesh.MESH_TLS is %s: remove one of them" $mode) }}
{{- end }}
{{- range $which := list "api" "mesh" }}
{{- $ingress := get $.Values.ingress $which }}
{{- if and $ingress.enabled (not $ingress.hosts) }}
{{- fail (printf "ingress.%s.hosts is empty: add a host, such as [{host: canary.example.net}]" $which) }}
{{- end }}
{{- end }}
{{- $isKnown := not (include "canary-bot.tlsIsElsewhere" .) }}
{{- if and $isKnown (or .Values.ingress.mesh.enabled .Values.gateway.mesh.enabled) (ne $mode "edge") (or (eq $mode "shared") (not (include "canary-bot.servesTls" .))) }}
{{- fail "an ingress or gateway in front of the mesh port terminates TLS: set mesh.MESH_TLS=edge so that the bots connect over TLS" }}
{{- end }}
{{- $dialsTls := or (include "canary-bot.servesTls" .) (eq $mode "edge") (and (eq $mode "") (or (hasKey .Values.mesh "MESH_CA_CERT") (hasKey .Values.mesh "MESH_CA_CERT_PATH"))) }}
{{- if eq $mode "shared" }}{{ $dialsTls = ne (get .Values.mesh "MESH_PLAIN_TEXT") "send" }}{{ end }}
{{- range .Values.externalPeers }}
{{- if and $isKnown (hasPrefix "https://" .) (not $dialsTls) }}
{{- fail (printf "externalPeers contains %s, but the bots would connect to it in plain text: set mesh.MESH_TLS=edge, or remove https://" .) }}
{{- else if and (hasPrefix "https://" .) $.Values.security.isTlsImplied }}
{{- fail (printf "externalPeers contains %s, but the bots use shared TLS, which can't pass a proxy that terminates TLS: set mesh.MESH_TLS=edge, or remove https://" .) }}
{{- else if and $isKnown (hasPrefix "http://" .) $dialsTls }}
{{- fail (printf "externalPeers contains %s, but the bots only connect over TLS: remove http://" .) }}
{{- else if and (regexMatch "^([^/]*//)?([a-zA-Z]+:)?[0-9.]+:" .) (not (regexMatch "(^|[/:])((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.:]){4}[0-9]+/*$" .)) }}
{{- fail (printf "externalPeers contains %s, which has an invalid IPv4 address: use four numbers from 0 to 255, without leading zeros" .) }}
{{- end }}
{{- end }}
{{- if and .Values.gateway.api.enabled .Values.gateway.mesh.enabled (include "canary-bot.routesCollide" .Values.gateway) }}
{{- fail "gateway.api and gateway.mesh share a listener and a hostname, so the Gateway would accept only one of the two routes: set different gateway.*.hostnames, or set a sectionName for each in gateway.*.parentRefs" }}
{{- end }}
{{- if and .Values.podMonitor.create .Values.serviceMonitor.create }}
{{- fail "podMonitor.create and serviceMonitor.create are both set, so every bot would be scraped twice: choose one" }}
{{- end }}
{{- $kind }}
{{- end }}

{{/* Not empty if both routes may belong to one listener with intersecting host names: a route without any has all. */}}
{{- define "canary-bot.routesCollide" -}}
{{- range $a := .api.parentRefs }}
{{- range $b := $.mesh.parentRefs }}
{{- $isShared := and (eq $a.name $b.name) (eq (default "" $a.namespace) (default "" $b.namespace)) }}
{{- range $key := list "sectionName" "port" }}
{{- if and (hasKey $a $key) (hasKey $b $key) }}{{ $isShared = and $isShared (eq (get $a $key | toString) (get $b $key | toString)) }}{{ end }}
{{- end }}
{{- if $isShared }}
{{- if not (and $.api.hostnames $.mesh.hostnames) }}yes{{ end }}
{{- range $x := $.api.hostnames }}
{{- range $y := $.mesh.hostnames }}
{{- if or (eq $x $y) (and (hasPrefix "*" $x) (hasSuffix (trimPrefix "*" $x) $y)) (and (hasPrefix "*" $y) (hasSuffix (trimPrefix "*" $y) $x)) }}yes{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "canary-bot.tlsSecret" -}}
{{- if .Values.tls.existingSecret }}
{{- .Values.tls.existingSecret }}
{{- else if .Values.tls.certManager.enabled }}
{{- printf "%s-tls" (include "canary-bot.fullname" .) }}
{{- end }}
{{- end }}

{{/* Not empty if addEnv or a file may say how the bots use TLS: then the chart does not know it. */}}
{{- define "canary-bot.tlsIsElsewhere" -}}
{{- if and (hasKey .Values.mesh "MESH_CONFIG") (not (hasKey .Values.mesh "MESH_TLS")) }}yes{{ end }}
{{- range .Values.addEnv }}
{{- if regexMatch "^MESH_(TLS|CONFIG|(CA|SERVER)_CERT(_PATH)?)$" (toString .name) }}yes{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if the API port speaks TLS itself. */}}
{{- define "canary-bot.servesTls" -}}
{{- $mode := get .Values.mesh "MESH_TLS" }}
{{- $given := or (include "canary-bot.tlsSecret" .) (get .Values.mesh "MESH_SERVER_CERT_PATH") (get .Values.mesh "MESH_SERVER_CERT") }}
{{- if or (eq $mode "mutual") (and (has $mode (list "" "shared")) $given) }}yes{{ end }}
{{- end }}

{{/* How Kubernetes asks a bot. If its TLS settings are not in the values, only a connection works for sure. */}}
{{- define "canary-bot.readiness" -}}
{{- if include "canary-bot.tlsIsElsewhere" . -}}
tcpSocket:
  port: apiport
{{- else -}}
httpGet:
  path: /readyz
  port: apiport
  scheme: {{ ternary "HTTPS" "HTTP" (ne (include "canary-bot.servesTls" .) "") }}
{{- end }}
{{- end }}

{{/*
How Kubernetes finds out that a bot must be restarted. A command in the pod also works while the network of the node is broken.
With TLS, the bot only recognises its liveness check by exactly these arguments, including --help.
*/}}
{{- define "canary-bot.liveness" -}}
exec:
  command: [/canary-bot, check{{ if or (include "canary-bot.tlsIsElsewhere" .) (include "canary-bot.servesTls" .) }}, --help, --liveness{{ end }}]
{{- end }}

{{/* Not empty if the Node objects decide which bots are expected. */}}
{{- define "canary-bot.expectsNodes" -}}
{{- if and .Values.zoneFromNode .Values.expectNodes (eq (include "canary-bot.kind" .) "DaemonSet") }}yes{{ end }}
{{- end }}

{{/* The ConfigMap for open alerts and silences, if the bots may use the API server. */}}
{{- define "canary-bot.state" -}}
{{- if and .Values.zoneFromNode .Values.rbac.create }}{{ include "canary-bot.fullname" . }}-state{{ end }}
{{- end }}

{{/* The Service whose NodePort is measured, if there is one. A NetworkPolicy does not let pass what other nodes forward. */}}
{{- define "canary-bot.nodePortService" -}}
{{- $full := include "canary-bot.fullname" . }}
{{- $service := .Values.service }}
{{- if and (eq (default $service.type $service.mesh.type) "NodePort") (not .Values.networkPolicy.enabled) }}
{{- $full }}-mesh
{{- else if and (eq (default $service.type $service.api.type) "NodePort") (not .Values.networkPolicy.enabled) }}
{{- $full }}-api
{{- end }}
{{- end }}

{{- define "canary-bot.apiPort" -}}
{{- default "8080" (get .Values.mesh "MESH_API_PORT") }}
{{- end }}

{{- define "canary-bot.meshPort" -}}
{{- default "8081" (get .Values.mesh "MESH_LISTEN_PORT") }}
{{- end }}

{{- define "canary-bot.peers" -}}
{{- printf "%s-peers" (include "canary-bot.fullname" .) }}
{{- end }}

{{/* Where the bots join: each other where there are several, then other sites, then what was given. */}}
{{- define "canary-bot.targets" -}}
{{- $targets := list }}
{{- if or (eq (include "canary-bot.kind" .) "DaemonSet") (ne (int .Values.replicaCount) 1) }}
{{- $targets = append $targets (printf "dns:%s.%s.svc:%s" (include "canary-bot.peers" .) .Release.Namespace (include "canary-bot.meshPort" .)) }}
{{- end }}
{{- $targets = concat $targets .Values.externalPeers }}
{{- with get .Values.mesh "MESH_TARGET" }}
{{- $targets = append $targets . }}
{{- end }}
{{- join "," $targets }}
{{- end }}

{{/* The Secret and the key of the API's token; nothing if a setting of the bots has it. */}}
{{- define "canary-bot.tokenSecret" -}}
{{- if .Values.auth.existingSecret.name }}
{{- .Values.auth.existingSecret.name }}
{{- else if .Values.auth.token }}
{{- printf "%s-auth" (include "canary-bot.fullname" .) }}
{{- end }}
{{- end }}

{{- define "canary-bot.tokenKey" -}}
{{- ternary .Values.auth.existingSecret.key "token" (ne .Values.auth.existingSecret.name "") }}
{{- end }}

{{/* The token that a Prometheus presents, where it is in the values; of a list of them the first. */}}
{{- define "canary-bot.monitorToken" -}}
{{- if or .Values.podMonitor.create .Values.serviceMonitor.create }}
{{- if and .Values.serviceMonitor.create .Values.serviceMonitor.token }}
{{- .Values.serviceMonitor.token }}
{{- else if not (include "canary-bot.tokenSecret" .) }}
{{- get .Values.mesh "MESH_TOKEN" | splitList "," | first | trim }}
{{- end }}
{{- end }}
{{- end }}

{{/* How a Prometheus presents itself. */}}
{{- define "canary-bot.authorization" -}}
{{- if not (or (include "canary-bot.tokenSecret" .) (get .Values.mesh "MESH_TOKEN")) }}
{{- fail "Prometheus can't authenticate, because the chart doesn't know the API token: set auth.existingSecret.name, auth.token or mesh.MESH_TOKEN" }}
{{- end }}
authorization:
  credentials:
    {{- if include "canary-bot.monitorToken" . }}
    name: {{ include "canary-bot.fullname" . }}-monitor
    key: token
    {{- else }}
    name: {{ include "canary-bot.tokenSecret" . | quote }}
    key: {{ include "canary-bot.tokenKey" . | quote }}
    {{- end }}
{{- end }}

{{/* How a Prometheus reaches the API. */}}
{{- define "canary-bot.scheme" -}}
{{- if include "canary-bot.servesTls" . }}
scheme: https
tlsConfig:
  {{- if include "canary-bot.tlsSecret" . }}
  ca:
    secret:
      name: {{ include "canary-bot.tlsSecret" . | quote }}
      key: ca.crt
  serverName: {{ include "canary-bot.joinHost" . | quote }}
  {{- else }}
  # The certificates come from your values, so the chart doesn't know which CA signed them.
  insecureSkipVerify: true
  {{- end }}
{{- else }}
scheme: http
{{- end }}
{{- end }}

{{/* The host at which others reach a single bot: a name, or an address without brackets. */}}
{{- define "canary-bot.joinHost" -}}
{{- $given := get .Values.mesh "MESH_JOIN_ADDRESS" }}
{{- if hasPrefix "[" $given }}
{{- regexReplaceAll "^\\[|\\].*$" $given "" }}
{{- else if regexMatch ":.*:" $given }}
{{- $given }}
{{- else }}
{{- default (printf "%s-mesh.%s.svc" (include "canary-bot.fullname" .) .Release.Namespace) (regexReplaceAll ":[0-9]+$" $given "") }}
{{- end }}
{{- end }}

{{/*
Keeps service meshes out of a pod: their proxies would answer in place of the other bots, and the bots would measure them.
A list of the labels and the annotations.
*/}}
{{- define "canary-bot.unmeshed" -}}
labels: { sidecar.istio.io/inject: "false", istio.io/dataplane-mode: none }
annotations: { linkerd.io/inject: disabled }
{{- end }}

{{/* The optional Secret with the files that checks and receivers name. */}}
{{- define "canary-bot.filesSecret" -}}
{{- default (printf "%s-files" (include "canary-bot.fullname" .)) .Values.filesSecret }}
{{- end }}

{{/* Variables of which nobody should read the value in a ConfigMap. */}}
{{- define "canary-bot.secrets" -}}
{{- with pick (include "canary-bot.variables" . | fromJson) "MESH_TOKEN" "MESH_MESH_TOKEN" "MESH_SERVER_KEY" "MESH_ALERT_URL" "MESH_WATCHDOG_URL" }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* Whether the bots listen only at the primary address of their node. That address may be of either family. */}}
{{- define "canary-bot.listensAtNode" -}}
{{- if and .Values.hostNetwork (ne .Values.ipFamily "IPv6") }}true{{ end }}
{{- end }}
