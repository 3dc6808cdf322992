{{- $secrets := dict "cluster" (include "dynamo.clusterSecret" .) "tls" .Values.tlsSecret "credentials" .Values.credentialsSecret }}
{{- $key := "helm-test/$(POD_UID)" }}
# 'helm test' runs this pod. It writes and reads an ordinary key and a guarded key through the Service for clients.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  # It lacks the labels of the nodes, so that no Service leads to it.
  labels:
    app.kubernetes.io/name: dynamo-test
    app.kubernetes.io/instance: {{ .Release.Name }}-test
  annotations:
    helm.sh/hook: test
    # The pod stays until the next test, because Helm 3 reads it for 'helm test --logs' after it has succeeded.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  # A failed step is repeated, because the nodes may still be starting.
  restartPolicy: OnFailure
  activeDeadlineSeconds: 240
  enableServiceLinks: false
  automountServiceAccountToken: false
  {{- include "dynamo.podSettings" . | nindent 2 }}
  # The image has no shell, so each step has its own container.
  {{- range $i, $step := list (list "put" $key "ok" "--ttl=10m") (list "get" $key) (list "put" $key "ok" "--ttl=10m" "--guarded") (list "get" $key "--guarded") }}
  {{- if eq $i 0 }}
  initContainers:
  {{- else if eq $i 3 }}
  containers:
  {{- end }}
    - name: {{ first $step }}{{ if has "--guarded" $step }}-guarded{{ end }}
      args: {{ toJson $step }}
      env:
        - name: POD_UID
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: DYNAMO_ADDR
          value: {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc:7171
        {{- include "dynamo.clientVariables" $ | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 64Mi}
      {{- include "dynamo.containerSettings" $ | nindent 6 }}
      volumeMounts:
        {{- include "dynamo.secretMounts" $secrets | nindent 8 }}
  {{- end }}
  volumes:
    {{- include "dynamo.secretVolumes" $secrets | nindent 4 }}
