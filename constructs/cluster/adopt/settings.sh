# shellcheck shell=sh
# Functions that check an existing Nomad agent's settings before adoption. They run on a node as root.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

copy_config() { rewrite_config "$1" @@RESETS@@; }
without_obsolete_keys() { rewrite_config "$1" @@OBSOLETE@@; }

refuse_setting() { problem "$1 in $file $2" "$3, and restart the agent"; }
# unset_or VALUE: succeeds if the current setting is empty or equals VALUE.
unset_or() { [ -z "$value" ] || [ "$value" = "$1" ]; }
# lists ITEM: succeeds if the current setting is a list that contains ITEM.
lists() { among "$1" "$(printf '%s' "$value" | tr '[],' '   ')"; }

check_server_setting() {
  case $key in
    server.data_dir)
      unset_or "$nomad_data/server" || unset_or "$nomad_data/server/" ||
        refuse_setting "$key" "puts Raft's state where rollback and recovery would not find it" "Stop the agent, move that folder to $nomad_data/server, remove the setting"
      ;;
    server.authoritative_region)
      unset_or "$region" || refuse_setting "$key" "would send ACL requests to the region $value" "Remove it"
      ;;
    server.job_max_count) [ "$value" != 1 ] || refuse_setting "$key" "forbids the app's two replicas" "Remove it" ;;
    consul.namespace) unset_or default || refuse_setting "$key" "would hide the platform's services and keys" "Remove it" ;;
  esac
}

check_client_setting() {
  case $key in
    client.options.driver.allowlist | client.options.driver.whitelist)
      [ -z "$value" ] || lists docker || refuse_setting "$key" "disables the Docker driver, which runs the platform's jobs" "Add docker to it"
      ;;
    client.options.driver.denylist | client.options.driver.blacklist)
      ! lists docker || refuse_setting "$key" "disables the Docker driver, which runs the platform's jobs" "Remove docker from it"
      ;;
    client.options.fingerprint.allowlist | client.options.fingerprint.whitelist | client.options.fingerprint.blacklist)
      case $key in *blacklist) ! lists consul && ! lists network ;; *) [ -z "$value" ] || { lists consul && lists network; } ;; esac ||
        refuse_setting "$key" "hides Consul or the network from the scheduler" "Remove it"
      ;;
    client.template.function_denylist | client.template.function_blacklist)
      for function in env key keyOrDefault service secret nomadVar nomadVarExists; do
        ! lists "$function" || refuse_setting "$key" "forbids $function, which the platform's templates call" "Remove $function from it"
      done
      ;;
    client.node_class)
      [ "$value" != @@WITNESS_CLASS@@ ] || refuse_setting "$key" "is a class that the platform's jobs avoid" "Choose another class"
      ;;
    client.min_dynamic_port | client.max_dynamic_port)
      # shellcheck disable=SC2170 # Each placeholder becomes a number.
      [ "$value" -eq 0 ] || { [ "$value" -ge @@FIRST_PORT@@ ] && [ "$value" -le @@LAST_PORT@@ ]; } ||
        refuse_setting "$key" "is outside the ports that the tailnet policy opens" "Set it within @@FIRST_PORT@@ to @@LAST_PORT@@"
      ;;
    client.node_max_allocs)
      # shellcheck disable=SC2170 # Each placeholder becomes a number.
      [ "$value" -eq 0 ] || [ "$value" -ge @@MIN_ALLOCATIONS@@ ] ||
        refuse_setting "$key" "leaves too few allocations for the platform" "Raise it to @@MIN_ALLOCATIONS@@ or more"
      ;;
    client.reserved.reserved_ports)
      taken=$(printf '%s\n' "$value" | tr , '\n' | awk -F - -v ports="$static_ports" '
        { for (i = split(ports, port, " "); i > 0; i--) if (port[i] + 0 >= $1 + 0 && port[i] + 0 <= $NF + 0) print port[i] }' | xargs)
      [ -z "$taken" ] || refuse_setting "$key" "reserves $taken, where the platform's jobs listen" "Change ports in the environment file, or remove these from the setting"
      ;;
  esac
}

survey_settings() {
  settings=$(config_files | while IFS= read -r file; do
    [ ! -r "$file" ] || list_config "$file" | file=$file awk -F '\t' '$1 !~ /^(plugin|keyring)\./ { print $1 "\t" ENVIRON["file"] "\t" $2 }'
  done)
  printf '%s\n' "$settings" | awk -F '\t' 'NF { print "setting\t" $1 "\t" ($3 != "" && $1 ~ /(token|encrypt|auth|password|secret)$/ ? "@@HIDDEN@@" : $3) }'
  # Only the last value of a setting applies.
  printf '%s\n' "$settings" | awk -F '\t' '{ last[$1] = $0 } END { for (key in last) print last[key] }' | sort |
    while IFS=$(printf '\t') read -r key file value; do
      check_server_setting
      [ "$runs_jobs" = no ] || check_client_setting
    done
}
