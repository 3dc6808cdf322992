#!/bin/sh
# Runs after a removal or an upgrade. The data, its user and the secret always stay, even after a purge.
set -e

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
