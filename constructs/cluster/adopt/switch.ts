/**
 * Shell functions that replace the former Nomad agents on all three servers at once, and restore them if the new
 * cluster does not form.
 */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { shellCode } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";

/** The systemd unit that runs the adoption watchdog, so that it survives a closed SSH session and a reboot. */
export const WATCHDOG_UNIT = "gvfx-adoption.service";

/**
 * Body of the watchdog script, which confirms or rolls back the switch to the new Nomad agent. Each node decides
 * independently, but on the same condition: every agent is healthy over TLS. One failed node therefore rolls back all
 * three, and the cluster is never left split. The shell function `arm_watchdog` prepends the script's variables.
 */
const WATCHDOG = loadShellScript("constructs/cluster/adopt/watchdog.sh", {
  WATCHDOG_UNIT,
  HTTP_PORT: CLUSTER_PORTS.nomadHttp,
});

/**
 * Defines the shell function `switch_agents`, which replaces a node's Nomad agent with the platform's, and rolls back
 * on failure. Requires ADOPTION_SURVEY_SCRIPT, BUNDLE_INSTALL_FUNCTIONS, KILL_AGENT, `assign` and the variables of `renderApplyScriptVariables`.
 */
export const AGENT_SWITCH_FUNCTIONS = loadShellScript("constructs/cluster/adopt/switch.sh", {
  WATCHDOG_UNIT,
  WATCHDOG: shellCode(WATCHDOG.trim()),
});
