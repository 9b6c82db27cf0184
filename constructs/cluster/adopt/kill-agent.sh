# shellcheck shell=sh
# Stops a Nomad agent without stopping its tasks. Runs on a node as root, in the apply and rollback scripts.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# kill_agent UNIT: stops the unit by sending SIGKILL to its main process only.
kill_agent() {
  override=$root/run/systemd/system/$1.d/zz-gvfx-adoption.conf
  (umask 022 && mkdir -p "$(dirname "$override")" &&
    printf '%s\n' '[Service]' KillMode=process KillSignal=SIGKILL Restart=no ExecStop= ExecStopPost= >"$override")
  systemctl daemon-reload
  ! systemctl is-active --quiet "$1" || [ "$(systemctl show --property KillMode --value "$1")" = process ] ||
    fail "systemd did not apply $override, so stopping $1 could end its tasks; it still runs. Fix: systemctl cat $1"
  systemctl stop "$1" 2>/dev/null || ! systemctl is-active --quiet "$1"
  rm -f "$override"
  systemctl daemon-reload
  systemctl reset-failed "$1" 2>/dev/null || true
}
