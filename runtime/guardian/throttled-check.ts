/** Throttles periodic checks of Nomad jobs. */

/**
 * Returns a function that checks all jobs in parallel. That function does nothing if its previous run is still in
 * progress, or started less than `intervalMs` ago.
 */
export function createThrottledCheck(
  ids: readonly string[],
  intervalMs: number,
  steadyNow: () => number,
  checkJob: (id: string) => Promise<void>,
): () => Promise<void> {
  let startedAt = -Infinity;
  let isRunning = false;
  return async () => {
    if (isRunning || steadyNow() - startedAt < intervalMs) return;
    isRunning = true;
    startedAt = steadyNow();
    try {
      await Promise.all(ids.map(checkJob));
    } finally {
      isRunning = false;
    }
  };
}
