# Names for the nodes, with which they find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels:
    {{- include "dynamo.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "dynamo.selector" . | nindent 4 }}
  ports:
    - name: node
      port: 7171
      targetPort: node
    - name: monitor
      port: 9090
      targetPort: monitor
    - name: sentinel
      port: 26379
      targetPort: sentinel
---
# Address for clients. It leads to nodes that serve.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "dynamo.labels" . | nindent 4 }}
    app.kubernetes.io/component: clients
spec:
  selector:
    {{- include "dynamo.selector" . | nindent 4 }}
  ports:
    - name: node
      port: 7171
      targetPort: node
    - name: sentinel
      port: 26379
      targetPort: sentinel
