{{- /* Only an installation creates the secret. A second one, after 'helm uninstall', finds it beside the claims. */}}
{{- $name := include "dynamo.clusterSecret" . }}
{{- if and (include "dynamo.generatesSecret" .) .Release.IsInstall (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "dynamo.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
# 'helm template' cannot look for the secret, and prints another one each time. Kubernetes must refuse that.
immutable: true
data:
  secret: {{ printf "%s\n" (randBytes 32) | b64enc }}
{{- end }}
