{{/*
Closes the mesh, unless the values choose something else. It turns on shared TLS, points each token that the values leave
out at the Secret that the hook creates, and records what it has done in .Values.security.
*/}}
{{- define "canary-bot.secure" -}}
{{- $mesh := .Values.mesh }}
{{- $names := keys $mesh }}
{{- range .Values.addEnv }}{{ $names = append $names (toString .name) }}{{ end }}
{{- $given := printf " %s " (join " " $names) }}
{{- /* A configuration file may have any setting, so the chart adds none. */}}
{{- $hasFile := has "MESH_CONFIG" $names }}
{{- $hasMeshToken := or .Values.meshToken.existingSecret.name (regexMatch " MESH_MESH_TOKEN(_FILE)? " $given) }}
{{- $hasOwnTls := or $hasFile (include "canary-bot.tlsSecret" .) (regexMatch " MESH_(TLS|(CA|SERVER)_CERT(_PATH)?) " $given) }}
{{- $openMesh := get $mesh "MESH_OPEN_MESH" }}
{{- range .Values.addEnv }}{{ if eq (toString .name) "MESH_OPEN_MESH" }}{{ $openMesh = toString .value }}{{ end }}{{ end }}
{{- $isOpen := has (lower $openMesh) (list "true" "t" "1" "on" "yes") }}
{{- $isForOldBots := eq (lower (get $mesh "MESH_MESH_PROTOCOL")) "v1" }}
{{- $security := dict "hasOwnMeshToken" $hasMeshToken }}
{{- $_ := set .Values "security" $security }}

{{- if .Values.tls.shared }}
{{- if ne (default "shared" (get $mesh "MESH_TLS")) "shared" }}
{{- fail (printf "tls.shared is set, but mesh.MESH_TLS is %s: remove one of them" (get $mesh "MESH_TLS")) }}
{{- end }}
{{- $_ := set $mesh "MESH_TLS" "shared" }}
{{- else if not (or $hasOwnTls (and (or $isOpen $isForOldBots) (not $hasMeshToken))) }}
{{- /* The values of a 0.5.0 release have this, and --reuse-values keeps it. */}}
{{- if kindIs "bool" .Values.tls.shared }}
{{- fail (printf "tls.shared is false, but the values don't say what to use instead. %s" (include "canary-bot.plainTextChoices" .)) }}
{{- end }}
{{- if not .Values.rbac.create }}
{{- fail (printf "with rbac.create=false, the chart can't tell whether this release runs in plain text. For a new one, set tls.shared=true. %s" (include "canary-bot.plainTextChoices" .)) }}
{{- end }}
{{- $_ := set $mesh "MESH_TLS" "shared" }}
{{- $_ := set $security "isTlsImplied" true }}
{{- end }}
{{- if and (eq (get $mesh "MESH_API_TLS") "on") (not (include "canary-bot.servesTls" .)) }}
{{- fail "the chart's ServiceMonitor and tests can't verify the bots' own certificates: remove mesh.MESH_API_TLS, and serve HTTPS with an Ingress or tls.existingSecret" }}
{{- end }}

{{- $isShared := eq (get $mesh "MESH_TLS") "shared" }}
{{- $needsCertificates := and (include "canary-bot.servesTls" .) (eq (lower (default "required" (get $mesh "MESH_CLIENT_AUTH"))) "required") }}
{{- $_ := set $security "isClosed" (or $isShared $hasMeshToken $needsCertificates) }}
{{- $isRestricted := not (or $security.isClosed $isOpen) }}
{{- $hasChecks := or (without .Values.checks "host") (ne (default "host" (get $mesh "MESH_CHECK")) "host") }}
{{- $hasMore := or $hasChecks .Values.receivers .Values.operatorToken.existingSecret.name (regexMatch " MESH_(ALERT_URL|WATCHDOG_URL|OPERATOR_TOKEN_FILE) " $given) }}
{{- if and $isRestricted $hasMore (not (include "canary-bot.tlsIsElsewhere" .)) }}
{{- fail "the bots would refuse to start, because they have receivers, checks, a watchdog or an operator token, but anyone could join their mesh: set meshToken.existingSecret.name, or accept the risk with mesh.MESH_OPEN_MESH=true (see \"Close the mesh\" in the changelog)" }}
{{- end }}

{{- $missing := dict }}
{{- if and $isShared (not $hasMeshToken) }}{{ $_ := set $missing "meshToken" "mesh-token" }}{{ end }}
{{- if not (or (include "canary-bot.tokenSecret" .) (regexMatch " MESH_TOKEN(_FILE)? " $given)) }}{{ $_ := set $missing "auth" "api-token" }}{{ end }}
{{- $hasOperatorToken := or .Values.operatorToken.existingSecret.name (has "MESH_OPERATOR_TOKEN_FILE" $names) }}
{{- if and .Values.operatorToken.create .Values.rbac.create (not (or $hasOperatorToken $isRestricted)) }}{{ $_ := set $missing "operatorToken" "operator-token" }}{{ end }}
{{- range $section, $key := ternary dict $missing $hasFile }}
{{- if not $.Values.rbac.create }}
{{- fail (printf "with rbac.create=false, the chart can't create tokens: set %s.existingSecret.name (see \"Upgrade a Helm release\" in the changelog)" $section) }}
{{- end }}
{{- if and (eq $section "auth") $.Values.serviceMonitor.create $.Values.serviceMonitor.token }}
{{- fail "the bots wouldn't accept serviceMonitor.token: remove it, or set auth.existingSecret.name or auth.token to the same token" }}
{{- end }}
{{- $_ := set $security "secret" "canary-bot-tokens" }}
{{- $_ := set (get $.Values $section) "existingSecret" (dict "name" $security.secret "key" $key) }}
{{- end }}
{{- end }}

{{/* What to do with a release that runs in plain text. */}}
{{- define "canary-bot.plainTextChoices" -}}
Choose one of these (see "Upgrade a Helm release" in the changelog):
{{- if .Values.security.hasOwnMeshToken }}
  - Switch without a gap: upgrade three times with tls.shared=true, setting mesh.MESH_PLAIN_TEXT to send, then accept, then refuse.
  - Keep sending the mesh token in plain text: set mesh.MESH_TLS=none.
{{- else }}
  - Keep the mesh open to anyone who can reach it, including old (Go) bots: set mesh.MESH_OPEN_MESH=true.
{{- end }}
  - Switch all pods at once: set tls.shared=true, and for this one upgrade updateStrategy.rollingUpdate.maxUnavailable=100%.
{{- end }}
