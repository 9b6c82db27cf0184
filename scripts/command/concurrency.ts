/** Merges concurrent calls. */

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
