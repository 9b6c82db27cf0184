/** Shell functions that verify, before an existing Nomad agent is replaced, that its new configuration works. */
import { loadShellScript } from "../../shell-script";
import { formatRewrites, type ConfigRewriteRule } from "./config-reader";

/**
 * Settings that are disabled for the temporary Nomad agent that tests the merged configuration. A second Nomad client
 * would manage the node's containers and cgroups; the other settings would write logs or send metrics outside the test.
 */
const ISOLATION: readonly ConfigRewriteRule[] = [
  { match: /^(client\.enabled|enable_syslog)=/, value: "false" },
  {
    match:
      /^(((server|client)\.)?log_file|telemetry\.((statsite|statsd|datadog)_address|circonus_(api_token|submission_url)))=/,
    value: '""',
  },
];

/**
 * Defines the shell functions `check_before_restart` and `check_merged_config`. `nomad config validate` omits the
 * checks that an agent makes at startup, such as those of the join settings, so `check_merged_config` also starts a
 * test server without a network, and with a private, empty data directory and /run. Requires CONFIG_READER_FUNCTIONS,
 * BUNDLE_INSTALL_FUNCTIONS and the variables of `renderApplyScriptVariables`.
 */
export const CONFIG_TEST_FUNCTIONS = loadShellScript("constructs/cluster/adopt/trial.sh", {
  ISOLATION: formatRewrites(ISOLATION),
});

/** @deprecated Use {@link CONFIG_TEST_FUNCTIONS}. */
export { CONFIG_TEST_FUNCTIONS as TRIAL };
