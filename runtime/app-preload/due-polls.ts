/**
 * Keeps the polled feeds fresh. The app's scheduler first polls a full interval after the start. It then skips every
 * second tick, because a poll is due one interval after the previous one ended. With the default settings, that is
 * exactly the age at which the app pauses its agent.
 */
import { describeError } from "../shared/errors";

const RETRY_MS = 15_000;
const MARGIN_MS = 1_000;

/** @param poll The app's scheduled ingest. It returns no summaries if it is not due, paused or locked. */
export async function pollWhenDue(
  poll: () => Promise<unknown[]>,
  intervalMs: number,
  pause: (ms: number) => Promise<void>,
): Promise<never> {
  for (;;) {
    let wasSkipped = false;
    try {
      wasSkipped = (await poll()).length === 0;
    } catch (error) {
      console.error(`gvfx: the poll failed: ${describeError(error)}`);
    }
    await pause(wasSkipped ? RETRY_MS : intervalMs + MARGIN_MS);
  }
}
