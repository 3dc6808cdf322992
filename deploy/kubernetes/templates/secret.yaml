{{- /* Only an installation creates the secret. A second one, after 'helm uninstall', finds it beside the claims. */}}
{{- $name := include "dynamo.clusterSecret" . }}
{{- if and (include "dynamo.generatesSecret" .) .Release.IsInstall (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- include "dynamo.checkCanKeepSecret" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "dynamo.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
# A restarted node with another secret could not reach the others.
immutable: true
data:
  secret: {{ printf "%s\n" (randBytes 32) | b64enc }}
{{- end }}
