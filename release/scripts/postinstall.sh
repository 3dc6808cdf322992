#!/bin/sh
# Runs after an installation or an upgrade. It neither starts nor restarts the node: a new node needs its
# settings first, and the nodes of a cluster must restart one at a time.
set -e

getent group dynamo >/dev/null || groupadd --system dynamo
getent passwd dynamo >/dev/null ||
	useradd --system --gid dynamo --home-dir /var/lib/dynamo --no-create-home \
		--shell /usr/sbin/nologin --comment "Dynamo database" dynamo
[ -d /var/lib/dynamo ] || install -d -o dynamo -g dynamo -m 0750 /var/lib/dynamo

# Only a first installation creates the secret. For it dpkg passes "configure" without an earlier version, and rpm passes 1.
secret=/etc/dynamo.secret
case "$1:${2:-}" in
configure: | 1:)
	if [ ! -e "$secret" ]; then
		(umask 077 && /usr/bin/dynamo secret new >"$secret.new")
		chgrp dynamo "$secret.new"
		chmod 0640 "$secret.new"
		mv "$secret.new" "$secret"
		echo "Created $secret. For a cluster, copy the file of one machine to all others."
	fi
	;;
esac

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	if systemctl is-active --quiet dynamo; then
		echo "The node still runs the old program. Restart it when the cluster allows it:"
		echo "  dynamo status --may-stop ID --wait && systemctl restart dynamo"
		echo "A single node has no other to stand in for it. When its clients can wait, run only:"
		echo "  systemctl restart dynamo"
		exit 0
	fi
fi
echo "The node is not running. Check /etc/dynamo.yaml, and then start it:"
echo "  systemctl enable --now dynamo"
