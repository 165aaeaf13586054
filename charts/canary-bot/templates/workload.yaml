{{- include "canary-bot.values" . }}
{{- $kind := include "canary-bot.kind" . }}
apiVersion: apps/v1
kind: {{ $kind }}
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
spec:
  {{- if eq $kind "DaemonSet" }}
  {{- with .Values.updateStrategy }}
  {{- /* The pod of a dead node counts as unavailable, and would use up the whole share of a small cluster. */}}
  {{- if and (eq .type "RollingUpdate") (eq (toString .rollingUpdate.maxUnavailable) "10%") }}
  {{- $running := lookup "apps/v1" "DaemonSet" $.Release.Namespace (include "canary-bot.fullname" $) }}
  {{- $nodes := int (dig "status" "desiredNumberScheduled" 0 $running) }}
  {{- /* A first installation has no DaemonSet yet. Its user may list nodes, or couldn't grant that right. */}}
  {{- if and (not $running) $.Values.rbac.create (not $.Values.rbac.namespaced) (include "canary-bot.expectsNodes" $) }}
  {{- $nodes = len (dig "items" list (lookup "v1" "Node" "" "")) }}
  {{- end }}
  {{- $down := int (dig "status" "numberUnavailable" 0 $running) }}
  {{- if or (gt $down 0) (and (ge $nodes 3) (le $nodes 10)) }}
  {{- $_ := set .rollingUpdate "maxUnavailable" (max 2 (add $down (div (add $nodes 9) 10))) }}
  {{- end }}
  {{- end }}
  updateStrategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- else }}
  {{- if not (kindIs "invalid" .Values.replicaCount) }}
  replicas: {{ .Values.replicaCount }}
  {{- end }}
  # The old bot must stop before a new one with the same name starts.
  strategy:
    type: Recreate
  {{- end }}
  selector:
    matchLabels:
      {{- include "canary-bot.selectorLabels" . | nindent 6 }}
  template:
    {{- include "canary-bot.pod" . | trim | nindent 4 }}
