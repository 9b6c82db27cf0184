/**
 * Shell functions that back up the files which adoption replaces, and copy the former Nomad agent's configuration for
 * the new agent.
 */
import { shellCode } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";
import { IMAGE_GC_DELAY } from "../nomad-agent";
import { KILL_AGENT, ROLLBACK } from "./rollback";
import { AGENT_SWITCH_FUNCTIONS } from "./switch";
import { CONFIG_TEST_FUNCTIONS } from "./trial";

const BACKUP_FUNCTIONS = loadShellScript("constructs/cluster/adopt/backup.sh", {
  ROLLBACK: shellCode(ROLLBACK.trim()),
});

/**
 * Defines the shell function `carry_over`, which copies the existing Nomad agent's configuration files and overwrites
 * the settings that conflict with the platform's (SETTING_OVERRIDES). The new agent reads the copies first, then the platform's
 * files. A plugin block completely replaces an earlier one, so `carry_over` merges the Docker plugin's block itself.
 */
const CONFIG_CARRY_OVER_FUNCTIONS = loadShellScript("constructs/cluster/adopt/carry-over.sh", {
  IMAGE_DELAY: IMAGE_GC_DELAY.toString(),
});

/**
 * All shell functions that take over an existing Nomad agent: back up its files, copy its configuration, test the
 * merged configuration, and replace the agent. Requires ADOPTION_SURVEY_SCRIPT, BUNDLE_INSTALL_FUNCTIONS and the variables of `renderApplyScriptVariables`.
 */
export const AGENT_TAKEOVER_FUNCTIONS = [
  KILL_AGENT,
  BACKUP_FUNCTIONS,
  CONFIG_CARRY_OVER_FUNCTIONS,
  CONFIG_TEST_FUNCTIONS,
  AGENT_SWITCH_FUNCTIONS,
].join("");
