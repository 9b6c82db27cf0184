/** Node: may foundation install its agents here? The deploy applies the same rule. */
import { FOREIGN_AGENT_FIX } from "../../../../constructs/cluster/apply/ownership";
import { fail, inconclusive, pass, type Outcome } from "../../../command/outcome";
import type { NodeFacts } from "../probe/facts";
import { GRANT_SUDO } from "../check";

export function ownershipOutcome({ marked, foreign }: NodeFacts): Outcome {
  if (!foreign)
    return inconclusive(
      "processes and data directories could not be listed",
      `${GRANT_SUDO}; apt-get install -y procps`,
    );
  if (foreign.length > 0)
    return fail(
      `not installed by the platform, so foundation refuses this node: ${foreign.join(", ")}`,
      FOREIGN_AGENT_FIX,
    );
  return pass(marked ? "deployed by the platform" : "no agent, unit or Raft directory");
}
