#!/bin/sh
# Refuses an upgrade after which the node would not start, while the old program is still in place. Releases
# up to 0.9 accept an empty settings file, and let a node listen on a network without a secret. For an upgrade
# dpkg passes "upgrade", and rpm passes 2 or more.
set -e

case "$1" in
upgrade | [2-9]) ;;
*) exit 0 ;;
esac

file=${DYNAMO_CONFIG:-/etc/dynamo.yaml}
if [ -r "$file" ] && ! grep -q '[^[:space:]]' "$file"; then
	echo "dynamo: not upgraded, because $file is empty. If that is intended, write the line '# end of file' into it, and repeat the upgrade." >&2
	exit 1
fi

variables=$(systemctl show --property Environment --value dynamo 2>/dev/null | tr ' ' '\n' | grep '^DYNAMO_' || true)

# The old program does not know these two settings.
if grep -Eqs '^(insecure: *"?true|secret-file: *"?[^" #])' "$file" || echo "$variables" | grep -Eq '^DYNAMO_(INSECURE=true|SECRET_FILE=.)'; then
	exit 0
fi

# It prints each setting on a line of its own, and the items of a list on further lines.
# shellcheck disable=SC2086 # each variable is an argument
settings=$(env $variables dynamo serve --config "$file" --print-config 2>/dev/null | tr -d "\"'" || true)
has() { echo "$settings" | grep -Eq "^$1"; }

is_public() {
	echo "$settings" | grep -E '^(redis-|sentinel-)?listen: .' | grep -Evq ': (127\.[0-9.]+|localhost|\[::1\]):[0-9]+$'
}

if has 'users: .'; then
	has 'node-certificates: true' && ! has 'tls-optional: true' && exit 0
	has 'join: \[\]' && ! is_public && exit 0
else
	has 'tls-ca: .' && ! has 'tls-optional: true' && exit 0
	is_public || exit 0
fi

cat >&2 <<EOF
dynamo: not upgraded, because the node would not start again with $file.
Others can use it without a secret or a certificate, and that now needs the setting insecure.
To keep the node open, add this line to the file, and repeat the upgrade before you restart the node:
  insecure: true
To secure the cluster afterwards, without downtime:
  1. Run 'dynamo secret new > /etc/dynamo.secret' once, and copy the file to all nodes, readable by the group dynamo.
  2. Add 'secret-file: /etc/dynamo.secret' to the settings, and restart the nodes one at a time.
  3. Give the clients the output of 'dynamo secret password' and 'dynamo secret ca'.
  4. Remove 'insecure: true', and restart the nodes one at a time.
EOF
exit 1
