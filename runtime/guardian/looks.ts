/** Throttles periodic checks of Nomad jobs. */

/**
 * Returns a function that checks all jobs in parallel. That function does nothing if its previous run is still in
 * progress, or started less than `intervalMs` ago.
 */
export function looks(
  ids: readonly string[],
  intervalMs: number,
  now: () => number,
  lookAt: (id: string) => Promise<void>,
): () => Promise<void> {
  let nextAt = -Infinity;
  let looking = false;
  return async () => {
    if (looking || now() < nextAt) return;
    looking = true;
    nextAt = now() + intervalMs;
    try {
      await Promise.all(ids.map(lookAt));
    } finally {
      looking = false;
    }
  };
}
