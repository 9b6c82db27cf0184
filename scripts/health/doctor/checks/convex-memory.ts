/** Checks Convex's memory limit against the minimum that its settings require. */
import { MIN_CONVEX_MEMORY } from "../../../../contracts/convex-settings";
import type { Environment } from "../../../../environments/schema";
import { passedOutcome } from "../../../command/outcome";
import { passWithWarning, type DoctorCheck } from "../check";

/**
 * Returns the check of Convex's memory limit. A low limit is only a warning, because earlier releases accepted it, and
 * a lightly loaded Convex stays below it.
 */
export function convexMemoryCheck(env: Environment): DoctorCheck {
  const { memory, memoryMax } = env.resources.convex;
  const limit = memoryMax ?? memory;
  return {
    id: "app.convex-memory",
    target: "app",
    title: "Convex's memory limit",
    needs: [],
    run: async () =>
      limit.bytes >= MIN_CONVEX_MEMORY.bytes
        ? passedOutcome(String(limit))
        : passWithWarning(
            `Convex is limited to ${limit}, but can use ${MIN_CONVEX_MEMORY}, so it may be killed under load or in an export`,
            `set resources.convex.${memoryMax ? "memoryMax" : "memory"} to at least "${MIN_CONVEX_MEMORY}", then deploy data-plane`,
          ),
  };
}
