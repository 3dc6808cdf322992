{{/* Fails if the pods would not start, or would not be safe. It prints nothing. */}}
{{- define "dynamo.check" -}}
{{- /* Kubernetes adds 11 characters to the name in a label of each pod, and a label has at most 63. */}}
{{- if gt (len .Release.Name) 52 }}
{{- fail (printf "the release name has %d characters; Kubernetes creates pods only if it has at most 52" (len .Release.Name)) }}
{{- end }}
{{- include "dynamo.checkSettings" . }}
{{- include "dynamo.checkUsers" . }}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if $present }}
{{- include "dynamo.checkUpgrade" (dict "Values" .Values "present" $present) }}
{{- else if not .Values.ignoreExtraClaims }}
{{- include "dynamo.checkClaims" . }}
{{- end }}
{{- end }}

{{- define "dynamo.checkSettings" -}}
{{- $fixed := list "id" "listen" "advertise-addr" "advertise-ip" "join" "expect" "data" "monitor-listen" "sentinel-listen" "zone" "tls-cert" "tls-key" "tls-ca" "config" "print-config" }}
{{- if .Values.usersSecret }}{{ $fixed = append $fixed "users" }}{{ end }}
{{- if .Values.encryptionSecret }}{{ $fixed = append $fixed "encryption-key-file" }}{{ end }}
{{- $known := regexSplit "\\s+" (.Files.Get "settings.txt") -1 }}
{{- range $name, $_ := .Values.settings }}
{{- if has $name $fixed }}
{{- fail (printf "settings.%s is set by the chart; remove it from settings" $name) }}
{{- else if not (has $name $known) }}
{{- fail (printf "settings.%s is not a setting of 'dynamo serve'; docs/settings.md lists them" $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "dynamo.checkUsers" -}}
{{- if .Values.usersSecret }}
{{- if or (not .Values.tlsSecret) (include "dynamo.tlsIsOptional" .) }}
{{- fail "usersSecret needs tlsSecret, and cannot be used with settings.tls-optional; complete the move to TLS first" }}
{{- end }}
{{- if not .Values.credentialsSecret }}
{{- fail "usersSecret needs credentialsSecret, because commands in the pods, such as 'dynamo status', need a user too" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "dynamo.tlsIsOptional" -}}
{{- if eq (index (.Values.settings | default dict) "tls-optional" | toString) "true" }}true{{ end }}
{{- end }}

{{/* The pods restart one at a time, so each must be able to talk to those with the present values. */}}
{{- define "dynamo.checkUpgrade" -}}
{{- $before := dict }}
{{- range (first (dig "spec" "template" "spec" "containers" (list dict) .present)).env }}
{{- $_ := set $before .name (.value | default "") }}
{{- end }}
{{- $hadTLS := hasKey $before "DYNAMO_TLS_CERT" }}
{{- if and .Values.tlsSecret (not $hadTLS) (not (include "dynamo.tlsIsOptional" .)) }}
{{- fail "the running nodes have no TLS, and a node with TLS could not reach them; also set settings.tls-optional=true, and see 'Security' in docs/kubernetes.md" }}
{{- end }}
{{- if and (not .Values.tlsSecret) $hadTLS (ne (get $before "DYNAMO_TLS_OPTIONAL") "true") }}
{{- fail "the running nodes require TLS, and a node without TLS could not reach them; keep tlsSecret, or first restart them with settings.tls-optional=true" }}
{{- end }}
{{- end }}

{{/* The claims of further pods belong to members that would stay dead, or to another cluster. */}}
{{- define "dynamo.checkClaims" -}}
{{- $prefix := printf "data-%s-" .Release.Name }}
{{- $extra := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- $number := trimPrefix $prefix .metadata.name }}
{{- if and (hasPrefix $prefix .metadata.name) (regexMatch "^[0-9]+$" $number) (ge (atoi $number) (int $.Values.nodes)) }}
{{- $extra = append $extra .metadata.name }}
{{- end }}
{{- end }}
{{- if $extra }}
{{- fail (printf "nodes is %d, but further pods have left claims: %s. To start their cluster again, set nodes to its size. Delete these claims only if their nodes have left, or you no longer need the data. To install anyway, set ignoreExtraClaims=true" (int .Values.nodes) (join ", " $extra)) }}
{{- end }}
{{- end }}
