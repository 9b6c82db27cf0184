/** Raises the app's memory limits to its requirements, as far as the app nodes' memory allows. */
import type { Environment } from "../../../environments/schema";
import { formatMib, planMemory } from "../../systems/app/memory-limits";
import type { EnvironmentFieldOverride } from "./overrides";

/** @param totalsMib memory of each app node; undefined where it could not be read, which keeps the defaults */
export function fitMemoryLimits(
  env: Environment,
  totalsMib: readonly (number | undefined)[],
): EnvironmentFieldOverride[] {
  if (!totalsMib.every((total) => total !== undefined)) return [];
  return planMemory(env, totalsMib)
    .limits.filter(({ currentMib, fittedMib }) => fittedMib > currentMib)
    .map(({ key, fittedMib }) => ({ path: ["resources", key, "memoryMax"], value: formatMib(fittedMib) }));
}
