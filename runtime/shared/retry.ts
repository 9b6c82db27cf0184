/** The retry loop of the runtime programs and the CLI. To wait for a condition, the CLI has `pollUntil`. */
import { setTimeout as sleep } from "node:timers/promises";

interface RetryOptions {
  /** Maximum number of attempts. @default no limit, so `retryIf` must eventually return false */
  readonly attempts?: number;
  /** @default every error is retried */
  readonly retryIf?: (error: Error) => boolean;
  /** Pause after a failed attempt. Attempts count from 1. @default none */
  readonly pauseMs?: number | ((attempt: number) => number);
  /** Runs before each pause, and is awaited. */
  readonly onRetry?: (error: Error, attempt: number) => unknown;
  /** Prevents further attempts, and ends a pause with an AbortError. */
  readonly signal?: AbortSignal;
}

/** Repeats `action` until it succeeds. @throws the last attempt's error */
export async function retry<T>(
  action: () => Promise<T>,
  { attempts = Infinity, retryIf = () => true, pauseMs, onRetry, signal }: RetryOptions,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await action();
    } catch (error) {
      if (attempt >= attempts || signal?.aborted || !retryIf(error as Error)) throw error;
      await onRetry?.(error as Error, attempt);
      if (pauseMs !== undefined)
        await sleep(typeof pauseMs === "number" ? pauseMs : pauseMs(attempt), undefined, { signal });
    }
  }
}
