/**
 * The settings of an existing Nomad agent that adoption resets or refuses. Any other setting is kept, unless the
 * platform's file also sets it. Nomad merges files in order, but a later file cannot set a boolean to false, clear a
 * value or shorten a list.
 */
import { NODE_CLASS, NOMAD_DYNAMIC_PORTS } from "../../../contracts/services";
import { formatRewrites, type Rewrite } from "./config-reader";

/** A rule that resets one of the operator's Nomad settings during adoption. */
export interface Reset extends Rewrite {
  /** Why the setting is reset. Shown in the adoption plan. */
  readonly reason: string;
}

const JOIN = "Nomad refuses it beside the platform's server_join";
const LEFTOVER_TLS = "it would take effect with TLS, which the platform configures";
const LEFTOVER_VAULT = "it would apply to the platform's Vault";
const METRICS = "the rollout and the alerts read Nomad's metrics by their default names";

/**
 * Resets that adoption applies to its copies of the operator's Nomad configuration files. The originals are not
 * changed.
 */
export const RESETS: readonly Reset[] = [
  { match: /^leave_on_(interrupt|terminate)=/, value: "false", reason: "a restart must not remove a voter" },
  { match: /^server\.(start_join|retry_join)=/, value: "[]", reason: JOIN },
  { match: /^(server|client)\.server_join\.start_join=/, value: "[]", reason: JOIN },
  { match: /^server\.retry_interval=/, value: '""', reason: JOIN },
  { match: /^(server|client)\.(server_join\.)?retry_max=/, value: "0", reason: "an agent must keep trying to join" },
  { match: /^server\.enabled_schedulers=/, value: "[]", reason: "the platform's jobs need all schedulers" },
  { match: /^server\.num_schedulers=0$/, value: "1", reason: "any two servers must be able to schedule" },
  { match: /^server\.non_voting_server=/, value: "false", reason: "all three servers must vote" },
  { match: /^client\.default_ineligible=/, value: "false", reason: "a new client must accept the platform's jobs" },
  { match: /^server\.encrypt=/, value: '""', reason: "the platform has its own gossip key" },
  {
    match: /^tls\.(verify_https_client|verify_server_hostname|rpc_upgrade_mode)=/,
    value: "false",
    reason: LEFTOVER_TLS,
  },
  { match: /^tls\.(tls_cipher_suites|tls_min_version)=/, value: '""', reason: LEFTOVER_TLS },
  {
    match: /^vault\.(namespace|create_from_role|ca_file|ca_path|cert_file|key_file|tls_server_name)=/,
    value: '""',
    reason: LEFTOVER_VAULT,
  },
  { match: /^vault\.tls_skip_verify=/, value: "false", reason: LEFTOVER_VAULT },
  { match: /^telemetry\.use_node_name=/, value: "false", reason: METRICS },
  { match: /^telemetry\.filter_default=/, value: "true", reason: METRICS },
  { match: /^telemetry\.prefix_filter=/, value: "[]", reason: METRICS },
];

/** Placeholder that replaces a secret value in the output of the adoption survey. */
export const HIDDEN = "(hidden)";

/** Lowest accepted `node_max_allocs`: enough for all services on one node, plus their replacements during a rollout. */
const MIN_ALLOCATIONS = 30;
const { min: FIRST_PORT, max: LAST_PORT } = NOMAD_DYNAMIC_PORTS;

/**
 * Defines the shell functions `survey_settings`, which prints a "setting" line for each Nomad setting and a "problem"
 * line for each refused one, and `copy_config FILE`, which prints a file with RESETS applied. Requires CONFIG_READER
 * and the other functions of SURVEY.
 */
export const SETTINGS = String.raw`
copy_config() { rewrite_config "$1" ${formatRewrites(RESETS)}; }

refuse_setting() { problem "$1 in $file $2" "$3, and restart the agent"; }
unset_or() { [ -z "$value" ] || [ "$value" = "$1" ]; }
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
      [ "$value" != ${NODE_CLASS.witness} ] || refuse_setting "$key" "is a class that the platform's jobs avoid" "Choose another class"
      ;;
    client.min_dynamic_port | client.max_dynamic_port)
      [ "$value" -eq 0 ] || { [ "$value" -ge ${FIRST_PORT} ] && [ "$value" -le ${LAST_PORT} ]; } ||
        refuse_setting "$key" "is outside the ports that the tailnet policy opens" "Set it within ${FIRST_PORT} to ${LAST_PORT}"
      ;;
    client.node_max_allocs)
      [ "$value" -eq 0 ] || [ "$value" -ge ${MIN_ALLOCATIONS} ] ||
        refuse_setting "$key" "leaves too few allocations for the platform" "Raise it to ${MIN_ALLOCATIONS} or more"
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
  printf '%s\n' "$settings" | awk -F '\t' 'NF { print "setting\t" $1 "\t" ($3 != "" && $1 ~ /(token|encrypt|auth|password|secret)$/ ? "${HIDDEN}" : $3) }'
  # Only the last value of a setting applies.
  printf '%s\n' "$settings" | awk -F '\t' '{ last[$1] = $0 } END { for (key in last) print last[key] }' | sort |
    while IFS=$(printf '\t') read -r key file value; do
      check_server_setting
      [ "$runs_jobs" = no ] || check_client_setting
    done
}
`;
