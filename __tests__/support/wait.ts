/**
 * Waits for the tests. Never put a safety assertion inside a wait, because the next poll would hide a violation. For a
 * fixed delay, use `setTimeout` of node:timers/promises.
 */
import { pollUntil, type PollOptions } from "../../scripts/command/poll";

interface WaitOptions extends PollOptions {
  /** Treats an error from the condition as "not yet". By default, the error fails the wait immediately. */
  readonly retryErrors?: boolean;
}
type Truthy<T> = Exclude<T, undefined | null | false | "" | 0>;
/** Describes what is awaited. A function is called only on timeout, so it can include the latest logs. */
type Description = string | (() => string);

/** Polls until the condition returns a truthy value, and returns that value. @throws Error on timeout */
export async function waitUntil<T>(condition: () => T | Promise<T>, what: Description, options: WaitOptions) {
  let lastError = "";
  const poll = async () => {
    try {
      return await condition();
    } catch (error) {
      if (!options.retryErrors) throw error;
      lastError = `; last error: ${String(error)}`;
      return undefined;
    }
  };
  const result = await pollUntil(poll, Boolean, options);
  if (result) return result as Truthy<T>;
  throw new Error(`not within ${options.ms / 1000} s: ${typeof what === "string" ? what : what()}${lastError}`);
}

/** Returns `waitUntil` with fixed options. A call may override the timeout. */
export function createWait(options: WaitOptions) {
  return <T>(condition: () => T | Promise<T>, what: Description, ms = options.ms) =>
    waitUntil(condition, what, { ...options, ms });
}

/** Repeats `attempt` until it does not throw, and returns its result. On timeout, throws its last error. */
export async function eventually<T>(seconds: number, attempt: () => Promise<T>, everyMs = 500): Promise<T> {
  const poll = async () => (await Promise.allSettled([attempt()]))[0];
  const last = await pollUntil(poll, ({ status }) => status === "fulfilled", { ms: seconds * 1000, everyMs });
  if (last.status === "rejected") throw last.reason;
  return last.value;
}
