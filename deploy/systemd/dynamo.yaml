# This file is complete only with its last line, which is: # end of file
# Settings of one node, for /etc/dynamo.yaml. 'dynamo serve --print-config' lists all settings.
#
# As it is, the file describes a single node that only this machine can reach.
id: n1
listen: 127.0.0.1:7171
data: /var/lib/dynamo

# For a cluster, do this before the first start: give each node an id of its own, set listen to an
# address that the others reach, such as 10.0.0.1:7171, and use the next three lines on all nodes.
# New nodes wait until all that are expected run, and form one cluster. All need the same secret: copy
# the file that the package has created on one machine, or one from 'dynamo secret new'.
#join: [10.0.0.1:7171, 10.0.0.2:7171, 10.0.0.3:7171]
#expect: 3
#secret-file: /etc/dynamo.secret

# For probes and Prometheus, without TLS: /live, /health and /metrics.
#monitor-listen: 10.0.0.1:9090

# Your own certificates, in place of the secret.
#tls-cert: /etc/dynamo/n1.pem
#tls-key: /etc/dynamo/n1-key.pem
#tls-ca: /etc/dynamo/ca.pem
#node-certificates: true

# end of file
