/** Doubles of alert destinations that are slow, or limit their messages. */
import type { Destination } from "./simulation";

const DAY_MS = 86_400_000;
/** The number of messages that ntfy.sh accepts from a visitor in a day. */
export const NTFY_DAILY_QUOTA = 250;

/** Receives each message at once, but answers later. */
export const answerAfter =
  (delayMs: number): Destination =>
  () => ({ status: 200, delayMs });

/** Accepts `quota` messages in each UTC day, and answers further ones with status 429. */
export function limitDaily(quota: number): Destination {
  const counts = new Map<number, number>();
  return (_, now) => {
    const day = Math.floor(now / DAY_MS);
    counts.set(day, (counts.get(day) ?? 0) + 1);
    return counts.get(day)! <= quota ? { status: 200 } : { status: 429, body: { error: "daily quota reached" } };
  };
}
