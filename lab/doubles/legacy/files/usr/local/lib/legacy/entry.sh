#!/usr/bin/env bash
# Entry point of the legacy host double: starts an SSH server and the doubles of the app's processes.
# After a restart it starts only the processes that were running before, so that a permanently stopped worker
# stays stopped.
set -euo pipefail

USER_NAME=trader
CHECKOUT=/home/$USER_NAME/tv-goldviewfx
KEPT=/var/lib/legacy/running
PROCESSES="convex api worker rl-service frontend"

say() { echo "legacy host double: $*"; }
as_user() { runuser -l -s /bin/bash "$USER_NAME" -c "cd $CHECKOUT && $*"; }
declare -A PID_FILES=([convex]=convex [api]=backend-api [worker]=backend-jobs [rl-service]=rl-service [frontend]=frontend)
# Sets PID if the named process is running, and fails otherwise. Uses only builtins, because it runs five times a
# second.
pid_of() { local pid=; if read -r pid <"$CHECKOUT/.pids/${PID_FILES[$1]}.pid" && kill -0 "$pid"; then PID=$pid; else return 1; fi 2>/dev/null; }
running() { local p; NOW=; for p in $PROCESSES; do if pid_of "$p"; then NOW+="$p "; fi; done; }

# Uploaded files belong to root and may be readable by all, which sshd refuses.
if [ ! -e /etc/ssh/ssh_host_ecdsa_key ]; then
  say "no host key was placed at /etc/ssh/ssh_host_ecdsa_key: generating a random one"
  ssh-keygen -q -t ecdsa -N '' -f /etc/ssh/ssh_host_ecdsa_key
fi
chmod 600 /etc/ssh/ssh_host_ecdsa_key
mkdir -p /run/sshd /var/lib/legacy /home/$USER_NAME/.ssh
chown -R $USER_NAME:$USER_NAME /home/$USER_NAME/.ssh
chmod 700 /home/$USER_NAME/.ssh
if [ -e /home/$USER_NAME/.ssh/authorized_keys ]; then chmod 600 /home/$USER_NAME/.ssh/authorized_keys; fi

case "${LEGACY_SYSTEM:-linux}" in
  linux) ;;
  macos) /usr/local/lib/legacy/become-macos.sh "$USER_NAME" ;;
  *) say "LEGACY_SYSTEM is $LEGACY_SYSTEM: it must be linux or macos" >&2; exit 2 ;;
esac

bun /usr/local/lib/legacy/write-environment.js "$CHECKOUT"
chown $USER_NAME:$USER_NAME "$CHECKOUT"/backend/.env "$CHECKOUT"/frontend/.env.local "$CHECKOUT"/convex/.env

# LEGACY_HOSTS maps the Consul name of the platform's Postgres, which a host that is also a node would resolve itself.
if [ -n "${LEGACY_HOSTS:-}" ] && ! grep -qF "$LEGACY_HOSTS" /etc/hosts; then echo "$LEGACY_HOSTS" >>/etc/hosts; fi

# Postgres is a system service, so it always starts. It avoids 5432, which the platform uses on a shared machine.
POSTGRES_USER=legacy POSTGRES_HOST_AUTH_METHOD=trust docker-entrypoint.sh postgres -p 5433 -c listen_addresses=127.0.0.1 &
postgres=$!
for _ in $(seq 150); do if pg_isready -q -h 127.0.0.1 -p 5433; then break; fi; sleep 0.2; done

# Remove pid files from the previous boot: their PIDs are dead or belong to other processes.
wanted=$(cat "$KEPT" 2>/dev/null || echo "$PROCESSES")
rm -f "$CHECKOUT"/.pids/*.pid
for p in $wanted; do
  as_user "scripts/one-process.sh start $p"
  if [ "$p" = convex ]; then
    # Wait for Convex, since the other processes write to it immediately. 30 s is ten times its startup time under load.
    for _ in $(seq 150); do if curl -fsS -o /dev/null "http://127.0.0.1:${LEGACY_PORT_CONVEX:-3210}/version" 2>/dev/null; then break; fi; sleep 0.2; done
  fi
done

/usr/sbin/sshd -D -e -p "${LEGACY_SSH_PORT:-22}" &
sshd=$!
stopping=
stop() {
  stopping=1
  say "stopping"
  for p in $PROCESSES; do
    if pid_of "$p"; then kill -"$([ "$p" = convex ] && echo INT || echo TERM)" "$PID"; fi
  done
  kill "$sshd"
  kill -INT "$postgres"
}
trap stop TERM INT

say "up: $wanted"
# Save the list of running processes every second. A process stopped less than a second before a power cut is restarted.
kept=none
while [ -z "$stopping" ] && kill -0 "$sshd" 2>/dev/null; do
  running
  if [ -z "$stopping" ] && [ "$NOW" != "$kept" ]; then
    echo "$NOW" >"$KEPT.new" && mv "$KEPT.new" "$KEPT"
    kept=$NOW
  fi
  sleep 1 & wait $! || true
done
# Wait for Convex and Postgres to exit. Docker allows ten seconds; Convex closes its database within five.
for _ in $(seq 80); do if pid_of convex || kill -0 "$postgres" 2>/dev/null; then sleep 0.1; else break; fi; done
