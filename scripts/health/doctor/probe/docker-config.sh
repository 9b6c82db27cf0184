# shellcheck shell=sh
# Part of doctor's node probe: reports the Docker config file without its secrets. It runs on a node, and uses the
# functions of body.sh.
# The settings are assigned by script.ts:
# shellcheck disable=SC2154

# ask_helper NAME: queries a credential helper as Nomad does, and reports only whether it returned a secret.
ask_helper() {
  if ! has "docker-credential-$1"; then helper_state=absent
  elif printf '%s' "$registry_host" | bounded "docker-credential-$1" get 2>/dev/null |
    grep -q '"Secret": *"[^"]'; then helper_state=answers
  else helper_state=fails
  fi
  say credential_helper "$1|$helper_state"
}

docker_config() {
  [ -z "$credential_helper" ] || ask_helper "$credential_helper"
  [ -n "$registry_file" ] && [ -f "$registry_file" ] && [ -r "$registry_file" ] || return 0
  config=$(flat <"$registry_file")
  # Only keys and punctuation leave the node, even if the file is not JSON. Non-empty string values become "x".
  say docker_config "$(printf '%s\n' "$config" | grep -oE '"([^"\\]|\\.)*"( ?:)?|[^ ]' |
    sed -E '/^".*:$/b; /^([][{},]|"")$/b; s/^".+"$/"x"/; t
s/.*/1/' | tr -d '\n')"
  helpers=$(printf '%s\n' "$config" | grep -oE '"credsStore" ?: ?"[^"]*"|"credHelpers" ?: ?\{[^}]*\}' |
    paste -s -d , -)
  say docker_helpers "{$helpers}"
  printf '%s\n' "$helpers" | grep -oE ': ?"[A-Za-z0-9._-]+"' | tr -d ': "' | sort -u |
    while read -r name; do ask_helper "$name"; done
}
