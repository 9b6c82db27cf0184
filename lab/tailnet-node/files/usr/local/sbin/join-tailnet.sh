#!/bin/sh
# Joins the tailnet once, under the name that it is given: a member that starts again has its address and its peers,
# whether the control server is there or not.
set -eu
state=/var/lib/tailscale
[ ! -e "$state/joined" ] || exit 0

# The key may still be on its way: the operator's by the control server, the witness's by foundation.
key=
until [ -s "$key" ]; do
  sleep 0.2
  for key in "$state/key" "/keys/$1"; do [ ! -s "$key" ] || break; done
done
tailscale up --login-server="$CONTROL_SERVER" --auth-key="file:$key" --hostname="$1"
touch "$state/joined"
rm -f "$state/key"
