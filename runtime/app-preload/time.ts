/** Time units, and a pause that does not keep the process alive. */
export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;

export const toIso = (ms: number): string => new Date(ms).toISOString();

export function sleepUnref(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}
