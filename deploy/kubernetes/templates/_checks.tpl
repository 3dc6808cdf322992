{{/* Fails if the pods would not start, or would not be safe. It prints nothing. */}}
{{- define "dynamo.check" -}}
{{- /* Kubernetes adds 11 characters to the name in a label of each pod, and a label has at most 63. */}}
{{- if gt (len .Release.Name) 52 }}
{{- fail (printf "the release name has %d characters; Kubernetes creates pods only if it has at most 52" (len .Release.Name)) }}
{{- end }}
{{- include "dynamo.checkSettings" . }}
{{- include "dynamo.checkSecurity" . }}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if $present }}
{{- include "dynamo.checkUpgrade" (list . $present) }}
{{- include "dynamo.checkRollingUpdate" (list . $present) }}
{{- else if not .Values.ignoreExtraClaims }}
{{- include "dynamo.checkClaims" . }}
{{- end }}
{{- /* Only a Helm that can look at the cluster finds the ConfigMap of an earlier revision. */}}
{{- if and .Release.IsUpgrade (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name) }}
{{- include "dynamo.checkSecretExists" . }}
{{- end }}
{{- end }}

{{- define "dynamo.checkSettings" -}}
{{- $fixed := list "id" "listen" "advertise-addr" "advertise-ip" "join" "expect" "data" "monitor-listen" "sentinel-listen" "zone" "secret-file" "tls-cert" "tls-key" "tls-ca" "config" "print-config" }}
{{- if .Values.usersSecret }}{{ $fixed = append $fixed "users" }}{{ end }}
{{- if .Values.encryptionSecret }}{{ $fixed = append $fixed "encryption-key-file" }}{{ end }}
{{- $types := dict }}
{{- range regexFindAll "\\S+ \\S+" (.Files.Get "settings.txt") -1 }}
{{- $_ := set $types (first (splitList " " .)) (last (splitList " " .)) }}
{{- end }}
{{- range $name, $value := .Values.settings }}
{{- $type := get $types $name }}
{{- if has $name (list "true" "false") }}
{{- fail (printf "settings has the name %s, because YAML reads a name such as n as a boolean; quote it, as in \"n\": 5" $name) }}
{{- else if has $name $fixed }}
{{- fail (printf "settings.%s is set by the chart; remove it from settings" $name) }}
{{- else if not $type }}
{{- fail (printf "settings.%s is not a setting of 'dynamo serve'; docs/settings.md lists them" $name) }}
{{- else if and (kindIs "bool" $value) (ne $type "bool") }}
{{- fail (printf "settings.%s is the boolean %v, as which YAML reads words such as off and no; quote the value, or use --set-string" $name $value) }}
{{- else if and (hasPrefix "string" $type) (not (kindIs "string" $value)) }}
{{- fail (printf "settings.%s is the number %v, but must be a text, and YAML reads 010 as 8; quote the value, or use --set-string" $name $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "dynamo.checkSecurity" -}}
{{- $tlsOptional := include "dynamo.isOn" (list . "tls-optional") }}
{{- if and .Values.clusterSecret .Values.tlsSecret }}
{{- fail "both clusterSecret and tlsSecret are set; use only one of them, because nodes with a cluster secret issue their own certificates" }}
{{- end }}
{{- if and $tlsOptional (not (and .Values.tlsSecret (include "dynamo.isOn" (list . "insecure")))) }}
{{- fail "settings.tls-optional needs tlsSecret and settings.insecure=true, because it leaves the cluster open" }}
{{- end }}
{{- if .Values.usersSecret }}
{{- if or $tlsOptional (not (or .Values.tlsSecret (include "dynamo.clusterSecret" .))) }}
{{- fail "usersSecret needs a cluster secret or tlsSecret, and cannot be used with settings.tls-optional; complete the move to TLS first" }}
{{- end }}
{{- if not .Values.credentialsSecret }}
{{- fail "usersSecret needs credentialsSecret, because commands in the pods, such as 'dynamo status', need a user too" }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The pods restart one at a time, so each must be able to talk to those with the present values. It takes a list of the root and the
present StatefulSet.
*/}}
{{- define "dynamo.checkUpgrade" -}}
{{- $root := first . }}
{{- $present := last . }}
{{- $pod := dig "spec" "template" "spec" dict $present }}
{{- $before := dict "Values" (dict "settings" dict) }}
{{- range (first ($pod.containers | default (list dict))).env }}
{{- $_ := set $before.Values.settings (.name | trimPrefix "DYNAMO_" | lower | replace "_" "-") (.value | default "") }}
{{- end }}
{{- $oldSecret := "" }}
{{- range $pod.volumes }}
{{- if eq .name "cluster" }}{{ $oldSecret = .secret.secretName }}{{ end }}
{{- end }}
{{- $newSecret := include "dynamo.clusterSecret" $root }}
{{- $hadCertificates := hasKey $before.Values.settings "tls-cert" }}
{{- $hasCertificates := $root.Values.tlsSecret }}
{{- $tookPlain := or (not (or $oldSecret $hadCertificates)) (include "dynamo.isOn" (list $before ($hadCertificates | ternary "tls-optional" "insecure"))) }}
{{- $takesPlain := or (not (or $newSecret $hasCertificates)) (include "dynamo.isOn" (list $root ($hasCertificates | empty | ternary "insecure" "tls-optional"))) }}

