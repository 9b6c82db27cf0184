/** What is to be done once, after the first deploy of a stack. */
import type { Environment } from "../../environments/schema";
import { gvfxFor } from "../command/invocation";
import { isDisposable } from "../systems/connect";
import type { StackId } from "../systems/terraform/terraform";

/** A deploy of foundation that a node refused leaves keys and certificates in the state, but nothing in Nomad. */
export function isFirstDeploy(stack: StackId, deployed: readonly string[]): boolean {
  return stack === "foundation" ? !deployed.some((address) => address.startsWith("nomad_")) : deployed.length === 0;
}

/** @param exists whether there is a file */
export function stepsAfterFirst(env: Environment, stack: StackId, exists: (path: string) => boolean): string[] {
  if (isDisposable(env)) return [];
  const {
    name,
    nomad: { authorityFile },
    dataPlane,
  } = env;
  const gvfx = gvfxFor(name);
  switch (stack) {
    case "foundation":
      return [
        ...(exists(authorityFile) ? [] : [`${gvfx} authority       # writes ${authorityFile}; commit it`]),
        `${gvfx} secrets init    # makes the platform's secrets in Vault, and asks for yours`,
        ...(dataPlane.initializeEmptyVolumes
          ? []
          : ["set dataPlane.initializeEmptyVolumes to true in the environment file: the volumes are empty"]),
      ];
    case "data-plane":
      return dataPlane.initializeEmptyVolumes
        ? ["set dataPlane.initializeEmptyVolumes to false: an empty volume is a lost one from now on"]
        : [];
    case "app":
      return [];
    case "cutover":
      return [
        `${gvfx} smoke           # whether the platform works`,
        `${gvfx} cutover plan    # the move of the live system, step by step`,
      ];
  }
}
