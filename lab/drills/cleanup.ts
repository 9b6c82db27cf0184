/** Restores the lab to the state in which the drill found it. */
import { WorkerJobMissing } from "./worker-jobs";

const CLEANUP_COMMAND = "npm run gvfx -- drill clean";

/**
 * Runs every cleanup step, even if one fails.
 * @throws Error listing the failures and the command that fixes them
 */
export async function runCleanupSteps(all: readonly (() => Promise<unknown>)[]): Promise<void> {
  const failed: Error[] = [];
  for (const one of all) await one().catch((error: Error) => failed.push(error));
  if (failed.length === 0) return;
  const fix = failed.some((error) => error instanceof WorkerJobMissing)
    ? `Only a deploy can register that job again: npm run lab${failed.length > 1 ? `, and then: ${CLEANUP_COMMAND}` : ""}`
    : `Try again with: ${CLEANUP_COMMAND}`;
  throw new Error(
    `the drill's changes to the lab could not all be reverted: ${failed.map(({ message }) => message).join("; ")}\n${fix}`,
  );
}
