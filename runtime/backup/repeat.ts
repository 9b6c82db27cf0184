/** The loop that runs the backup stream's recurring actions. */
import { setTimeout as sleep } from "node:timers/promises";
import { describeError } from "../shared/errors";

const POLL_INTERVAL_MS = 1_000;
const RETRY_DELAY_MS = 5_000;

/** Runs `action` about once a second. Logs each new error once, prefixed with `failure`. */
export async function repeatForever(
  failure: string,
  action: () => Promise<void>,
  log: (message: string) => void,
): Promise<never> {
  for (let logged: string | undefined; ;) {
    const problem = await action().then(() => undefined, describeError);
    if (problem !== undefined && problem !== logged) log(`${failure}: ${problem}`);
    logged = problem;
    await sleep(problem === undefined ? POLL_INTERVAL_MS : RETRY_DELAY_MS);
  }
}
