/** Shell functions that verify, before a Nomad agent is restarted or replaced, that its new configuration works. */
import { shellCode } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";
import { formatRewrites, type ConfigRewriteRule } from "./config-reader";

/**
 * Settings that are disabled for the temporary Nomad agent that tests the configuration, because they would write logs
 * or send metrics outside the test.
 */
const ISOLATION: readonly ConfigRewriteRule[] = [
  { match: /^enable_syslog=/, value: "false" },
  {
    match:
      /^(((server|client)\.)?log_file|telemetry\.((statsite|statsd|datadog)_address|circonus_(api_token|submission_url)))=/,
    value: '""',
  },
];

/**
 * Defines the shell functions `check_before_restart` and `check_merged_config`. `nomad config validate` omits the
 * checks that an agent makes at startup, such as those of host volumes, plugins and most of the server block, so both
 * also start the agent, with its client, in a sandbox: no network, task drivers or cgroups, and an empty data directory.
 * Requires CONFIG_READER_FUNCTIONS, BUNDLE_INSTALL_FUNCTIONS and the variables of `renderApplyScriptVariables`.
 */
export const CONFIG_TEST_FUNCTIONS = loadShellScript("constructs/cluster/adopt/trial.sh", {
  ISOLATION: shellCode(formatRewrites(ISOLATION)),
  SANDBOX: shellCode(loadShellScript("constructs/cluster/adopt/trial-sandbox.sh").trim()),
});
