# shellcheck shell=sh
# Body of the rollback script, which restores a node's former Nomad agent. The operator or the watchdog runs it on
# the node as root. `keep` (backup.sh) writes its variables before it. Every step is idempotent.
# shellcheck disable=SC2154 # The variables are written before this text.

say() { printf '%s: %s\n' "$node" "$*" || true; }
fail() { say "ERROR: $*" >&2; exit 1; }
[ "$(id -u)" -eq 0 ] || fail "needs root. Fix: sudo $0"
@@KILL_AGENT@@
# A dropped SSH session must not leave the node without an agent.
trap '' HUP PIPE
# Wait up to 20 s for a switch or another rollback on this node, in case that one hangs.
exec 9>"$kept/lock"
flock --wait 20 9 || true

if [ ! -e "$kept/restored" ]; then
  # shellcheck disable=SC2015 # The last command must run if either of the first two fails.
  [ ! -e "$kept/switching" ] && [ ! -e "$kept/switched" ] || kill_agent nomad.service
  [ "$unit" = nomad.service ] || systemctl disable --quiet nomad.service 2>/dev/null || true
  while IFS= read -r path; do
    if [ -e "$kept/files$path" ] || [ -L "$kept/files$path" ]; then
      rm -rf "$path"
      cp -a "$kept/files$path" "$path"
    else
      rm -rf "$path"
    fi
  done <"$kept/replaced"
  if [ -f "$stray_config" ]; then
    mv -f "$stray_config" "$kept/"
    say "moved $stray_config to $kept, because the former agent could read it as configuration"
  fi
  # sed -i would fail if /etc/hosts is a mount point.
  if grep -qsF '@@HOSTS_MARK@@' "$root/etc/hosts"; then
    hosts=$(grep -vF '@@HOSTS_MARK@@' "$root/etc/hosts")
    printf '%s\n' "$hosts" >"$root/etc/hosts"
  fi
  if [ "$("$program" version | sed -n '1s/.* v//p')" != "$version" ] && { [ -e "$kept/switching" ] || [ -e "$kept/switched" ]; }; then
    say "keeps the newer $program, because Nomad $version may be unable to read the upgraded state"
    override=$root/etc/systemd/system/$unit.d/zz-gvfx-version.conf
    (umask 022 && mkdir -p "$(dirname "$override")")
    (umask 077 && printf '%s\n' '[Service]' ExecStart= "ExecStart=$program $arguments" >"$override")
  elif [ -e "$kept/program" ]; then
    cp -a "$kept/program" "$program.new"
    mv -f "$program.new" "$program"
  else
    rm -f "$program"
  fi
  [ "$data_owner" = root:root ] || chown -R "$data_owner" "$nomad_data/server"
  rm -f "$state/nomad" "$kept/ready" "$kept/switching" "$kept/switched"
  touch "$state/foreign-nomad" "$kept/restored"
fi

systemctl daemon-reload
[ "$enabled" != enabled ] || systemctl enable --quiet "$unit"
[ "$enabled" != disabled ] || systemctl disable --quiet "$unit"
systemctl start "$unit" || fail "$unit did not start. Fix: journalctl -u $unit -n 50; then run $0 again"

restore() { curl --silent --fail --max-time 10 --noproxy '*' --output /dev/null --request PUT --data-binary "@$kept/$1.json" "$api_url/v1/operator/$1/configuration"; }
deadline=$(($(date +%s) + 180))
until restore autopilot && restore scheduler; do
  [ "$(date +%s)" -lt "$deadline" ] ||
    fail "the former agent runs, but has no leader on port @@HTTP_PORT@@. Fix: run $0 on the other two nodes, then here again"
  sleep 2
done
say "rolled back; $unit runs with its former configuration"
