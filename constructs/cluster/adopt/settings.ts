/**
 * The settings that the platform overwrites or rejects when it takes over (adopts) an existing Nomad agent. Other
 * settings are kept, unless the platform's configuration file also sets them. That file alone is not enough: when Nomad
 * merges files, a later one cannot set a boolean to false, clear a value or shorten a list.
 */
import { NODE_CLASS, NOMAD_DYNAMIC_PORTS } from "../../../contracts/services";
import { shellCode } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";
import { formatRewrites, type ConfigRewriteRule } from "./config-reader";

/**
 * A rule that overwrites a setting of the operator's Nomad agent during adoption, because it conflicts with the
 * platform's configuration.
 */
export interface SettingOverride extends ConfigRewriteRule {
  /** Why the setting is reset. Shown in the adoption plan. */
  readonly reason: string;
}

const JOIN_CONFLICT_REASON = "Nomad refuses it beside the platform's server_join";
const LEFTOVER_TLS_REASON = "it would take effect with TLS, which the platform configures";
const LEFTOVER_VAULT_REASON = "it would apply to the platform's Vault";
const METRIC_NAMES_REASON = "the rollout and the alerts read Nomad's metrics by their default names";

/** Nomad 2.1 rejects these keys even when they are empty (hashicorp/nomad#28554). */
const OBSOLETE: SettingOverride = {
  match: /^server\.(start_join|retry_join|retry_interval|retry_max)=/,
  value: "remove",
  reason: JOIN_CONFLICT_REASON,
};

/**
 * Resets that adoption applies to its copies of the operator's Nomad configuration files. The originals are not
 * changed.
 */
export const SETTING_OVERRIDES: readonly SettingOverride[] = [
  { match: /^leave_on_(interrupt|terminate)=/, value: "false", reason: "a restart must not remove a voter" },
  OBSOLETE,
  { match: /^(server|client)\.server_join\.start_join=/, value: "[]", reason: JOIN_CONFLICT_REASON },
  { match: /^(server|client)\.(server_join\.)?retry_max=/, value: "0", reason: "an agent must keep trying to join" },
  { match: /^server\.enabled_schedulers=/, value: "[]", reason: "the platform's jobs need all schedulers" },
  { match: /^server\.num_schedulers=0$/, value: "1", reason: "any two servers must be able to schedule" },
  { match: /^server\.non_voting_server=/, value: "false", reason: "all three servers must vote" },
  { match: /^client\.default_ineligible=/, value: "false", reason: "a new client must accept the platform's jobs" },
  { match: /^server\.encrypt=/, value: '""', reason: "the platform has its own gossip key" },
  {
    match: /^tls\.(verify_https_client|verify_server_hostname|rpc_upgrade_mode)=/,
    value: "false",
    reason: LEFTOVER_TLS_REASON,
  },
  { match: /^tls\.(tls_cipher_suites|tls_min_version)=/, value: '""', reason: LEFTOVER_TLS_REASON },
  {
    match: /^vault\.(namespace|create_from_role|ca_file|ca_path|cert_file|key_file|tls_server_name)=/,
    value: '""',
    reason: LEFTOVER_VAULT_REASON,
  },
  { match: /^vault\.tls_skip_verify=/, value: "false", reason: LEFTOVER_VAULT_REASON },
  { match: /^telemetry\.use_node_name=/, value: "false", reason: METRIC_NAMES_REASON },
  { match: /^telemetry\.filter_default=/, value: "true", reason: METRIC_NAMES_REASON },
  { match: /^telemetry\.prefix_filter=/, value: "[]", reason: METRIC_NAMES_REASON },
];

/**
 * Placeholder that replaces a secret value when the shell function `survey` lists an existing Nomad agent's settings.
 */
export const REDACTED_SETTING_VALUE = "(hidden)";

/** Lowest accepted `node_max_allocs`: enough for all services on one node, plus their replacements during a rollout. */
const MIN_ALLOCATIONS = 30;
const { min: FIRST_PORT, max: LAST_PORT } = NOMAD_DYNAMIC_PORTS;

/**
 * Defines the shell functions `survey_settings`, which prints a "setting" line for each Nomad setting and a "problem"
 * line for each refused one, and `copy_config FILE`, which prints a file with SETTING_OVERRIDES applied. Requires CONFIG_READER_FUNCTIONS
 * and the other functions of ADOPTION_SURVEY_SCRIPT.
 */
export const AGENT_SETTINGS_FUNCTIONS = loadShellScript("constructs/cluster/adopt/settings.sh", {
  RESETS: shellCode(formatRewrites(SETTING_OVERRIDES)),
  OBSOLETE: shellCode(formatRewrites([OBSOLETE])),
  WITNESS_CLASS: NODE_CLASS.witness,
  FIRST_PORT,
  LAST_PORT,
  MIN_ALLOCATIONS,
  HIDDEN: REDACTED_SETTING_VALUE,
});
