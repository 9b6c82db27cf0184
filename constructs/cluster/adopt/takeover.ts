/**
 * Shell functions that back up the files which adoption replaces, and copy the former Nomad agent's configuration for
 * the new agent.
 */
import { IMAGE_DELAY } from "../nomad-agent";
import { KILL_AGENT, ROLLBACK } from "./rollback";
import { SWITCH } from "./switch";
import { TRIAL } from "./trial";

const KEEP = String.raw`
assign() { printf "%s='%s'\n" "$1" "$(printf '%s' "$2" | sed "s/'/'\\\\''/g")"; }

keep_file() { # PATH
  [ -e "$1" ] || [ -L "$1" ] || return 0
  mkdir -p "$(dirname "$kept/files$1")"
  rm -rf "$kept/files$1"
  cp -a "$1" "$kept/files$1"
}

keep_cluster() {
  api '/v1/operator/snapshot?stale' --max-time 600 --output "$kept/raft.snap.new" && gzip -t <"$kept/raft.snap.new" ||
    fail "could not save a Raft snapshot, so Nomad was not changed. Fix: check nomad operator snapshot save, and the free space in $kept"
  mv -f "$kept/raft.snap.new" "$kept/raft.snap"
  # Once only: a later run would save what adoption has set.
  [ ! -e "$kept/scheduler.json" ] || return 0
  autopilot=$(api /v1/operator/autopilot/configuration) && scheduler=$(api '/v1/operator/scheduler/configuration?pretty') ||
    fail "could not read the cluster's autopilot and scheduler configuration, so Nomad was not changed. Fix: check that it has a leader"
  printf '%s\n' "$autopilot" >"$kept/autopilot.json"
  printf '{%s}\n' "$(printf '%s\n' "$scheduler" | flatten SchedulerConfig)" >"$kept/scheduler.json"
}

keep() {
  read_agent || fail "the former Nomad agent does not respond, so it was not changed. Fix: journalctl -u $(former_unit) -n 50"
  # What an earlier adoption kept stays available.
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
    printf '%s\n' '#!/bin/sh' '# Gives this node back to its former Nomad agent. Run it on all three servers at once: docs/guides/adopt.md.' 'set -eu'
    for name in node root kept state nomad_data unit api_url stray_config; do eval "assign $name \"\$$name\""; done
    assign program "$programs/nomad"
    assign version "$(former_version)"
    assign arguments "$(ps -ww -o args= -p "$former" | cut -d ' ' -f 2-)"
    assign enabled "$(systemctl is-enabled "$unit" || true)"
    assign data_owner "$(stat -c %U:%G "$nomad_data/server")"
    cat <<'END_OF_ROLLBACK'${ROLLBACK}END_OF_ROLLBACK
  } >"$kept/rollback.new"
  chmod 0700 "$kept/rollback.new"
  mv -f "$kept/rollback.new" "$kept/rollback"
  carry_over
  say "kept a Raft snapshot and the former files in $kept"
}
`;

/**
 * Defines the shell function `carry_over`, which copies the former agent's configuration files with RESETS applied. The
 * new agent reads the copies first, then the platform's files. A plugin block completely replaces an earlier one, so
 * `carry_over` merges the Docker plugin's block itself.
 */
const CARRY_OVER = String.raw`
# Nomad 2.0 reports a plugin's configuration with its defaults, and with null for what is unset, which it does not read back.
without_nulls() {
  awk '{ sub(/,$/, "") } /": null$/ { next }
    { if (held != "") print held (held ~ /[{[]$/ || $0 ~ /^ *[]}]$/ ? "" : ","); held = $0 }
    END { if (held != "") print held }'
}

carry_over() {
  rm -rf "$adopted_config"
  (umask 022 && mkdir -p "$(dirname "$adopted_config")")
  mkdir "$adopted_config"
  order=100
  config_files | while IFS= read -r file; do
    order=$((order + 1))
    copy=$adopted_config/$order-$(basename "$file")
    case $copy in *.hcl | *.json) ;; *) copy=$copy.hcl ;; esac
    copy_config "$file" >"$copy"
  done
  # Without a plugin block, the client options in the platform's file apply.
  index=$(printf '%s\n' "$self" | sed -n 's/^config\.Plugins\.\([0-9]*\)\.Name=docker$/\1/p')
  docker=$(printf '%s\n' "$self_json" | flatten "config.Plugins.$index.Config" | without_nulls)
  [ -n "$docker" ] && [ "$runs_jobs" = yes ] || return 0
  {
    printf '{ "plugin": [{ "docker": [{ "config": [{\n'
    printf '%s\n' "$docker_settings" | while read -r key value; do
      printf '%s\n' "$self" | grep -v '=null$' | grep -q "^config\.Plugins\.$index\.Config\.$key[.=]" || printf '"%s": %s,\n' "$key" "$value"
    done
    printf '%s\n}] }] }] }\n' "$docker" | sed 's/"image_delay": "3m"/"image_delay": "${IMAGE_DELAY}"/'
  } >"$adopted_config/999-docker.json"
}
`;

/**
 * All shell functions that take over an existing Nomad agent: backup, configuration copy, trial start and switch.
 * Requires SURVEY, BUNDLE_FILES and the variables of `applySettings`.
 */
export const TAKEOVER = [KILL_AGENT, KEEP, CARRY_OVER, TRIAL, SWITCH].join("");
