{{- include "canary-bot.values" . }}
{{- /* The acceptance test is optional, because status needs the API token. */}}
{{- $accepts := or .Values.test.wait .Values.test.nodes }}
{{- $tls := include "canary-bot.tlsSecret" . }}
{{- if and $accepts (not (include "canary-bot.tokenSecret" .)) }}
{{- fail "test.wait and test.nodes need the API token: set auth.existingSecret.name or auth.token" }}
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "canary-bot.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    # This pod isn't a bot, so no Service may select it.
    app.kubernetes.io/name: {{ include "canary-bot.name" . }}-test
    app.kubernetes.io/instance: {{ .Release.Name }}
    {{- $unmeshed := include "canary-bot.unmeshed" . | fromYaml }}
    {{- toYaml $unmeshed.labels | nindent 4 }}
  annotations:
    {{- toYaml $unmeshed.annotations | nindent 4 }}
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  nodeSelector:
    kubernetes.io/os: linux
  enableServiceLinks: false
  automountServiceAccountToken: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with include "canary-bot.podSecurityContext" . | fromYaml }}
  securityContext:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: check
      image: {{ default (include "canary-bot.image" .) .Values.test.image }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        {{- if $accepts }}
        - status
        - --wait
        - {{ default (printf "%ds" (int .Values.test.greenWithin)) .Values.test.wait | quote }}
        {{- with .Values.test.nodes }}
        - --nodes
        - {{ int . | quote }}
        {{- end }}
        - --token-file
        - /etc/canary-bot/api/token
        {{- else }}
        - check
        {{- end }}
        - --server
        {{- $scheme := ternary "https" "http" (ne (include "canary-bot.servesTls" .) "") }}
        - {{ printf "%s://%s-api:%d" $scheme (include "canary-bot.fullname" .) (int .Values.service.api.port) }}
        {{- if $tls }}
        - --ca-cert-path
        - /etc/canary-bot/tls/ca.crt
        {{- end }}
      {{- /* A single bot may still wait for other sites. */}}
      {{- if and (not $accepts) .Values.test.greenWithin (eq (include "canary-bot.kind" .) "DaemonSet") }}
      env:
        - name: CANARY_GREEN_WITHIN
          value: {{ int .Values.test.greenWithin | quote }}
      {{- end }}
      {{- with .Values.securityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if or $tls $accepts }}
      volumeMounts:
        {{- if $tls }}
        - name: tls
          mountPath: /etc/canary-bot/tls
          readOnly: true
        {{- end }}
        {{- if $accepts }}
        - name: api-token
          mountPath: /etc/canary-bot/api
          readOnly: true
        {{- end }}
  volumes:
    {{- if $tls }}
    - name: tls
      secret:
        secretName: {{ $tls | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
        items:
          - key: ca.crt
            path: ca.crt
    {{- end }}
    {{- if $accepts }}
    - name: api-token
      secret:
        secretName: {{ include "canary-bot.tokenSecret" . | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
        items:
          - key: {{ include "canary-bot.tokenKey" . | quote }}
            path: token
    {{- end }}
      {{- end }}
