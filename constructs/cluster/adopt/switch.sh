# shellcheck shell=sh
# Part of the apply script, run on a node as root: replaces the former Nomad agent together with the other servers.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

refuse_during_switch() {
  ! systemctl is-active --quiet @@WATCHDOG_UNIT@@ ||
    fail "is still verifying or rolling back an earlier switch, so nothing was changed. Fix: wait two minutes, and deploy again"
}

# Sets min_quorum through the API, because Nomad reads the autopilot block only when a cluster is first formed.
set_min_quorum() {
  api /v1/operator/autopilot/configuration --output /dev/null --request PUT \
    --data-binary "$(sed "s/\"MinQuorum\":[0-9]*/\"MinQuorum\":$servers/" "$kept/autopilot.json")" ||
    fail "could not set autopilot's min_quorum; the former agent still runs. Fix: check that the cluster has a leader, and deploy again"
}

# Raises the heartbeat timeouts to one hour until the server's rolling restart, so that the clients' allocations
# survive the switch, even if it is interrupted.
tolerate_silent_clients() {
  sed -i -E 's/("(heartbeat_grace|failover_heartbeat_ttl)": )"[^"]*"/\1"1h"/' "$(staged "$nomad_config")"
}

# ready_mark METHOD ADDRESS: writes or deletes the Nomad variable that marks a server as ready to switch.
ready_mark() {
  api "/v1/var/gvfx-adoption/$(printf '%s' "$2" | tr . -)" --max-time 4 --output /dev/null --request "$1" --data-binary '{"Items":{"ready":"yes"}}'
}

# Waits until all servers are ready to switch. If one switched alone, the other two would keep their leader and
# replace its allocations.
await_other_servers() {
  read_agent || true
  deadline=$(($(date +%s) + peer_wait))
  marked=no
  until any_server_switched; do
    [ "$marked" = yes ] || ! ready_mark PUT "$address" || marked=yes
    if [ "$marked" = yes ] && [ "$(api '/v1/vars?prefix=gvfx-adoption/&stale&pretty' --max-time 4 | grep -c '"Path"')" -ge "$servers" ]; then
      # Give the other servers time to see all marks.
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

# Writes the watchdog script and its systemd unit, and starts it.
arm_watchdog() {
  rm -f "$kept/confirmed" "$kept/failure"
  {
    printf '%s\n' '#!/bin/sh' '# Restores the former Nomad agent unless the switch succeeds: docs/guides/adopt.md#adopt-a-nomad-cluster.' 'set -u'
    for name in kept watchdog_unit server_addresses ca_file switch_wait switch_grace stable poll; do eval "assign $name \"\$$name\""; done
    cat <<'END_OF_WATCHDOG'
@@WATCHDOG@@
END_OF_WATCHDOG
  } >"$kept/watchdog"
  (umask 022 && printf '%s\n' '[Unit]' 'Description=Verifies the switch to the new Nomad agent' 'After=nomad.service' \
    '[Service]' "ExecStart=/bin/sh $kept/watchdog" '[Install]' 'WantedBy=multi-user.target' >"$watchdog_unit")
  systemctl daemon-reload
  systemctl enable --quiet @@WATCHDOG_UNIT@@
  systemctl start @@WATCHDOG_UNIT@@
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
  # Once the other servers rely on this one to switch, a dropped SSH session must not end the script.
  trap '' HUP INT PIPE
  await_other_servers
  # The watchdog handles a failure here. "|| true" would disable set -e inside the subshell.
  set +e
  (set -e; replace_agent) 9>"$kept/lock"
  set -e
  while systemctl is-active --quiet @@WATCHDOG_UNIT@@; do sleep "$poll"; done
  [ ! -e "$kept/confirmed" ] || return 0
  [ -e "$kept/failure" ] || fail "the switch was not verified. Fix: see journalctl -u @@WATCHDOG_UNIT@@ -u nomad -n 50, and deploy again"
  fail "the switch failed, because $(cat "$kept/failure"). The last log lines of Nomad and of the rollback:
$(cat "$kept/nomad.log" "$kept/rollback.log")
Fix: remove the cause on the node whose agent failed (journalctl -u nomad -n 50), and deploy again"
}
