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
Path of the readiness probe. Evictions and rolling updates wait only for readiness, and the next pod may lose its disk too. So a pod
is not ready while it refills its disk.
*/}}
{{- define "dynamo.readiness" -}}
/health{{ if gt (int (include "dynamo.replicas" .)) 1 }}?peers=1&filled=true{{ end }}
{{- end }}

{{/* "true" if a setting is on, otherwise nothing. It takes a list of the root and the setting's name. */}}
{{- define "dynamo.isOn" -}}
{{- if has (get ((first .).Values.settings | default dict) (last .) | toString | lower) (list "true" "t" "1") }}true{{ end }}
{{- end }}

{{/* "true" if the values choose no other way to secure the cluster, and do not leave it open. */}}
{{- define "dynamo.generatesSecret" -}}
{{- if not (or .Values.clusterSecret .Values.tlsSecret (include "dynamo.isOn" (list . "insecure"))) }}true{{ end }}
{{- end }}

{{/* Name of the Secret with the cluster secret, or nothing. */}}
{{- define "dynamo.clusterSecret" -}}
{{- if include "dynamo.generatesSecret" . }}{{ .Release.Name }}-secret{{ else }}{{ .Values.clusterSecret | default "" }}{{ end }}
{{- end }}

{{/* Names of the Services, followed by those of settings.allowed-hosts. A node with a secret issues its certificate for them. */}}
{{- define "dynamo.hosts" -}}
{{- $hosts := list }}
{{- range $service := list .Release.Name (printf "%s-nodes" .Release.Name) (printf "*.%s-nodes" .Release.Name) }}
{{- $inNamespace := printf "%s.%s" $service $.Release.Namespace }}
{{- $hosts = concat $hosts (list $service $inNamespace (printf "%s.svc" $inNamespace) (printf "%s.svc.cluster.local" $inNamespace)) }}
{{- end }}
{{- append $hosts (get (.Values.settings | default dict) "allowed-hosts") | compact | join "," }}
{{- end }}

{{/* Fields that the pods of the nodes share with that of 'helm test'. */}}
{{- define "dynamo.podSettings" -}}
securityContext:
  runAsNonRoot: true
  {{- range $field, $id := dict "runAsUser" .Values.user "runAsGroup" .Values.group "fsGroup" .Values.group }}
  {{- if ne (toString $id) "auto" }}
  {{- /* After 'helm upgrade --reuse-values' the value may be missing. */}}
  {{ $field }}: {{ kindIs "invalid" $id | ternary 65532 $id | int64 }}
  {{- end }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The same for their containers. */}}
{{- define "dynamo.containerSettings" -}}
image: {{ required "image is empty; build one with deploy/docker/Dockerfile, push it to your registry, and set image to its name" .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* Variables with which commands connect to the nodes. A node takes its certificate from them too. */}}
{{- define "dynamo.clientVariables" -}}
{{- if include "dynamo.clusterSecret" . }}
- name: DYNAMO_SECRET_FILE
  value: /cluster/secret
{{- end }}
{{- if .Values.tlsSecret }}
- name: DYNAMO_TLS_CERT
  value: /tls/tls.crt
- name: DYNAMO_TLS_KEY
  value: /tls/tls.key
- name: DYNAMO_TLS_CA
  value: /tls/ca.crt
{{- end }}
{{- if .Values.credentialsSecret }}
- name: DYNAMO_CREDENTIALS_FILE
  value: /credentials/credentials
{{- end }}
{{- end }}

{{/* Volumes and mounts for a map from folders to the names of secrets, which may be empty. */}}
{{- define "dynamo.secretVolumes" -}}
{{- range $folder, $secret := . }}
{{- if $secret }}
- name: {{ $folder }}
  secret:
    secretName: {{ $secret | quote }}
    defaultMode: 0440
{{- end }}
{{- end }}
{{- end }}

{{- define "dynamo.secretMounts" -}}
{{- range $folder, $secret := . }}
{{- if $secret }}
- name: {{ $folder }}
  mountPath: /{{ $folder }}
  readOnly: true
{{- end }}
{{- end }}
{{- end }}
