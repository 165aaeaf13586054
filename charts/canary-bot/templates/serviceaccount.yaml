{{- include "canary-bot.values" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "canary-bot.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
{{- end }}
{{- $dns := and (include "canary-bot.expectsNodes" .) .Values.rbac.create (include "canary-bot.clusterDns" .) }}
{{- $hasDnsRole := and $dns (include "canary-bot.hasDnsRole" .) }}
{{- $slices := list (dict "apiGroups" (list "discovery.k8s.io") "resources" (list "endpointslices") "verbs" (list "list")) }}
{{- if and .Values.zoneFromNode .Values.rbac.create (not .Values.rbac.namespaced) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ include "canary-bot.fullname" . }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get{{ if include "canary-bot.expectsNodes" . }}, list{{ end }}]
  {{- if and $dns (not $hasDnsRole) }}
  {{- toYaml $slices | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ include "canary-bot.fullname" . }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .Release.Namespace }}-{{ include "canary-bot.fullname" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "canary-bot.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
{{- if and (include "canary-bot.expectsNodes" .) .Values.rbac.create }}
{{- $full := include "canary-bot.fullname" . }}
{{- $own := list (dict "apiGroups" (list "") "resources" (list "pods" "events") "verbs" (list "list")) }}
{{- $own = append $own (dict "apiGroups" (list "apps") "resources" (list "daemonsets") "resourceNames" (list $full) "verbs" (list "get")) }}
{{- with include "canary-bot.nodePortService" . }}
{{- $own = append $own (dict "apiGroups" (list "") "resources" (list "services") "resourceNames" (list .) "verbs" (list "get")) }}
{{- end }}
{{- $roles := list (dict "namespace" .Release.Namespace "name" $full "rules" $own) }}
{{- if $hasDnsRole }}
{{- $roles = append $roles (dict "namespace" (first (splitList "/" $dns)) "name" (printf "%s-%s-dns" .Release.Namespace $full) "rules" $slices) }}
{{- end }}
{{- range $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}
  namespace: {{ .namespace }}
  labels:
    {{- include "canary-bot.labels" $ | nindent 4 }}
rules:
  {{- toYaml .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}
  namespace: {{ .namespace }}
  labels:
    {{- include "canary-bot.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "canary-bot.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
