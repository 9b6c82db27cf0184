/**
 * Checks that a node has no Nomad or Consul agent from another installer, which would make a foundation deploy refuse
 * to install its own.
 */
import { FOREIGN_AGENT_FIX } from "../../../../constructs/cluster/apply/ownership";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { NodeFacts } from "../probe/facts";
import { GRANT_SUDO_FIX } from "../check";

/**
 * Fails if the node has a Nomad or Consul that the platform did not install.
 * @param kept the operator's existing Nomad or Consul agents that the environment uses or adopts
 */
export function checkNoUnmanagedNomadOrConsul(
  { marked, foreign }: NodeFacts,
  kept: readonly string[] = [],
): CheckOutcome {
  if (!foreign)
    return inconclusiveOutcome(
      "processes and data directories could not be listed",
      `${GRANT_SUDO_FIX}; apt-get install -y procps`,
    );
  if (foreign.length > 0)
    return failedOutcome(
      `the foundation stack refuses this node, because the platform did not install these: ${foreign.join(", ")}`,
      FOREIGN_AGENT_FIX,
    );
  if (marked) return passedOutcome("deployed by the platform");
  return passedOutcome(kept.length > 0 ? `none besides ${kept.join(" and ")}` : "no agent, unit or Raft directory");
}
