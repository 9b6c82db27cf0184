/** Looks at each of some jobs, unless that is not due yet or still goes on. */

/** @param intervalMs no two looks are closer */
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
