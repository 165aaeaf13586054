{{- include "canary-bot.values" . }}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.existingSecret) }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
spec:
  secretName: {{ include "canary-bot.tlsSecret" . }}
  duration: {{ .Values.tls.certManager.duration }}
  renewBefore: {{ .Values.tls.certManager.renewBefore }}
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  # A bot is both a server and a client.
  usages: [digital signature, server auth, client auth]
  {{- $full := include "canary-bot.fullname" . }}
  {{- $hosts := dict "dnsNames" list "ipAddresses" list }}
  {{- range concat (list (include "canary-bot.joinHost" .) (printf "%s-mesh.%s.svc" $full .Release.Namespace) (printf "%s-api.%s.svc" $full .Release.Namespace) (printf "%s-api" $full)) .Values.tls.certManager.dnsNames }}
  {{- $kind := ternary "ipAddresses" "dnsNames" (regexMatch "^[0-9.]+$|:" .) }}
  {{- /* A name in a certificate must not end with a dot. */}}
  {{- $_ := set $hosts $kind (append (get $hosts $kind) (trimSuffix "." .) | uniq) }}
  {{- end }}
  {{- range $kind, $names := $hosts }}
  {{- with $names }}
  {{ $kind }}:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  issuerRef:
    {{- if not .Values.tls.certManager.issuerRef }}
    {{- fail "tls.certManager.issuerRef is required: set it to your issuer, such as {name: mesh-ca, kind: Issuer}" }}
    {{- end }}
    {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
{{- end }}
