/** Measures the rate of each client's market data requests, and applies the rate limit and bans. */
import type { ExchangeBehavior } from "./behavior";

const LIMITS = {
  "500-per-10s": { requests: 500, windowMs: 10_000, perEndpoint: false, peak: "per10Seconds" },
  "10-per-second": { requests: 10, windowMs: 1_000, perEndpoint: false, peak: "perSecond" },
  "1-per-second-per-endpoint": { requests: 1, windowMs: 1_000, perEndpoint: true, peak: "perSecondPerEndpoint" },
} as const;

export interface RequestRateReport {
  /** The most requests that one address sent in a sliding window, refused ones included. */
  readonly peak: Readonly<Record<(typeof LIMITS)[keyof typeof LIMITS]["peak"], number>>;
  /** Number of requests that were refused with the code 100410. */
  readonly refused: number;
}

export class RateLimiter {
  /** Times of the recent requests, and the end of a ban, by limit and client. */
  private readonly windows = new Map<string, { readonly times: number[]; bannedUntil: number }>();
  private peak = { per10Seconds: 0, perSecond: 0, perSecondPerEndpoint: 0 };
  private refused = 0;

  /** Counts a request. @returns the end of the ban if the request is refused */
  check(source: string, path: string, nowMs: number, behavior: ExchangeBehavior): number | undefined {
    let bannedUntil = behavior.bannedUntil;
    let exceeded = false;
    for (const [name, limit] of Object.entries(LIMITS)) {
      const key = `${name} ${source} ${limit.perEndpoint ? path : ""}`;
      const window = this.windows.get(key) ?? { times: [], bannedUntil: 0 };
      this.windows.set(key, window);
      window.times.push(nowMs);
      while (window.times[0] <= nowMs - limit.windowMs) window.times.shift();
      this.peak[limit.peak] = Math.max(this.peak[limit.peak], window.times.length);

      if (name !== behavior.rateLimit) continue;
      exceeded = window.times.length > limit.requests;
      if (exceeded && window.bannedUntil <= nowMs) window.bannedUntil = nowMs + behavior.banMs;
      bannedUntil = Math.max(bannedUntil, window.bannedUntil);
    }
    if (!exceeded && bannedUntil <= nowMs) return undefined;
    this.refused += 1;
    return bannedUntil;
  }

  report(): RequestRateReport {
    return { peak: { ...this.peak }, refused: this.refused };
  }

  /** Clears the figures, and lifts the bans that the rate limit started. */
  reset(): void {
    this.windows.clear();
    this.peak = { per10Seconds: 0, perSecond: 0, perSecondPerEndpoint: 0 };
    this.refused = 0;
  }
}
