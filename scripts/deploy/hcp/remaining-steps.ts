/** The set-up steps that `gvfx hcp init` cannot take for the operator. Has no side effects. */
import { gvfxInvocation } from "../../command/invocation";

export interface HcpSetupState {
  readonly environment: string;
  readonly agentPool: string;
  /** Whether local state files still have to be moved to the workspaces. */
  readonly hasLocalStates: boolean;
  /** Keys of the workspace variables that have no value yet. */
  readonly missingKeys: readonly string[];
  /** Path of Nomad's CA file, if it does not exist yet. */
  readonly missingCaFile: string | undefined;
}

/** Returns the remaining steps as a numbered list, in the order in which to take them. */
export function formatRemainingSteps({
  environment,
  agentPool,
  hasLocalStates,
  missingKeys,
  missingCaFile,
}: HcpSetupState): string {
  const gvfx = gvfxInvocation(environment);
  const init = `${gvfx} hcp init --agent-pool ${/^[\w.-]+$/.test(agentPool) ? agentPool : JSON.stringify(agentPool)}`;
  const lacksNomadToken = missingKeys.includes("NOMAD_TOKEN");
  const steps = [
    `Keep an agent of the pool "${agentPool}" running on the tailnet, with the nodes' SSH key. This was not checked.`,
    hasLocalStates && `Move the local states to the workspaces: ${gvfx} hcp move-state`,
    missingKeys.some((key) => key !== "NOMAD_TOKEN") &&
      `Export the missing credentials listed above, except Nomad's tokens, and rerun: ${init}`,
    (lacksNomadToken || missingCaFile !== undefined) &&
      `If foundation is not deployed yet, deploy it: ${gvfx} deploy foundation`,
    missingCaFile !== undefined && `Write ${missingCaFile}, and commit it: ${gvfx} ca`,
    lacksNomadToken
      ? `Export the missing Nomad tokens, which are outputs of foundation, and rerun: ${init}`
      : missingCaFile !== undefined && `Stop sharing foundation's state, which holds its keys: ${init}`,
    `Review the plan with ${gvfx} diff, and apply it with ${gvfx} deploy`,
    "Optional: set up live plans and deploys on GitHub (docs/guides/review.md). " +
      "Their scoped team tokens need a paid HCP Terraform plan.",
  ].filter((step) => step !== false);
  return ["Remaining steps:", ...steps.map((step, index) => `  ${index + 1}. ${step}`)].join("\n");
}
