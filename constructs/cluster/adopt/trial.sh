# shellcheck shell=sh
# Part of the apply script, run on a node as root: tests the merged Nomad configuration with an isolated agent.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

reject_config() {
  fail "Nomad $nomad_version rejects the merged configuration, so the agent was not changed: $1. Fix: correct the original file, restart the agent and deploy again"
}

start_trial() {
  mkdir "$work/trial"
  for file in "$adopted_config"/* "$work/agent.json"; do
    [ ! -e "$file" ] || rewrite_config "$file" @@ISOLATION@@ >"$work/trial/$(basename "$file")"
  done
  cat >"$work/trial/isolation.hcl" <<END
data_dir = "$nomad_data"
addresses { http = "0.0.0.0", rpc = "0.0.0.0", serf = "0.0.0.0" }
tls { ca_file = "$(staged "$ca_file")", cert_file = "$(staged "$nomad_certificate")", key_file = "$(staged "$nomad_key")" }
END
  : >"$work/trial.log"
  timeout "$answer_wait" unshare --net --mount sh -ec 'mount -t tmpfs tmpfs "$1"; mount -t tmpfs tmpfs /run; exec "$2" agent -config="$3"' \
    sh "$nomad_data" "$checker" "$work/trial" </dev/null >"$work/trial.log" 2>&1 &
  trial=$!
}

# validate_config: validates the new configuration with the Nomad version that will read it, and sets verdict.
validate_config() {
  cp "$(staged "$nomad_config")" "$work/agent.json"
  checker=$programs/nomad
  if [ -f "$work/nomad" ]; then
    # Beside the installed program, because the temporary directory may be mounted noexec.
    checker=$programs/.nomad.new
    (umask 022 && mkdir -p "$programs")
    cp "$work/nomad" "$checker"
    chmod 0755 "$checker"
  fi
  set -- "$work/agent.json"
  [ "$adopt" = no ] || [ ! -d "$adopted_config" ] || set -- "$adopted_config" "$@"
  verdict=$("$checker" config validate "$@" 2>&1)
}

check_before_restart() {
  if [ "$adopt" = yes ]; then
    for file in "$adopted_config"/*.hcl "$adopted_config"/*.json; do
      [ -f "$file" ] || continue
      cp -p "$file" "$file.new"
      without_obsolete_keys "$file" >"$file.new"
      mv -f "$file.new" "$file"
    done
  fi
  validate_config ||
    fail "Nomad $nomad_version rejects its configuration, so the agent was not restarted: $verdict. Fix: correct the setting that it names, or restore versions.nomad, and deploy again"
}

check_merged_config() {
  validate_config || reject_config "$verdict"
  verdict=$(unshare --net --mount true 2>&1) ||
    fail "cannot test the merged configuration in isolation, so the agent was not changed: $verdict. Fix: install util-linux; in a container, allow nested namespaces"
  start_trial
  while kill -0 "$trial" 2>/dev/null && ! grep -q 'Nomad agent started' "$work/trial.log"; do sleep 0.2; done
  # Nomad checks the join settings after it has printed that line.
  sleep "$poll"
  if kill "$trial" 2>/dev/null; then
    wait "$trial" 2>/dev/null || true
  else
    reject_config "$(grep -vE '\[(INFO|WARN|DEBUG|TRACE)\]|^ *$' "$work/trial.log" | tail -n 2 | tr -s ' \n' ' ')"
  fi
}
