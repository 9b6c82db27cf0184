import { setTimeout as sleep } from "node:timers/promises";

export interface RetryOptions {
  readonly attempts: number;
  /** Pause after the first failure. Each further pause is longer by this much. */
  readonly pauseMs: number;
  readonly onRetry?: (error: unknown) => void;
}

/** Repeats `action` until it succeeds. @throws the last attempt's error */
export async function retry<T>(action: () => Promise<T>, { attempts, pauseMs, onRetry }: RetryOptions): Promise<T> {
  for (let attempt = 1; attempt < attempts; attempt += 1) {
    try {
      return await action();
    } catch (error) {
      onRetry?.(error);
      await sleep(pauseMs * attempt);
    }
  }
  return action();
}
