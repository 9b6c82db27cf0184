/** The one-time steps that the operator takes after a stack's first deploy. */
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../command/invocation";
import type { StackId } from "../systems/terraform/terraform";

export const DISABLE_VOLUME_INIT_INSTRUCTION =
  "set dataPlane.initializeEmptyVolumes to false: from now on, an empty volume means lost data";

/**
 * Returns whether a stack has never been deployed. The foundation stack counts as deployed only once its state has
 * Nomad resources, because a deploy that fails while checking a node already leaves keys and certificates in the state.
 */
export function isFirstDeploy(stack: StackId, deployed: readonly string[]): boolean {
  return stack === "foundation" ? !deployed.some((address) => address.startsWith("nomad_")) : deployed.length === 0;
}

export function stepsAfterFirstDeploy({ name, dataPlane }: Environment, stack: StackId): string[] {
  const gvfx = gvfxInvocation(name);
  switch (stack) {
    case "foundation":
      return [`for the CA file, secrets, image digests, volumes and the other stacks: ${gvfx} deploy`];
    case "data-plane":
      return dataPlane.initializeEmptyVolumes ? [DISABLE_VOLUME_INIT_INSTRUCTION] : [];
    case "cutover":
      return [
        `check that the platform works: ${gvfx} smoke`,
        `show the steps that move the live system: ${gvfx} cutover plan`,
      ];
    default:
      return [];
  }
}
