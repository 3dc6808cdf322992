{{- include "dynamo.check" . }}
{{- $clusterSecret := include "dynamo.clusterSecret" . }}
{{- $secrets := dict "cluster" $clusterSecret "tls" .Values.tlsSecret "users" .Values.usersSecret "encryption" .Values.encryptionSecret "credentials" .Values.credentialsSecret }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "dynamo.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ include "dynamo.replicas" . }}
  # Nodes wait for each other, at their first start and after an outage of all of them. So no pod may
  # wait until another one is ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  # With RollingUpdate: the others notice in this time that a node is back.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "dynamo.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "dynamo.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      # Variables about a Service "dynamo", such as DYNAMO_PORT, would look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "dynamo.podSettings" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- /* After 'helm upgrade --reuse-values' the value may be missing. */}}
      {{- $placement := .Values.placement | default dict }}
      {{- if $placement.oneNodePerMachine }}
      # An even spread is not enough: it allows three pods on two machines.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "dynamo.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $otherwise := dict "topology.kubernetes.io/zone" $placement.unevenZones "kubernetes.io/hostname" "" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $otherwise | default "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- include "dynamo.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: dynamo
          args:
            - serve
            - --id=$(POD_NAME)
            - --listen=:7171
            - --advertise-addr=$(POD_NAME).{{ include "dynamo.peers" . }}:7171
            - --join={{ include "dynamo.peers" . }}:7171
            - --expect=$(EXPECT)
            - --data=/data
            - --monitor-listen=:9090
            - --sentinel-listen=:26379
            {{- if $clusterSecret }}
            # An older image would ignore the variable, and run open.
            - --secret-file=$(DYNAMO_SECRET_FILE)
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Other nodes try this address first, because DNS caches keep that of the previous pod.
            - name: DYNAMO_ADVERTISE_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: EXPECT
              valueFrom:
                configMapKeyRef:
                  name: {{ .Release.Name }}
                  key: expect
            # For commands that run in the pod.
            - name: DYNAMO_ADDR
              value: $(POD_NAME).{{ include "dynamo.peers" . }}:7171
            {{- with .Values.zoneLabel }}
            - name: DYNAMO_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ . }}']
            {{- end }}
            {{- include "dynamo.clientVariables" . | nindent 12 }}
            {{- if .Values.usersSecret }}
            - name: DYNAMO_USERS
              value: /users/users.txt
            {{- if not (hasKey (.Values.settings | default dict) "node-certificates") }}
            - name: DYNAMO_NODE_CERTIFICATES
              value: "true"
            {{- end }}
            {{- end }}
            {{- if .Values.encryptionSecret }}
            - name: DYNAMO_ENCRYPTION_KEY_FILE
              value: /encryption/disk.key
            {{- end }}
            {{- $settings := .Values.settings | default dict }}
            {{- if $clusterSecret }}
            {{- $settings = set (deepCopy $settings) "allowed-hosts" (include "dynamo.hosts" .) }}
            {{- end }}
            {{- range $name, $value := $settings }}
            - name: DYNAMO_{{ $name | upper | replace "-" "_" }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
          ports:
            - name: node
              containerPort: 7171
            - name: monitor
              containerPort: 9090
            - name: sentinel
              containerPort: 26379
          # These two do not depend on other nodes.
          startupProbe:
            httpGet:
              path: /live
              port: monitor
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /live
              port: monitor
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # After a restart, the others may still have the pod's old address. It gets requests when one
          # of them has reached it. With filled=true, Kubernetes stops no further pod during a refill.
          readinessProbe:
            httpGet:
              path: {{ include "dynamo.readiness" . }}
              port: monitor
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- include "dynamo.containerSettings" . | nindent 10 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- include "dynamo.secretMounts" $secrets | nindent 12 }}
      volumes:
        {{- include "dynamo.secretVolumes" $secrets | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- /*
        'helm template' cannot run the checks of an upgrade, and could change a running cluster to or from a generated secret.
        Kubernetes refuses a change of this template, so that such an upgrade fails before it stops a pod.
        */}}
        {{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
        {{- $annotations := include "dynamo.generatesSecret" . | empty | ternary dict (dict "dynamo/secret" "generated") }}
        {{- if $present }}
        {{- $annotations = dig "metadata" "annotations" dict (first (dig "spec" "volumeClaimTemplates" (list dict) $present)) }}
        {{- end }}
        {{- with $annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
