/** Hedged requests: tries equivalent alternatives without waiting for an unresponsive one to time out. */
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Starts each attempt when the previous one has failed or has run for `delayMs`. The first success aborts the others,
 * so the attempts must be safe to overlap.
 * @throws AggregateError with the error of each attempt, in order
 */
export function runHedgedAttempts<T>(
  attempts: readonly ((signal: AbortSignal) => Promise<T>)[],
  delayMs: number,
): Promise<T> {
  const succeeded = new AbortController();
  const { signal } = succeeded;
  let turn: Promise<unknown> = Promise.resolve();
  const results = attempts.map((attempt) => {
    const result = turn.then(async () => {
      signal.throwIfAborted();
      const value = await attempt(signal);
      succeeded.abort();
      return value;
    });
    turn = turn.then(() => Promise.race([result, sleep(delayMs, undefined, { ref: false })])).catch(() => undefined);
    return result;
  });
  return Promise.any(results);
}
