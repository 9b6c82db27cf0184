# shellcheck shell=sh
# Part of the apply script, run on a node as root: copies the former agent's configuration for the new agent.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# Removes null members from JSON. Nomad 2.0 reports a plugin's configuration with its defaults, and with null for
# unset values, but does not accept null in a configuration file.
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
      # shellcheck disable=SC1087 # [.=] is a bracket expression for grep, not an array index.
      printf '%s\n' "$self" | grep -v '=null$' | grep -q "^config\.Plugins\.$index\.Config\.$key[.=]" || printf '"%s": %s,\n' "$key" "$value"
    done
    printf '%s\n}] }] }] }\n' "$docker" | sed 's/"image_delay": "3m"/"image_delay": "@@IMAGE_DELAY@@"/'
  } >"$adopted_config/999-docker.json"
}
