/**
 * Rate-limits the logging of ongoing failures. A failure is logged when it begins, changes or ends, and periodically in
 * between, instead of once per second during an outage.
 */
import type { LeaseLogger, LogLevel } from "./log";

/** Interval at which an ongoing failure is logged again, so that an operator finds it in the log's last lines. */
const REPEAT_INTERVAL_MS = 30_000;

export class FailureLog {
  private readonly log: LeaseLogger;
  private readonly now: () => number;
  private readonly ongoing = new Map<string, { event: string; since: number; loggedAt: number; times: number }>();

  constructor(log: LeaseLogger, now: () => number) {
    this.log = log;
    this.now = now;
  }

  reportFailure(
    subject: string,
    level: LogLevel,
    event: string,
    message: string,
    fields: Readonly<Record<string, unknown>>,
  ) {
    const now = this.now();
    const before = this.ongoing.get(subject);
    const same =
      before?.event === event
        ? before
        : { event, since: before?.since ?? now, loggedAt: -Infinity, times: before?.times ?? 0 };
    same.times += 1;
    this.ongoing.set(subject, same);
    if (now - same.loggedAt < REPEAT_INTERVAL_MS) return;
    same.loggedAt = now;
    this.log(level, event, message, { ...fields, times: same.times, lastsMs: Math.round(now - same.since) });
  }

  reportRecovery(subject: string) {
    const before = this.ongoing.get(subject);
    if (before === undefined) return;
    this.ongoing.delete(subject);
    this.log("info", `${subject}-answers`, `${subject} has recovered`, {
      times: before.times,
      lastedMs: Math.round(this.now() - before.since),
    });
  }
}
