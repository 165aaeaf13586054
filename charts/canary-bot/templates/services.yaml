{{- include "canary-bot.values" . }}
{{- $root := . }}
{{- $ports := dict "api" (include "canary-bot.apiPort" .) "mesh" (include "canary-bot.meshPort" .) }}
{{- range $which := list "api" "mesh" }}
{{- $service := get $root.Values.service $which }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "canary-bot.fullname" $root }}-{{ $which }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" $root | nindent 4 }}
    app.kubernetes.io/component: {{ $which }}
  {{- with $root.Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ default $root.Values.service.type $service.type }}
  {{- if eq $which "api" }}
  # Keeps a dashboard session on the same bot.
  sessionAffinity: ClientIP
  {{- else }}
  # The bots decide for themselves which peers are up.
  publishNotReadyAddresses: true
  {{- end }}
  ports:
    - name: {{ $which }}port
      port: {{ $service.port }}
      targetPort: {{ default (printf "%sport" $which) $service.targetPort }}
      protocol: TCP
      {{- if not (or (include "canary-bot.servesTls" $root) (and (eq $which "mesh") (eq (get $root.Values.mesh "MESH_TLS") "shared"))) }}
      appProtocol: {{ ternary "http" "kubernetes.io/h2c" (eq $which "api") }}
      {{- end }}
  selector:
    {{- include "canary-bot.selectorLabels" $root | nindent 4 }}
---
{{- end }}
# Headless Service that lists every bot's address, so that the bots can find each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "canary-bot.peers" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - name: meshport
      port: {{ include "canary-bot.meshPort" . }}
      targetPort: meshport
      protocol: TCP
  selector:
    {{- include "canary-bot.selectorLabels" . | nindent 4 }}
