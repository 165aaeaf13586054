{{- define "canary-bot.pod" -}}
{{- $kind := include "canary-bot.kind" . }}
{{- $unmeshed := include "canary-bot.unmeshed" . | fromYaml }}
{{- /* Istio takes the label before the annotation. */}}
{{- if hasKey .Values.podAnnotations "sidecar.istio.io/inject" }}{{ $_ := unset $unmeshed.labels "sidecar.istio.io/inject" }}{{ end }}
metadata:
  labels:
    {{- include "canary-bot.selectorLabels" . | nindent 4 }}
    {{- toYaml (merge (deepCopy .Values.podLabels) $unmeshed.labels) | nindent 4 }}
  annotations:
    # These checksums restart the pods when a setting that they can't reload changes, and only then.
    checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum }}
    checksum/secret: {{ include (print $.Template.BasePath "/secret.yaml") . | sha256sum }}
    {{- with get .Values.mesh "MESH_ALERT_TOKEN_FILE" }}
    checksum/alert-token-file: {{ sha256sum . }}
    {{- end }}
    {{- toYaml (merge (deepCopy .Values.podAnnotations) $unmeshed.annotations) | nindent 4 }}
spec:
  # Service link variables, such as MESH_PORT for a Service named mesh, would look like bot settings.
  enableServiceLinks: false
  serviceAccountName: {{ include "canary-bot.serviceAccountName" . | quote }}
  automountServiceAccountToken: {{ .Values.zoneFromNode }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  {{- if .Values.hostNetwork }}
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  {{- end }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- $security := include "canary-bot.podSecurityContext" . | fromYaml }}
  {{- $sysctls := default list $security.sysctls }}
  {{- /* A ping check can arrive while the pod runs. Kubernetes lists this setting as safe, because it only affects the pod. */}}
  {{- if not (or .Values.omitPingSysctl .Values.hostNetwork (contains "ping_group_range" (toJson $sysctls))) }}
  {{- /* A node in a user namespace has 65,536 groups, and refuses a larger range. OpenShift assigns larger ids. */}}
  {{- $last := max 65535 (get $security "runAsGroup") (get (default dict .Values.securityContext) "runAsGroup") }}
  {{- if include "canary-bot.isOpenShift" . }}{{ $last = 2147483647 }}{{ end }}
  {{- $_ := set $security "sysctls" (append $sysctls (dict "name" "net.ipv4.ping_group_range" "value" (printf "0 %d" $last))) }}
  {{- end }}
  {{- with $security }}
  securityContext:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: canary-bot
      image: {{ include "canary-bot.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [run]
      env:
        {{- /* addEnv replaces a variable of ours, because Helm 4 refuses a name that appears twice. */}}
        {{- $added := dict }}
        {{- range .Values.addEnv }}{{ $_ := set $added (toString .name) true }}{{ end }}
        {{- range include "canary-bot.env" . | fromYamlArray }}
        {{- if not (hasKey $added .name) }}
        {{- toYaml (list .) | nindent 8 }}
        {{- end }}
        {{- end }}
        {{- with .Values.addEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      envFrom:
        - configMapRef:
            name: {{ include "canary-bot.fullname" . }}
      ports:
        - name: apiport
          containerPort: {{ include "canary-bot.apiPort" . }}
          protocol: TCP
        - name: meshport
          containerPort: {{ include "canary-bot.meshPort" . }}
          protocol: TCP
      # The bot resolves names and reads the node's labels before it starts serving.
      startupProbe:
        {{- include "canary-bot.liveness" . | nindent 8 }}
        periodSeconds: 2
        failureThreshold: 30
        timeoutSeconds: 10
      livenessProbe:
        {{- include "canary-bot.liveness" . | nindent 8 }}
        periodSeconds: 20
        timeoutSeconds: 10
      readinessProbe:
        {{- include "canary-bot.readiness" . | nindent 8 }}
        periodSeconds: 5
        timeoutSeconds: 3
      {{- with include "canary-bot.resources" . | fromYaml }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.securityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts:
        - name: history
          mountPath: /var/lib/canary-bot
        {{- if include "canary-bot.hasConfig" . }}
        {{- /* The kubelet doesn't update a file that is mounted with subPath. */}}
        - name: chart-config
          mountPath: /etc/canary-bot/chart
          readOnly: true
        {{- end }}
        {{- if include "canary-bot.tokenSecret" . }}
        - name: api-token
          mountPath: /etc/canary-bot/api
          readOnly: true
        {{- end }}
        {{- if .Values.meshToken.existingSecret.name }}
        - name: mesh-token
          mountPath: /etc/canary-bot/mesh
          readOnly: true
        {{- end }}
        {{- if .Values.operatorToken.existingSecret.name }}
        - name: operator-token
          mountPath: /etc/canary-bot/operator
          readOnly: true
        {{- end }}
        {{- if include "canary-bot.tlsSecret" . }}
        - name: tls
          mountPath: /etc/canary-bot/tls
          readOnly: true
        {{- end }}
        {{- if .Values.caRootGlobalCert }}
        - name: ca-root-global-cert
          mountPath: /cert
          readOnly: true
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: history
      {{- toYaml (default (dict "emptyDir" dict) .Values.history.volume) | nindent 6 }}
    {{- if include "canary-bot.hasConfig" . }}
    {{- /* In one volume, a receiver and its token arrive together. */}}
    - name: chart-config
      projected:
        defaultMode: {{ include "canary-bot.secretMode" . }}
        sources:
          - secret:
              name: {{ include "canary-bot.filesSecret" . | quote }}
              optional: true
          - secret:
              name: {{ include "canary-bot.fullname" . }}-config
    {{- end }}
    {{- if include "canary-bot.tokenSecret" . }}
    - name: api-token
      secret:
        secretName: {{ include "canary-bot.tokenSecret" . | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
        items:
          - key: {{ include "canary-bot.tokenKey" . | quote }}
            path: token
    {{- end }}
    {{- if .Values.meshToken.existingSecret.name }}
    - name: mesh-token
      secret:
        secretName: {{ .Values.meshToken.existingSecret.name | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
        items:
          - key: {{ .Values.meshToken.existingSecret.key | quote }}
            path: token
    {{- end }}
    {{- if .Values.operatorToken.existingSecret.name }}
    - name: operator-token
      secret:
        secretName: {{ .Values.operatorToken.existingSecret.name | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
        items:
          - key: {{ .Values.operatorToken.existingSecret.key | quote }}
            path: token
    {{- end }}
    {{- if include "canary-bot.tlsSecret" . }}
    - name: tls
      secret:
        secretName: {{ include "canary-bot.tlsSecret" . | quote }}
        defaultMode: {{ include "canary-bot.secretMode" . }}
    {{- end }}
    {{- if .Values.caRootGlobalCert }}
    - name: ca-root-global-cert
      configMap:
        name: {{ include "canary-bot.fullname" . }}-ca
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- $affinity := deepCopy .Values.affinity }}
  {{- if and (eq $kind "DaemonSet") (not (hasKey $affinity "nodeAffinity")) }}
  {{- $_ := set $affinity "nodeAffinity" (include "canary-bot.realNodes" . | fromYaml) }}
  {{- end }}
  {{- with $affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- $toleratesAll := and (eq $kind "DaemonSet") (not (kindIs "slice" .Values.tolerations)) }}
  {{- with ternary (list (dict "operator" "Exists")) .Values.tolerations $toleratesAll }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{/* The variables that the chart sets on the container itself. */}}
{{- define "canary-bot.env" -}}
{{- $kind := include "canary-bot.kind" . }}
{{- $namesItself := and (eq $kind "Deployment") (eq (int .Values.replicaCount) 1) }}
{{- if not $namesItself }}
- name: MESH_NAME
  valueFrom:
    fieldRef:
      fieldPath: {{ ternary "spec.nodeName" "metadata.name" (eq $kind "DaemonSet") }}
{{- end }}
{{- if and .Values.zoneFromNode (not .Values.rbac.namespaced) }}
- name: MESH_KUBERNETES_NODE
  valueFrom:
    fieldRef:
      fieldPath: spec.nodeName
{{- end }}
{{- if include "canary-bot.expectsNodes" . }}
- name: CANARY_NODE_ADDRESS
  valueFrom:
    fieldRef:
      fieldPath: status.hostIP
{{- end }}
{{- /* Other programs of the node have the same ports at other addresses, such as its DNS cache. */}}
{{- if and (include "canary-bot.listensAtNode" .) (not (contains "\"MESH_LISTEN_ADDRESS\"" (toJson (list .Values.mesh .Values.addEnv)))) }}
- name: MESH_LISTEN_ADDRESS
  valueFrom:
    fieldRef:
      fieldPath: status.hostIP
- name: CANARY_API_ON_LOOPBACK
  value: "true"
{{- end }}
{{- if include "canary-bot.hasConfig" . }}
- name: MESH_CONFIG
  value: /etc/canary-bot/chart/config.toml
{{- end }}
{{- /* Not envFrom: a key that an upgrade drops from stringData stays in the Secret, and would override the file. */}}
{{- range $name, $_ := include "canary-bot.secrets" . | fromYaml }}
- name: {{ $name }}
  valueFrom:
    secretKeyRef:
      name: {{ include "canary-bot.fullname" $ }}-env
      key: {{ $name }}
{{- end }}
{{- if include "canary-bot.tokenSecret" . }}
- name: MESH_TOKEN_FILE
  value: /etc/canary-bot/api/token
{{- end }}
{{- if .Values.meshToken.existingSecret.name }}
- name: MESH_MESH_TOKEN_FILE
  value: /etc/canary-bot/mesh/token
{{- end }}
{{- if .Values.operatorToken.existingSecret.name }}
- name: MESH_OPERATOR_TOKEN_FILE
  value: /etc/canary-bot/operator/token
{{- end }}
{{- end }}
