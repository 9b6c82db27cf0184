/**
 * Checks that a node belongs to no other environment, and has no Nomad or Consul agent from another installer. A
 * foundation deploy refuses both.
 */
import { join } from "node:path";
import { FOREIGN_AGENT_FIX } from "../../../../constructs/cluster/apply/ownership";
import { ROLLOUT_STATE_DIR } from "../../../../constructs/cluster/paths";
import { isStateEmpty } from "../../../../constructs/state/missing-state";
import { readCaFile } from "../../../../environments/files";
import type { Environment } from "../../../../environments/schema";
import { parseCertificates } from "../../../systems/certificate";
import { readLocalStackOutput } from "../../../systems/operator/local-state";
import { gvfxInvocation } from "../../../command/invocation";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { NodeFacts } from "../probe/facts";
import { GRANT_SUDO_FIX } from "../check";

/** Returns a finding if the node belongs to another environment, or may do so. */
export function checkNodeOwner(env: Environment, { owner }: NodeFacts): CheckOutcome | undefined {
  if (!owner) return undefined;
  const own = parseCertificates(readLocalStackOutput(env, "foundation", "nomad-ca") ?? readCaFile(env) ?? "");
  const sharesCa = owner.cas.some(({ raw }) => own.some((ca) => ca.raw.equals(raw)));
  const otherName = owner.name !== undefined && owner.name !== env.name;
  const refused = `the foundation stack refuses this node, because it belongs to ${otherName ? `the environment "${owner.name}"` : `a cluster with another CA than that of "${env.name}"`}`;
  if (sharesCa || owner.cas.length === 0)
    return otherName
      ? failedOutcome(
          refused,
          `Give "${env.name}" its own machines and backend. Only if you renamed "${owner.name}", on each node: sudo sed -i /^environment=/d ${ROLLOUT_STATE_DIR}/owner`,
        )
      : undefined;
  // An interrupted first deploy has a CA in its state, but possibly neither the output nor the file.
  const stateMayHaveCa = env.backend.kind !== "local" || !isStateEmpty(join(env.backend.folder, "foundation.tfstate"));
  if (!otherName && own.length === 0 && stateMayHaveCa)
    return inconclusiveOutcome(
      `the node belongs to a cluster, but ${env.nomad.caFile} is missing, so their CAs could not be compared`,
      `Finish the first deploy, or write the file: ${gvfxInvocation(env.name)} ca`,
    );
  return failedOutcome(
    refused,
    `Give "${env.name}" its own machines. If that cluster is "${env.name}", restore its state: docs/runbooks/laptop-lost.md. ` +
      `Only if that cluster no longer needs this machine, release it, on the node: ${owner.release}`,
  );
}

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
