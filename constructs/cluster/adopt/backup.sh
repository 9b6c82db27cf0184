# shellcheck shell=sh
# Part of the apply script, run on a node as root: backs up everything that adoption replaces to $kept.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# assign NAME VALUE: prints a quoted shell assignment.
assign() { printf "%s='%s'\n" "$1" "$(printf '%s' "$2" | sed "s/'/'\\\\''/g")"; }

# keep_file PATH: copies a file or directory into the backup, if it exists.
keep_file() {
  [ -e "$1" ] || [ -L "$1" ] || return 0
  mkdir -p "$(dirname "$kept/files$1")"
  rm -rf "$kept/files$1"
  cp -a "$1" "$kept/files$1"
}

# Saves a Raft snapshot, and the autopilot and scheduler configuration.
keep_cluster() {
  attempts=1
  until api '/v1/operator/snapshot?stale' --max-time 600 --output "$kept/raft.snap.new" && gzip -t <"$kept/raft.snap.new"; do
    [ $((attempts += 1)) -le 5 ] ||
      fail "could not save a Raft snapshot, so Nomad was not changed. Fix: check nomad operator snapshot save, and the free space in $kept"
    # After a change of its voters, Raft refuses a snapshot until it has applied a later write.
    ready_mark DELETE "$address" || true
    sleep "$poll"
  done
  mv -f "$kept/raft.snap.new" "$kept/raft.snap"
  # Save these only once: a later run would save the values that adoption has set.
  [ ! -e "$kept/scheduler.json" ] || return 0
  # shellcheck disable=SC2015 # The last command must run if either of the first two fails.
  autopilot=$(api /v1/operator/autopilot/configuration) && scheduler=$(api '/v1/operator/scheduler/configuration?pretty') ||
    fail "could not read the cluster's autopilot and scheduler configuration, so Nomad was not changed. Fix: check that it has a leader"
  printf '%s\n' "$autopilot" >"$kept/autopilot.json"
  printf '{%s}\n' "$(printf '%s\n' "$scheduler" | flatten SchedulerConfig)" >"$kept/scheduler.json"
}

# Backs up the cluster's state and the former agent's files, writes the rollback script, and copies the configuration.
keep() {
  read_agent || fail "the former Nomad agent does not respond, so it was not changed. Fix: journalctl -u $(former_unit) -n 50"
  # Preserve the backup of an earlier adoption that was rolled back.
  [ ! -e "$kept/restored" ] || mv "$kept" "$kept.$(date +%Y%m%d%H%M%S)"
  mkdir -p "$kept"
  rm -f "$kept/ready"
  ready_mark DELETE "$address" || true
  keep_cluster
  unit=$(former_unit)
  if [ ! -e "$kept/replaced" ]; then
    [ ! -e "$programs/nomad" ] || cp -a "$programs/nomad" "$kept/program"
    keep_file "$adopted_config"
  fi
  {
    files_of nomad | while read -r _ _ _ _ _ path; do printf '%s\n' "$path"; done
    printf '%s\n' "$drop_ins"
  } >"$work/replaced"
  { cat "$work/replaced" && config_files && systemctl show --property FragmentPath --value "$unit"; } |
    while IFS= read -r path; do keep_file "$path"; done
  printf '%s\n' "$adopted_config" | cat "$work/replaced" - >"$kept/replaced"
  {
    printf '%s\n' '#!/bin/sh' '# Gives this node back to its former Nomad agent. Run it on all three servers at once: docs/guides/adopt.md#adopt-a-nomad-cluster.' 'set -eu'
    for name in node root kept state nomad_data unit api_url stray_config; do eval "assign $name \"\$$name\""; done
    assign program "$programs/nomad"
    assign version "$(former_version)"
    assign arguments "$(ps -ww -o args= -p "$former" | cut -d ' ' -f 2-)"
    assign enabled "$(systemctl is-enabled "$unit" || true)"
    assign data_owner "$(stat -c %U:%G "$nomad_data/server")"
    cat <<'END_OF_ROLLBACK'
@@ROLLBACK@@
END_OF_ROLLBACK
  } >"$kept/rollback.new"
  chmod 0700 "$kept/rollback.new"
  mv -f "$kept/rollback.new" "$kept/rollback"
  carry_over
  say "kept a Raft snapshot and the former files in $kept"
}
