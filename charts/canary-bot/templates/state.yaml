{{- include "canary-bot.values" . }}
{{- with include "canary-bot.state" . }}
{{- $metadata := dict "name" . "namespace" $.Release.Namespace "labels" (include "canary-bot.labels" $ | fromYaml) }}
# The bots store their open alerts and silences here, so that these survive the deletion of all pods.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . | quote }}], verbs: [get, update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "canary-bot.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
