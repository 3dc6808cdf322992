{{/* Labels by which Services and others find the pods. */}}
{{- define "dynamo.selector" -}}
app.kubernetes.io/name: dynamo
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "dynamo.labels" -}}
{{ include "dynamo.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* DNS name that leads to all pods, also to those that are not ready. Each pod has a name below it. */}}
{{- define "dynamo.peers" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/*
Number of pods: the present one, or that of the values at the installation. Helm would otherwise undo
what 'kubectl scale' has done.
*/}}
{{- define "dynamo.replicas" -}}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- if $present }}{{ $present.spec.replicas }}{{ else }}{{ .Values.nodes }}{{ end }}
{{- end }}

{{/*
Path of the readiness probe. Rolling updates and evictions wait only for readiness, which also decides whether the Service
for clients leads to a pod. So the probe waits for a refill only if Kubernetes restarts pods without --may-stop: in a rolling
update, or in an eviction that empties a node with the engine memory.
*/}}
{{- define "dynamo.readiness" -}}
/health
{{- if gt (int (include "dynamo.replicas" .)) 1 }}?peers=1
{{- if or (eq .Values.updateStrategy "RollingUpdate") (eq (toString (.Values.settings | default dict).engine) "memory") }}&filled=true{{ end }}
{{- end }}
{{- end }}
