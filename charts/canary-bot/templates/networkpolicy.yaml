{{- include "canary-bot.values" . }}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "canary-bot.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "canary-bot.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # The mesh port is open to bots from any release in this namespace, and to networkPolicy.meshFrom.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "canary-bot.name" . }}
        {{- with .Values.networkPolicy.meshFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - port: meshport
          protocol: TCP
    - ports:
        - port: apiport
          protocol: TCP
      {{- with .Values.networkPolicy.apiFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "canary-bot.name" $ }}-test
      {{- end }}
  {{- $goesOutside := or .Values.externalPeers .Values.addEnv .Values.networkPolicy.meshFrom .Values.receivers (without .Values.checks "host") }}
  {{- range $name, $_ := .Values.mesh }}
  {{- if regexMatch "URL|ENDPOINT|TARGET|CHECK|CONFIG|ADMIN" $name }}{{ $goesOutside = true }}{{ end }}
  {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "canary-bot.name" . }}
    # Cluster DNS, common API server ports, kubelet and kube-proxy.
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 5353, protocol: UDP }
        {{- range list 53 5353 443 6443 8443 16443 10250 10256 }}
        - { port: {{ . }}, protocol: TCP }
        {{- end }}
    {{- if .Values.networkPolicy.egress }}
    {{- toYaml .Values.networkPolicy.egress | nindent 4 }}
    {{- else if $goesOutside }}
    # Allows all egress, because the chart doesn't know the addresses of service checks, receivers and other sites.
    - {}
    {{- end }}
---
# Lets the `helm test` pod resolve the API Service and query a bot.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "canary-bot.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "canary-bot.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ include "canary-bot.name" . }}-test
      app.kubernetes.io/instance: {{ .Release.Name }}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "canary-bot.selectorLabels" . | nindent 14 }}
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 5353, protocol: UDP }
{{- end }}
