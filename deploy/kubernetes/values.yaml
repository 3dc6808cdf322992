# docs/kubernetes.md explains the installation, and how to scale and restart the cluster.

# Image with the program as its entrypoint (required), such as registry.example/dynamo:1.
# deploy/docker/Dockerfile builds one.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Nodes at the installation, at least 2. They wait for each other and form one cluster. Upgrades keep
# the number that 'kubectl scale' has set since. 'helm rollback' does not; see docs/kubernetes.md.
nodes: 3

# An installation fails if it finds the claims of more pods than 'nodes', because their members would
# stay dead. Set this to true if that is intended, or if you may not list the claims.
ignoreExtraClaims: false

# Further settings of 'dynamo serve', with the names of its flags, such as engine or sync. Quote the name "n" and
# texts such as "off" or "010", which Helm would read as booleans and numbers.
settings:
  # Services must notice in this time that a pod stops.
  stop-delay: 5s
  # Admits applications without TLS. They still need the password.
  # plain-clients: true
  # Leaves the cluster open to all who reach it, and creates no secret.
  # insecure: true

# Label of the pods with the zone of their machine. Replicas are in different zones if possible.
# Kubernetes sets this label from version 1.35 on. Without the label, nodes have no zone.
zoneLabel: topology.kubernetes.io/zone

placement:
  # No two nodes on one machine, which could otherwise hold two copies of a key. Pods without a machine
  # of their own stay Pending. Set it to false to try the chart on fewer machines.
  oneNodePerMachine: true
  # What Kubernetes does if it cannot spread the pods evenly over the zones: ScheduleAnyway or
  # DoNotSchedule. With DoNotSchedule, all machines need the label topology.kubernetes.io/zone.
  unevenZones: ScheduleAnyway

# Secret with the key 'secret', the file that 'dynamo secret new' writes. The nodes derive their certificates
# and the password from it. Empty: the installation generates one, RELEASE-secret, unless tlsSecret or
# settings.insecure is set. 'helm template' and Argo CD need your own, and so does a rotation.
clusterSecret: ""

# Secret with tls.crt, tls.key and ca.crt, in place of a cluster secret. All nodes and clients then need a
# certificate of this authority. The nodes' certificate must be for the names that docs/kubernetes.md lists.
tlsSecret: ""

# Secret with users.txt, the file that 'dynamo user' writes. It needs credentialsSecret, and
# turns on node-certificates. Empty: only the user default of the cluster secret.
usersSecret: ""

# Secret with the key 'credentials': NAME:SECRET of a user with all rights. Commands in the pods and
# 'helm test' act as this user.
credentialsSecret: ""

# Secret with disk.key, the key file for encrypted disks. Empty: no encryption.
encryptionSecret: ""

# Numeric user and group of the nodes. The group also owns the volumes. Set both to auto on OpenShift,
# which assigns its own IDs and rejects others.
user: 65532
group: 65532

# The caches take a quarter of the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# Disk of each node. An empty class is the default one of the Kubernetes cluster.
storage:
  size: 20Gi
  className: ""

# OnDelete: you restart one pod after the other, each when 'dynamo status --may-stop' allows it.
# RollingUpdate: Kubernetes does it, from the highest number down. It waits until a restarted pod is ready,
# but not for pods with lower numbers. So 'helm upgrade' fails unless all pods are ready.
updateStrategy: OnDelete

# Time for a node to stop. It needs stop-delay, 15 s for its clients, and the time to close its
# storage.
terminationGracePeriodSeconds: 120

# Evict only one pod at a time when machines are drained.
disruptionBudget: true

# Object for the Prometheus operator, which then scrapes each node.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
