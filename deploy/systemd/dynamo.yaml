# This file is complete only with its last line, which is: # end of file
# Settings of one node, for /etc/dynamo.yaml. Only id and the addresses of this machine
# differ between nodes. 'dynamo serve --print-config' lists all settings.
id: n1
listen: 10.0.0.1:7171
data: /var/lib/dynamo

# The same on all nodes. New nodes wait until all that are expected run, and form one cluster.
join: [10.0.0.1:7171, 10.0.0.2:7171, 10.0.0.3:7171]
expect: 3

# For probes and Prometheus, without TLS: /live, /health and /metrics.
monitor-listen: 10.0.0.1:9090

# Without TLS, use the cluster only in a network that you trust.
#tls-cert: /etc/dynamo/n1.pem
#tls-key: /etc/dynamo/n1-key.pem
#tls-ca: /etc/dynamo/ca.pem
#node-certificates: true

# end of file
