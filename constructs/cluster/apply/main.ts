/** The main sequence of the script that installs a node's configuration files and restarts its agents. */
import { loadShellScript } from "../../shell-script";

/**
 * Last part of the script that installs a node's configuration. It runs in one of three modes:
 * - `prepare` (adoption only) does all the work that is possible while the existing Nomad agent runs, so that all three
 *   agents can then be replaced within seconds.
 * - `start` replaces an adopted node's agent, and immediately starts a server that is down or has never joined a
 *   cluster. Starting a server cannot break quorum, and the first start of all three would otherwise wait forever.
 * - `turn` applies every other change, one node at a time, and requires a healthy cluster before and after.
 */
export const APPLY_MAIN_SCRIPT = loadShellScript("constructs/cluster/apply/main.sh");
