/**
 * Raises the memory limits of the app's jobs to the amounts that the app needs, as far as the app nodes' memory allows.
 */
import type { Environment } from "../../../environments/schema";
import { Size } from "../../../contracts/units";
import { planAppMemoryLimits } from "../../systems/app/memory-limits";
import type { EnvironmentFieldOverride } from "./overrides";

/**
 * Returns the environment file overrides that raise the app's memory limits.
 * @param totalsMib memory of each app node, or undefined if unreadable; then no limit is raised
 */
export function computeMemoryLimitOverrides(
  env: Environment,
  totalsMib: readonly (number | undefined)[],
): EnvironmentFieldOverride[] {
  if (!totalsMib.every((total) => total !== undefined)) return [];
  return planAppMemoryLimits(env, totalsMib)
    .limits.filter(({ currentMib, fittedMib }) => fittedMib > currentMib)
    .map(({ key, fittedMib }) => ({
      path: ["resources", key, "memoryMax"],
      value: Size.mebibytes(fittedMib).toString(),
    }));
}
