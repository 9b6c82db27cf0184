/** Shell functions that install the platform's Consul agent on a node, or wait for the operator's existing agent. */
import { quoteIfNeeded, sh } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";

/**
 * Defines the shell functions `add_consul_trust`, `apply_consul` and `await_existing_consul`. Requires BUNDLE_INSTALL_FUNCTIONS,
 * INSTALL_PROGRAMS and the variables of `renderApplyScriptVariables`.
 */
export const CONSUL_APPLY_FUNCTIONS = loadShellScript("constructs/cluster/apply/consul.sh");

/** Returns the command that copies the gossip key between nodes. Each shell on the way removes one level of quotes. */
export function formatGossipKeyCopyCommand(path: string): string {
  return sh`ssh OTHER sudo cat ${quoteIfNeeded(path)} | ssh THIS '${sh`sudo sh -c "${sh`umask 077; cat >${path}`}"`}'`;
}