{{- if or (and $oldSecret $hasCertificates) (and $hadCertificates $root.Values.clusterSecret) }}
{{- fail "nodes with a cluster secret and nodes with tlsSecret cannot reach each other; first restart the nodes without either, and see 'Security' in docs/kubernetes.md" }}
{{- else if and $hadCertificates (not $hasCertificates) (not $tookPlain) }}
{{- fail "the running nodes require TLS, and a node without TLS could not reach them; keep tlsSecret, or first restart them with settings.tls-optional=true,settings.insecure=true" }}
{{- else if and $oldSecret (not $newSecret) (not $tookPlain) }}
{{- fail (printf "the running nodes require their secret, and a node without it could not reach them; first restart them with clusterSecret=%s,settings.insecure=true" $oldSecret) }}
{{- else if and $newSecret (not $oldSecret) (not $takesPlain) }}
{{- fail (include "dynamo.howToClose" $root) }}
{{- else if and $hasCertificates (not $hadCertificates) (not $takesPlain) }}
{{- fail "the running nodes have no TLS, and a node with TLS could not reach them; also set settings.tls-optional=true,settings.insecure=true, and see 'Security' in docs/kubernetes.md" }}
{{- else if and $oldSecret $newSecret (ne $oldSecret $newSecret) }}
{{- include "dynamo.checkSameSecret" (list $root $oldSecret $newSecret) }}
{{- end }}

{{- $status := $present.status | default dict }}
{{- if and $tookPlain (not $takesPlain) (lt (int $status.updatedReplicas) (int $status.replicas)) }}
{{- fail "some pods still run with earlier values, perhaps without TLS, and a node that requires TLS could not reach them; restart them first" }}
{{- end }}
{{- end }}

{{- define "dynamo.howToClose" -}}
the running nodes have no secret, and an upgrade creates none.
To leave the cluster open, add --set settings.insecure=true. To secure it without downtime:
  1. dynamo secret new > secret && kubectl create secret generic --namespace {{ .Release.Namespace }} {{ .Release.Name }}-cluster --from-file secret
  2. Upgrade with --set clusterSecret={{ .Release.Name }}-cluster,settings.insecure=true, and restart the nodes.
  3. Give the clients the password and the CA, as the notes of that upgrade show.
  4. Upgrade with --set settings.insecure=false, and restart the nodes.
{{- end }}

{{/* A node issues its certificate with the first secret of its file, and accepts all. It takes a list of the root and two names. */}}
{{- define "dynamo.checkSameSecret" -}}
{{- $files := list }}
{{- range $name := rest . }}
{{- $text := lookup "v1" "Secret" (first $).Release.Namespace $name | dig "data" "secret" "" | b64dec }}
{{- $files = append $files (regexFindAll "(?m)^[^#\\s]+" $text -1) }}
{{- end }}
{{- $old := first $files }}
{{- $new := last $files }}
{{- if and $old $new (not (and (has (first $old) $new) (has (first $new) $old))) }}
{{- fail (printf "the running nodes use the secret in %s, and a node with that in %s could not reach them; see 'Rotate the secret' in docs/kubernetes.md" (index . 1) (last .)) }}
{{- end }}
{{- end }}

{{/*
A tool that cannot look at the cluster would generate another secret each time, and Kubernetes would refuse all but the first one.
Only such a tool gets no list of Secrets. Helm keeps its releases in Secrets, so its user may list them.
*/}}
{{- define "dynamo.checkCanKeepSecret" -}}
{{- if not (hasKey (lookup "v1" "Secret" .Release.Namespace "") "items") }}
{{- fail (include "dynamo.howToCreateSecret" .) }}
{{- end }}
{{- end }}

{{- define "dynamo.howToCreateSecret" -}}
the chart cannot generate the cluster secret here: Argo CD and 'helm template' cannot look at the cluster, so each sync would bring another one.
Create the secret yourself, and set clusterSecret={{ .Release.Name }}-cluster:
  dynamo secret new > secret && kubectl create secret generic --namespace {{ .Release.Namespace }} {{ .Release.Name }}-cluster --from-file secret
If the nodes already run with {{ .Release.Name }}-secret, copy that secret instead; see 'Security' in docs/kubernetes.md.
To try 'helm install' without a change, use --dry-run=server.
{{- end }}

{{/* A pod without its Secret would not start again. */}}
{{- define "dynamo.checkSecretExists" -}}
{{- $name := include "dynamo.clusterSecret" . }}
{{- if and $name (not (lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" "")) }}
{{- fail (printf "there is no Secret %s with the key 'secret', and an upgrade creates none; create it with the secret of the running nodes, or set settings.insecure=true if they have none" $name) }}
{{- end }}
{{- end }}

{{/* Kubernetes would stop the pod with the highest number, although one with a lower number is down or refills its disk. */}}
{{- define "dynamo.checkRollingUpdate" -}}
{{- $status := (last .).status | default dict }}
{{- if and (eq (first .).Values.updateStrategy "RollingUpdate") (lt (int $status.readyReplicas) (int $status.replicas)) }}
{{- fail (printf "only %d of %d pods are ready, and a rolling update would stop another one; wait for them, or set updateStrategy=OnDelete and restart the nodes yourself" (int $status.readyReplicas) (int $status.replicas)) }}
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
