#!/bin/sh
# join-tailnet.sh HOSTNAME: joins the tailnet on the first boot only. After a restart, a member keeps its address and
# peers even if the control server is down.
set -eu
state=/var/lib/tailscale
[ ! -e "$state/joined" ] || exit 0

# Wait for the auth key. The control server creates it for the operator's machines, and foundation for the witness.
key=
until [ -s "$key" ]; do
  sleep 0.2
  for key in "$state/key" "/keys/$1"; do [ ! -s "$key" ] || break; done
done
tailscale up --login-server="$CONTROL_SERVER" --auth-key="file:$key" --hostname="$1"
touch "$state/joined"
rm -f "$state/key"
