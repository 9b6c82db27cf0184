/**
 * A clock that goes on while the machine is suspended, and that cannot be set.
 * In a suspend, timers and the monotonic clock stand still, but a session does not.
 */
import { closeSync, openSync, readSync } from "node:fs";

/** Linux's time since boot, suspends included, with hundredths of a second. */
const UPTIME_FILE = "/proc/uptime";

/** @returns milliseconds since boot; undefined where the system does not say */
function openBootClock(path = UPTIME_FILE): () => number | undefined {
  let file = -1;
  try {
    file = openSync(path, "r");
  } catch {
    return () => undefined;
  }
  const buffer = Buffer.alloc(64);
  return () => {
    try {
      const seconds = Number(buffer.toString("latin1", 0, readSync(file, buffer, 0, buffer.length, 0)).split(" ")[0]);
      if (Number.isFinite(seconds)) return seconds * 1000;
      closeSync(file);
    } catch {
      // Below: the monotonic clock alone.
    }
    return undefined;
  };
}

/** Less is rounding, or the wall clock's slewing. */
const MIN_GAP_MS = 50;

/**
 * For macOS, which has no /proc: monotonic time plus every leap forward of the wall clock. A suspend is such a leap.
 * So is a clock that is set forward, which only ends the lease early. One that is set back changes nothing.
 * @returns milliseconds
 */
export function estimatedBootClock({
  monotonic = () => performance.now(),
  wall = () => Date.now(),
}: { monotonic?: () => number; wall?: () => number } = {}): () => number {
  let before = monotonic();
  let lastWall = wall();
  let gaps = 0;
  return () => {
    // The monotonic readings enclose both of the wall clock, so a pause between two readings is no gap.
    const [start, wallNow, end] = [monotonic(), wall(), monotonic()];
    const gap = wallNow - lastWall - (end - before);
    if (gap > MIN_GAP_MS) gaps += gap;
    [before, lastWall] = [start, wallNow];
    return end + gaps;
  };
}

/**
 * Combines two clocks: the monotonic clock is finer, the time since boot counts
 * suspends. Never goes back.
 * @param sources milliseconds each
 * @returns milliseconds since the start
 */
export function suspendAwareClock({
  monotonic = () => performance.now(),
  boot = process.platform === "linux" ? openBootClock() : estimatedBootClock(),
}: { monotonic?: () => number; boot?: () => number | undefined } = {}): () => number {
  // In this order, here and below: a pause between the two readings must not count as a suspend.
  const bootStart = boot();
  const start = monotonic();
  let suspended = 0;
  let last = 0;
  return () => {
    const bootNow = boot();
    const elapsed = monotonic() - start;
    if (bootStart !== undefined && bootNow !== undefined)
      suspended = Math.max(suspended, bootNow - bootStart - elapsed);
    last = Math.max(last, elapsed + suspended);
    return last;
  };
}
