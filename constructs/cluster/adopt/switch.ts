/**
 * Shell functions that replace the former Nomad agents on all three servers at once, and restore them if the new
 * cluster does not form.
 */
import { CLUSTER_PORTS } from "../../../contracts/services";

/** The systemd unit that runs the adoption watchdog, so that it survives a closed SSH session and a reboot. */
export const WATCHDOG_UNIT = "gvfx-adoption.service";

/**
 * Body of the watchdog script, which confirms or rolls back the switch to the new agent. Each node decides
 * independently, but on the same condition: every agent is healthy over TLS. One failed node therefore rolls back all
 * three, and the cluster is never left split. `arm_watchdog` writes the script's variables before it.
 */
const WATCHDOG = String.raw`
finish() {
  systemctl disable --quiet ${WATCHDOG_UNIT} || true
  rm -f "$watchdog_unit"
  systemctl daemon-reload
  exit 0
}

roll_back() { # REASON
  printf '%s\n' "$1" >"$kept/failure"
  journalctl --unit nomad --lines 8 --output cat --no-pager >"$kept/nomad.log" 2>&1 || true
  "$kept/rollback" >"$kept/rollback.log" 2>&1 || true
  finish
}

probe() { curl --silent --fail --max-time 4 --noproxy '*' --output /dev/null "$@"; }

# The deploy holds the lock until it has started the new agent, or has died.
flock --wait "$switch_wait" "$kept/lock" true || true
[ -e "$kept/switching" ] && [ ! -e "$kept/confirmed" ] || finish

began=$(date +%s)
since=
while :; do
  systemctl is-active --quiet nomad || roll_back "the new agent did not stay up"
  unhealthy=
  for peer in $server_addresses; do
    probe --cacert "$ca_file" "https://$peer:${CLUSTER_PORTS.nomadHttp}/v1/agent/health" || unhealthy="$unhealthy $peer"
  done
  now=$(date +%s)
  if [ -z "$unhealthy" ]; then
    [ -n "$since" ] || since=$now
    [ $((now - since)) -lt "$stable" ] || break
  else
    since=
    [ $((now - began)) -lt "$switch_grace" ] || for peer in $unhealthy; do
      ! probe "http://$peer:${CLUSTER_PORTS.nomadHttp}/v1/status/peers?stale" || roll_back "$peer runs its former agent"
    done
    [ $((now - began)) -lt "$switch_wait" ] || roll_back "after $switch_wait s these agents were not healthy:$unhealthy"
  fi
  sleep "$poll"
done
touch "$kept/confirmed"
finish
`;

/**
 * Defines the shell function `switch_agents`, which replaces the former Nomad agent under the watchdog. Requires
 * SURVEY, BUNDLE_FILES, KILL_AGENT, `assign` and the variables of `applySettings`.
 */
export const SWITCH = String.raw`
refuse_during_switch() {
  ! systemctl is-active --quiet ${WATCHDOG_UNIT} ||
    fail "is still verifying or rolling back an earlier switch, so nothing was changed. Fix: wait two minutes, and deploy again"
}

# The autopilot block of a configuration is read only when a cluster is formed.
set_min_quorum() {
  api /v1/operator/autopilot/configuration --output /dev/null --request PUT \
    --data-binary "$(sed "s/\"MinQuorum\":[0-9]*/\"MinQuorum\":$servers/" "$kept/autopilot.json")" ||
    fail "could not set autopilot's min_quorum; the former agent still runs. Fix: check that the cluster has a leader, and deploy again"
}

# Until its turn, a switched server waits an hour for silent clients. Their allocations then outlast the switch, and an interruption of it.
tolerate_silent_clients() {
  sed -i -E 's/("(heartbeat_grace|failover_heartbeat_ttl)": )"[^"]*"/\1"1h"/' "$(staged "$nomad_config")"
}

ready_mark() { # METHOD ADDRESS: a Nomad variable that says that this server is about to switch
  api "/v1/var/gvfx-adoption/$(printf '%s' "$2" | tr . -)" --max-time 4 --output /dev/null --request "$1" --data-binary '{"Items":{"ready":"yes"}}'
}

# If one server switched alone, the other two would keep their leader and replace its allocations.
await_other_servers() {
  read_agent || true
  deadline=$(($(date +%s) + peer_wait))
  marked=no
  until any_server_switched; do
    [ "$marked" = yes ] || ! ready_mark PUT "$address" || marked=yes
    if [ "$marked" = yes ] && [ "$(api '/v1/vars?prefix=gvfx-adoption/&stale&pretty' --max-time 4 | grep -c '"Path"')" -ge "$servers" ]; then
      # Time for the others to see all marks.
      sleep "$poll"
      for peer in $server_addresses; do ready_mark DELETE "$peer" || true; done
      return 0
    fi
    if [ "$(date +%s)" -ge "$deadline" ]; then
      ready_mark DELETE "$address" || true
      fail "for $peer_wait s the other servers were not ready to switch, so the former agent still runs. Fix: resolve their errors, and deploy again"
    fi
    sleep 0.5
  done
}

arm_watchdog() {
  rm -f "$kept/confirmed" "$kept/failure"
  {
    printf '%s\n' '#!/bin/sh' '# Restores the former Nomad agent unless the switch succeeds: docs/guides/adopt.md.' 'set -u'
    for name in kept watchdog_unit server_addresses ca_file switch_wait switch_grace stable poll; do eval "assign $name \"\$$name\""; done
    cat <<'END_OF_WATCHDOG'${WATCHDOG}END_OF_WATCHDOG
  } >"$kept/watchdog"
  (umask 022 && printf '%s\n' '[Unit]' 'Description=Verifies the switch to the new Nomad agent' 'After=nomad.service' \
    '[Service]' "ExecStart=/bin/sh $kept/watchdog" '[Install]' 'WantedBy=multi-user.target' >"$watchdog_unit")
  systemctl daemon-reload
  systemctl enable --quiet ${WATCHDOG_UNIT}
  systemctl start ${WATCHDOG_UNIT}
}

replace_agent() {
  flock 9
  arm_watchdog
  touch "$kept/switching"
  unit=$(former_unit)
  [ "$unit" = nomad.service ] || systemctl disable --quiet "$unit"
  rm -rf "$drop_ins"
  write_files nomad
  systemctl daemon-reload
  systemctl enable --quiet nomad
  kill_agent "$unit"
  say "restarts nomad"
  umask 022
  systemctl restart nomad
}

switch_agents() {
  # Once the other servers count on this one, a dropped SSH session must not end the script.
  trap '' HUP INT PIPE
  await_other_servers
  # A failure here is the watchdog's to handle. "|| true" would disable set -e inside.
  set +e
  (set -e; replace_agent) 9>"$kept/lock"
  set -e
  while systemctl is-active --quiet ${WATCHDOG_UNIT}; do sleep "$poll"; done
  [ ! -e "$kept/confirmed" ] || return 0
  [ -e "$kept/failure" ] || fail "the switch was not verified. Fix: see journalctl -u ${WATCHDOG_UNIT} -u nomad -n 50, and deploy again"
  fail "the switch failed, because $(cat "$kept/failure"). The last log lines of Nomad and of the rollback:
$(cat "$kept/nomad.log" "$kept/rollback.log")
Fix: remove the cause on the node whose agent failed (journalctl -u nomad -n 50), and deploy again"
}
`;
