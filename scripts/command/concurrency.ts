/** Limits and merges concurrent calls. */

export type ConcurrencyLimiter = <T>(task: () => Promise<T>) => Promise<T>;

/** Returns a function that runs at most `limit` tasks at a time, and the others in the order of their arrival. */
export function createConcurrencyLimiter(limit: number): ConcurrencyLimiter {
  const waiting: (() => void)[] = [];
  let running = 0;
  return async (task) => {
    if (running < limit) running += 1;
    else await new Promise<void>((start) => waiting.push(start));
    try {
      return await task();
    } finally {
      const next = waiting.shift();
      if (next) next();
      else running -= 1;
    }
  };
}

/** Wraps a read so that calls with the same key share the one in flight. Nothing is kept once it has ended. */
export function shareInFlight<Args extends unknown[], T>(
  read: (...args: Args) => Promise<T>,
  keyOf: NoInfer<(...args: Args) => string>,
): (...args: Args) => Promise<T> {
  const inFlight = new Map<string, Promise<T>>();
  return (...args) => {
    const key = keyOf(...args);
    const result = inFlight.get(key) ?? read(...args).finally(() => inFlight.delete(key));
    inFlight.set(key, result);
    return result;
  };
}
