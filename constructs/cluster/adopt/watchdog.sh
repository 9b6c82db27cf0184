# shellcheck shell=sh
# Body of the watchdog script, which confirms the switch to the new Nomad agent or rolls it back. systemd runs it on
# each node. `arm_watchdog` (switch.sh) writes its variables before it.
# shellcheck disable=SC2154 # The variables are written before this text.

finish() {
  systemctl disable --quiet @@WATCHDOG_UNIT@@ || true
  rm -f "$watchdog_unit"
  systemctl daemon-reload
  exit 0
}

# roll_back REASON: records the reason and Nomad's last log lines, and runs the rollback script.
roll_back() {
  printf '%s\n' "$1" >"$kept/failure"
  journalctl --unit nomad --lines 8 --output cat --no-pager >"$kept/nomad.log" 2>&1 || true
  "$kept/rollback" >"$kept/rollback.log" 2>&1 || true
  finish
}

probe() { curl --silent --fail --max-time 4 --noproxy '*' --output /dev/null "$@"; }

# The apply script holds the lock until it has started the new agent, or has exited.
flock --wait "$switch_wait" "$kept/lock" true || true
# shellcheck disable=SC2015 # The last command must run if either of the first two fails.
[ -e "$kept/switching" ] && [ ! -e "$kept/confirmed" ] || finish

began=$(date +%s)
since=
while :; do
  systemctl is-active --quiet nomad || roll_back "the new agent did not stay up"
  unhealthy=
  for peer in $server_addresses; do
    probe --cacert "$ca_file" "https://$peer:@@HTTP_PORT@@/v1/agent/health" || unhealthy="$unhealthy $peer"
  done
  now=$(date +%s)
  if [ -z "$unhealthy" ]; then
    [ -n "$since" ] || since=$now
    [ $((now - since)) -lt "$stable" ] || break
  else
    since=
    [ $((now - began)) -lt "$switch_grace" ] || for peer in $unhealthy; do
      ! probe "http://$peer:@@HTTP_PORT@@/v1/status/peers?stale" || roll_back "$peer runs its former agent"
    done
    [ $((now - began)) -lt "$switch_wait" ] || roll_back "after $switch_wait s these agents were not healthy:$unhealthy"
  fi
  sleep "$poll"
done
touch "$kept/confirmed"
finish
