{{/*
Every template begins with this. It gives .Values what a file leaves out or leaves empty, and makes text of what YAML took
for numbers and booleans, as it was typed.
*/}}
{{- define "canary-bot.values" -}}
{{- /* Those of a sub-chart are a part of its parent's, whose templates read them, too. */}}
{{- $_ := set . "Values" (deepCopy .Values) }}
{{- include "canary-bot.fill" (dict "values" .Values "defaults" (.Files.Get "files/defaults.json" | fromJson) "path" "") }}
{{- $mesh := dict }}
{{- range $name, $value := .Values.mesh }}
{{- $text := include "canary-bot.setting" (dict "name" $name "value" $value) }}
{{- if ne $text "" }}{{ $_ := set $mesh $name $text }}{{ end }}
{{- if and (kindIs "float64" $value) (has $name (list "MESH_NAME" "MESH_MESH_NAME")) }}
{{- $_ := set $.Values "unquotedName" (printf "mesh.%s is %s" $name $text) }}
{{- end }}
{{- end }}
{{- $_ := set .Values "mesh" $mesh }}
{{- if not (hasKey .Values "security") }}{{ include "canary-bot.secure" . }}{{ end }}
{{- end }}

{{/*
Sections without a value have their defaults. Helm takes a section whose lines are all comments for one to delete. A switch
without a value is off.
*/}}
{{- define "canary-bot.fill" -}}
{{- range $key, $default := .defaults }}
{{- $path := printf "%s%s" $.path $key }}
{{- $value := get $.values $key }}
{{- if or (not (hasKey $.values $key)) (kindIs "invalid" $value) }}
{{- $_ := set $.values $key (ternary false $default (kindIs "bool" $default)) }}
{{- else if kindIs "map" $default }}
{{- include "canary-bot.fill" (dict "values" $value "defaults" $default "path" (printf "%s." $path)) }}
{{- else if kindIs "string" $default }}
{{- $_ := set $.values $key (include "canary-bot.text" (dict "name" $path "value" $value)) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A setting of the bot as its variable holds it; nothing if it is not set. */}}
{{- define "canary-bot.setting" -}}
{{- $path := printf "mesh.%s" .name }}
{{- if kindIs "invalid" .value }}
{{- else if and (has (toString .value) (list "true" "false")) (has .name (list "MESH_UI" "MESH_API_TLS" "MESH_ROUTES" "MESH_PULSE" "MESH_METRICS_LEVEL" "MESH_METRICS_LEGACY" "MESH_CLIENT_AUTH")) }}
{{- ternary "on" "off" (eq (toString .value) "true") }}
{{- else if and (kindIs "bool" .value) (regexMatch "^MESH_(DEBUG|DRY_RUN|REMOVE_UNLISTED|OPEN_MESH|CLEANUP)" .name) }}
{{- .value }}
{{- else if and (kindIs "float64" .value) (regexMatch "(_MAX|_FANOUT)$" .name) }}
{{- toJson .value }}
{{- else }}
{{- $text := include "canary-bot.text" (dict "name" $path "value" .value) }}
{{- if and $text (has .name (list "MESH_API_PORT" "MESH_LISTEN_PORT")) }}
{{- if not (regexMatch "^[0-9]{1,9}$" $text) }}{{ fail (printf "%s is %q: use a port from 1 to 65535" $path $text) }}{{ end }}
{{- $port := atoi $text }}
{{- if or (lt $port 1) (gt $port 65535) }}{{ fail (printf "%s is %d: use a port from 1 to 65535" $path $port) }}{{ end }}
{{- $text = toString $port }}
{{- end }}
{{- /* The templates compare it, and the bot takes it in any case. */}}
{{- if has .name (list "MESH_TLS" "MESH_PLAIN_TEXT") }}{{ $text = lower $text }}{{ end }}
{{- $text }}
{{- end }}
{{- end }}

{{/*
What was typed as a text. Helm holds the numbers of files as float64, which is exact for whole ones up to 2^53. It holds
those of --set as they are. 83 may have been 0123, which NOTES.txt says of names: a tag or a token with such a zero fails at
once, while a bot or a mesh with another name runs.
*/}}
{{- define "canary-bot.text" -}}
{{- if kindIs "string" .value }}
{{- trim .value }}
{{- else if kindIs "bool" .value }}
{{- fail (printf "%s must be a string, but YAML read it as the boolean %t (this also happens with yes, no, on and off): put it in quotes" .name .value) }}
{{- else if not (kindIs "float64" .value) }}
{{- .value }}
{{- else if or (ne (floor .value) .value) (ge .value 9007199254740992.0) (le .value -9007199254740992.0) }}
{{- fail (printf "%s must be a string, but YAML read it as a number, which can change it (0123 becomes 83, 1.10 becomes 1.1, and long numbers lose their last digits): put it in quotes" .name) }}
{{- else }}
{{- toJson .value }}
{{- end }}
{{- end }}
