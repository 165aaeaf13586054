{{- include "canary-bot.values" . }}
{{- if .Values.podMonitor.create }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "canary-bot.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: apiport
      # The "node" label is the node that a series describes, which often isn't the one being scraped.
      honorLabels: true
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      {{- include "canary-bot.scheme" . | nindent 6 }}
      {{- include "canary-bot.authorization" . | nindent 6 }}
---
{{- end }}
{{- if .Values.serviceMonitor.create }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "canary-bot.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: api
  endpoints:
    - port: apiport
      # The "node" label is the node that a series describes, which often isn't the one being scraped.
      honorLabels: true
      path: {{ .Values.serviceMonitor.path }}
      interval: {{ .Values.serviceMonitor.interval }}
      {{- include "canary-bot.scheme" . | nindent 6 }}
      {{- include "canary-bot.authorization" . | nindent 6 }}
---
{{- end }}
{{- if .Values.prometheusRule.create }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := .Files.Get "files/alerts.yaml" }}
  {{- with .Values.prometheusRule.runbookBaseUrl }}
  {{- $rules = replace "# runbook_url: BASE_URL" (print "runbook_url: " (trimSuffix "/" .)) $rules }}
  {{- end }}
  {{- $rules | nindent 2 }}
{{- end }}
