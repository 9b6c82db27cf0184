/**
 * A clock that keeps counting while the machine is suspended, and that cannot be set. During a suspend, timers and the
 * monotonic clock stop, but the Consul session's TTL does not.
 */
import { closeSync, openSync, readSync } from "node:fs";

/** Linux's time since boot, including suspends, with a resolution of 10 ms. */
const UPTIME_FILE = "/proc/uptime";

/** Returns a clock that reads the milliseconds since boot, or undefined if the uptime file cannot be read. */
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
      // Returning undefined makes the caller use only the monotonic clock.
    }
    return undefined;
  };
}

/** Threshold for a wall-clock jump. A smaller difference from the monotonic clock is rounding or clock slewing. */
const MIN_GAP_MS = 50;

/**
 * Returns a substitute for the boot clock on macOS, which has no /proc: monotonic milliseconds plus every forward jump
 * of the wall clock. A suspend is such a jump. Setting the clock forward is one too, but only ends the lease early.
 * Setting the clock back has no effect.
 */
export function createEstimatedUptimeClock({
  monotonic = () => performance.now(),
  wall = () => Date.now(),
}: { monotonic?: () => number; wall?: () => number } = {}): () => number {
  let before = monotonic();
  let lastWall = wall();
  let gaps = 0;
  return () => {
    // The monotonic interval encloses both wall-clock readings, so a pause between readings never counts as a jump.
    const [start, wallNow, end] = [monotonic(), wall(), monotonic()];
    const gap = wallNow - lastWall - (end - before);
    if (gap > MIN_GAP_MS) gaps += gap;
    [before, lastWall] = [start, wallNow];
    return end + gaps;
  };
}

/**
 * Returns a clock that counts milliseconds from this call and never runs backwards. It combines the monotonic clock,
 * which is more precise, with the boot clock, which counts suspends. Both sources return milliseconds.
 */
export function createSuspendAwareClock({
  monotonic = () => performance.now(),
  boot = process.platform === "linux" ? openBootClock() : createEstimatedUptimeClock(),
}: { monotonic?: () => number; boot?: () => number | undefined } = {}): () => number {
  // Always read the boot clock first, so that a pause between the two readings does not count as a suspend.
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
