{{- include "canary-bot.values" . }}
{{- if include "canary-bot.hasConfig" . }}
{{- $hasAlertUrl := contains "\"MESH_ALERT_URL\"" (toJson (list .Values.mesh .Values.addEnv)) }}
{{- if and .Values.receivers (hasKey .Values.mesh "MESH_ALERT_TOKEN_FILE") (not $hasAlertUrl) }}
{{- fail "mesh.MESH_ALERT_TOKEN_FILE only applies to mesh.MESH_ALERT_URL: remove it, and set token-file in receivers" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "canary-bot.fullname" . }}-config
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
type: Opaque
stringData:
  config.toml: {{ include "canary-bot.config" . | quote }}
{{- else if include "canary-bot.tables" . }}
{{- fail "the bots read your own MESH_CONFIG instead of the chart's file, so receivers and the maps in checks would have no effect: move them to your file, as [[receiver]] and [[check]] tables" }}
{{- end }}
