{{- include "canary-bot.values" . }}
{{- $full := include "canary-bot.fullname" . }}
{{- $kind := include "canary-bot.kind" . }}
{{- $security := .Values.security }}
{{- $refusal := printf "this release runs without shared TLS, and switching its pods one by one would split the mesh, so nothing has been changed. %s" (include "canary-bot.plainTextChoices" .) }}
{{- /* Helm can stop here, where everyone sees the reason. Argo CD can't look anything up, so the Job checks again. */}}
{{- with lookup "apps/v1" $kind .Release.Namespace $full }}
{{- $running := dig "data" dict (lookup "v1" "ConfigMap" $.Release.Namespace $full) }}
{{- $isShared := eq (get $running "MESH_TLS") "shared" }}
{{- if and $security.isTlsImplied (or (not $isShared) (eq (get $running "MESH_PLAIN_TEXT") "send")) }}{{ fail $refusal }}{{ end }}
{{- $hasCreatedToken := contains `"key":"mesh-token"` (toJson .spec.template.spec.volumes) }}
{{- if and $isShared (eq (get $.Values.mesh "MESH_TLS") "shared") (not (or $security.hasOwnMeshToken $hasCreatedToken (hasKey $.Values.mesh "MESH_CONFIG"))) }}
{{- fail "this release has its own mesh token, which the values no longer name, and a new one would split the mesh: set meshToken.existingSecret.name again" }}
{{- end }}
{{- end }}
{{- if and .Values.rbac.create (or $security.secret $security.isTlsImplied) }}
{{- $podName := printf "%s-hook" (include "canary-bot.name" .) }}
{{- $labels := merge (dict "app.kubernetes.io/name" $podName) (include "canary-bot.labels" . | fromYaml) }}
{{- $metadata := dict "name" (printf "%s-hook" $full) "namespace" .Release.Namespace "labels" $labels }}
{{- $annotations := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
{{- $_ := set $metadata "annotations" $annotations }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  {{- if $security.secret }}
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  {{- end }}
  {{- if $security.isTlsImplied }}
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $full | quote }}], verbs: [get] }
  - { apiGroups: [apps], resources: [{{ lower $kind }}s], resourceNames: [{{ $full | quote }}], verbs: [get] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $full }}-hook
subjects:
  - kind: ServiceAccount
    name: {{ $full }}-hook
    namespace: {{ .Release.Namespace }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ $podName }}
  policyTypes: [Egress]
  egress:
    # Common API server ports.
    - ports:
        {{- range list 443 6443 8443 16443 }}
        - { port: {{ . }}, protocol: TCP }
        {{- end }}
{{- end }}
---
{{- /* A failed Job stays, because its log has the reason. */}}
{{- $_ := set $annotations "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $_ := set $annotations "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- $_ := set $annotations "helm.sh/hook-weight" "0" }}
{{- $unmeshed := include "canary-bot.unmeshed" . | fromYaml }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        # This pod isn't a bot, so no Service may select it.
        app.kubernetes.io/name: {{ $podName }}
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- toYaml $unmeshed.labels | nindent 8 }}
      annotations:
        {{- toYaml $unmeshed.annotations | nindent 8 }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      serviceAccountName: {{ $full }}-hook
      nodeSelector:
        {{- merge (dict "kubernetes.io/os" "linux") .Values.nodeSelector | toYaml | nindent 8 }}
      {{- /* Like the bots, the Job may run on a tainted node, but not on one that's down. */}}
      {{- with ternary .Values.tolerations (list (dict "operator" "Exists" "effect" "NoSchedule")) (kindIs "slice" .Values.tolerations) }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "canary-bot.podSecurityContext" . | fromYaml }}
      {{- /* OpenShift may have let the bots keep their ID, but not this account. */}}
      {{- if include "canary-bot.isOpenShift" $ }}{{ $_ := unset (unset (unset . "runAsUser") "runAsGroup") "fsGroup" }}{{ end }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: hook
          image: {{ include "canary-bot.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [helm-hook]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: CANARY_WORKLOAD
              value: {{ printf "%s/%s/%s" .Release.Namespace (lower $kind) $full }}
            {{- with $security.secret }}
            - name: CANARY_TOKENS_SECRET
              value: {{ . }}
            {{- end }}
            {{- if $security.isTlsImplied }}
            - name: CANARY_IF_PLAIN_TEXT
              value: {{ $refusal | quote }}
            {{- end }}
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
{{- end }}
