{{- include "canary-bot.values" . }}
{{- $public := include "canary-bot.variables" . | fromJson }}
{{- range $name, $_ := include "canary-bot.secrets" . | fromYaml }}{{ $_ := unset $public $name }}{{ end }}
{{- with include "canary-bot.targets" . }}{{ $_ := set $public "MESH_TARGET" . }}{{ end }}
{{- /* The Service for peers lists every pod, healthy or not. If it no longer lists a dead one, that one is gone for good. Other names may leave out hosts that are only broken. */}}
{{- $names := regexFindAll "dns:[^,]*" (default "" (get $public "MESH_TARGET")) -1 }}
{{- if and (eq (len $names) 1) (hasPrefix (printf "dns:%s." (include "canary-bot.peers" .)) (toString (first $names))) (not (hasKey $public "MESH_REMOVE_UNLISTED")) }}
{{- $_ := set $public "MESH_REMOVE_UNLISTED" "true" }}
{{- end }}
{{- $networks := concat (default list .Values.networks) (ternary (list "ipv4=0.0.0.0/0" "ipv6=::/0") list (default false .Values.dualStack)) }}
{{- if and $networks (hasKey $public "MESH_NETWORK") }}
{{- fail "mesh.MESH_NETWORK can't be combined with networks or dualStack: remove one of them" }}
{{- else if $networks }}
{{- $_ := set $public "MESH_NETWORK" (join "," $networks) }}
{{- end }}
{{- /* A bot refuses MESH_ variables that aren't settings, so these have another prefix. */}}
{{- $_ := set $public "CANARY_WORKLOAD" (printf "%s/%s/%s" .Release.Namespace (include "canary-bot.kind" . | lower) (include "canary-bot.fullname" .)) }}
{{- with include "canary-bot.state" . }}{{ $_ := set $public "CANARY_STATE" (printf "%s/%s" $.Release.Namespace .) }}{{ end }}
{{- if include "canary-bot.expectsNodes" . }}
{{- $_ := set $public "CANARY_DAEMON_SET" (printf "%s/%s" .Release.Namespace (include "canary-bot.fullname" .)) }}
{{- $_ := set $public "CANARY_SERVICE" (printf "%s-mesh.%s.svc:%d" (include "canary-bot.fullname" .) .Release.Namespace (int .Values.service.mesh.port)) }}
{{- with include "canary-bot.nodePortService" . }}{{ $_ := set $public "CANARY_NODE_PORT_SERVICE" . }}{{ end }}
{{- $_ := set $public "CANARY_DNS_SERVICE" (default "none" (include "canary-bot.clusterDns" .)) }}
{{- end }}
{{- if not (or (include "canary-bot.listensAtNode" .) (hasKey $public "MESH_LISTEN_ADDRESS")) }}
{{- $_ := set $public "MESH_LISTEN_ADDRESS" (ternary "::" "0.0.0.0" (eq .Values.ipFamily "IPv6")) }}
{{- end }}
{{- if include "canary-bot.tlsSecret" . }}
{{- $_ := set $public "MESH_CA_CERT_PATH" "/etc/canary-bot/tls/ca.crt" }}
{{- $_ := set $public "MESH_SERVER_CERT_PATH" "/etc/canary-bot/tls/tls.crt" }}
{{- $_ := set $public "MESH_SERVER_KEY_PATH" "/etc/canary-bot/tls/tls.key" }}
{{- end }}
{{- if and (eq (include "canary-bot.kind" .) "Deployment") (eq (int .Values.replicaCount) 1) }}
{{- if not (hasKey $public "MESH_NAME") }}{{ $_ := set $public "MESH_NAME" (include "canary-bot.fullname" .) }}{{ end }}
{{- if not (hasKey $public "MESH_JOIN_ADDRESS") }}
{{- $_ := set $public "MESH_JOIN_ADDRESS" (printf "%s:%d" (include "canary-bot.joinHost" .) (int .Values.service.mesh.port)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
data:
  {{- range $name, $value := $public }}
  {{ $name }}: {{ $value | quote }}
  {{- end }}
{{- if .Values.caRootGlobalCert }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "canary-bot.fullname" . }}-ca
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
data:
  ca-root-global-cert.crt: {{ printf "%s\n" .Values.caRootGlobalCert | quote }}
{{- end }}
