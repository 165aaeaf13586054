{{/* The differences between the platforms, as far as the cluster shows them. */}}

{{- define "canary-bot.isOpenShift" -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}yes{{ end }}
{{- end }}

{{/* The nodes on which a bot can run. GKE has no virtual nodes, and Autopilot refuses their labels. */}}
{{- define "canary-bot.realNodes" -}}
requiredDuringSchedulingIgnoredDuringExecution:
  nodeSelectorTerms:
    - matchExpressions:
        - { key: kubernetes.io/os, operator: In, values: [linux] }
        {{- if not (or (.Capabilities.APIVersions.Has "auto.gke.io/v1") (contains "-gke." .Capabilities.KubeVersion.Version)) }}
        - { key: type, operator: NotIn, values: [virtual-kubelet] }
        - { key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate] }
        {{- end }}
{{- end }}

{{/* The security context of the pods. OpenShift assigns the ids, unless it has admitted pods of this release with their own. */}}
{{- define "canary-bot.podSecurityContext" -}}
{{- $security := deepCopy (default dict .Values.podSecurityContext) }}
{{- if and (include "canary-bot.isOpenShift" .) (not .Values.keepUserId) }}
{{- $running := lookup "apps/v1" (include "canary-bot.kind" .) .Release.Namespace (include "canary-bot.fullname" .) }}
{{- $hasPods := or (dig "status" "currentNumberScheduled" 0 $running) (dig "status" "replicas" 0 $running) }}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" }}
{{- $isAdmitted := and $hasPods (eq (int (dig "spec" "template" "spec" "securityContext" $key 0 $running)) 65532) }}
{{- if and (eq (int (get $security $key)) 65532) (not $isAdmitted) }}{{ $_ := unset $security $key }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $security }}
{{- end }}

{{/*
The resources of the container. Autopilot evicts a pod that uses more disk than it requests, and the histories of all
networks take up to 512 MB. Other clusters get no such request: a kubelet that does not count its disk would refuse the pod.
*/}}
{{- define "canary-bot.resources" -}}
{{- $resources := deepCopy (default dict .Values.resources) }}
{{- if and (.Capabilities.APIVersions.Has "auto.gke.io/v1") (not (contains "ephemeral-storage" (toJson $resources))) }}
{{- $_ := set $resources "requests" (set (default dict $resources.requests) "ephemeral-storage" "600Mi") }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* The mode of the files of Secrets. Without an fsGroup they belong to root, and only the pod sees them. */}}
{{- define "canary-bot.secretMode" -}}
{{- if or (get (default dict .Values.podSecurityContext) "fsGroup") (include "canary-bot.isOpenShift" .) }}0440{{ else }}0444{{ end }}
{{- end }}

{{/* The Service of cluster DNS, if the bots may read it. */}}
{{- define "canary-bot.clusterDns" -}}
{{- if or .Values.rbac.namespaced (not (contains "/" .Values.clusterDns)) }}
{{- else if and (include "canary-bot.isOpenShift" .) (eq .Values.clusterDns "kube-system/kube-dns") -}}
openshift-dns/dns-default
{{- else }}
{{- .Values.clusterDns }}
{{- end }}
{{- end }}

{{/*
Not empty if a Role in the namespace of cluster DNS gives the permission for its pods. Managed platforms refuse one in
kube-system, so there the ClusterRole gives it, unless the release has such a Role. A lookup fails without the permission
for it, so the first two show that the installer has that.
*/}}
{{- define "canary-bot.hasDnsRole" -}}
{{- $full := include "canary-bot.fullname" . }}
{{- $name := printf "%s-%s" .Release.Namespace $full }}
{{- if not (hasPrefix "kube-system/" (include "canary-bot.clusterDns" .)) }}yes
{{- else if hasPrefix "kube-system/" (dig "data" "CANARY_DNS_SERVICE" "" (lookup "v1" "ConfigMap" .Release.Namespace $full)) }}
{{- $rules := dig "rules" list (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" $name) }}
{{- if and $rules (not (contains "endpointslices" (toJson $rules))) }}
{{- if lookup "rbac.authorization.k8s.io/v1" "Role" "kube-system" (printf "%s-dns" $name) }}yes{{ end }}
{{- end }}
{{- end }}
{{- end }}
