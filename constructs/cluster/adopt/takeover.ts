/**
 * Shell functions that back up the files which adoption replaces, and copy the former Nomad agent's configuration for
 * the new agent.
 */
import { loadShellScript } from "../../shell-script";
import { IMAGE_DELAY } from "../nomad-agent";
import { KILL_AGENT, ROLLBACK } from "./rollback";
import { SWITCH } from "./switch";
import { TRIAL } from "./trial";

const BACKUP_FUNCTIONS = loadShellScript("constructs/cluster/adopt/backup.sh", { ROLLBACK: ROLLBACK.trim() });

/**
 * Defines the shell function `carry_over`, which copies the existing Nomad agent's configuration files and overwrites
 * the settings that conflict with the platform's (RESETS). The new agent reads the copies first, then the platform's
 * files. A plugin block completely replaces an earlier one, so `carry_over` merges the Docker plugin's block itself.
 */
const CONFIG_CARRY_OVER_FUNCTIONS = loadShellScript("constructs/cluster/adopt/carry-over.sh", {
  IMAGE_DELAY: IMAGE_DELAY.toString(),
});

/**
 * All shell functions that take over an existing Nomad agent: back up its files, copy its configuration, test the
 * merged configuration, and replace the agent. Requires SURVEY, BUNDLE_FILES and the variables of `applySettings`.
 */
export const TAKEOVER = [KILL_AGENT, BACKUP_FUNCTIONS, CONFIG_CARRY_OVER_FUNCTIONS, TRIAL, SWITCH].join("");
