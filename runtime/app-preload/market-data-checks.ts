/** Periodically compares the stored market data with the exchange's and repairs it, following the feeds' schedule. */
import type { MarketDataReport } from "../../contracts/market-data-report";
import type { Feed } from "../../contracts/markets";
import { describeError } from "../shared/errors";
import type { AppMarketDataFunctions } from "./app-functions";
import type { MarketDataSpotChecker } from "./comparison";
import type { MarketDataRepair } from "./market-data-repair";
import { MINUTE_MS, sleepUnref } from "./time";

const ROUND_MS = 5 * MINUTE_MS;
/** How overdue a periodic comparison with the exchange may be before the last result expires and an alert is sent. */
const GRACE_MS = 10 * MINUTE_MS;
/** How often a long repair checks whether the operator has paused the feeds, and reports its progress. */
const REFRESH_MS = 15_000;

export interface MarketDataCheckCallbacks {
  /** Receives the changed fields of the market data report. */
  report(change: Partial<MarketDataReport>): void;
  /** Receives an alert message when the market data checks are overdue, or undefined to clear the alert. */
  problem(text: string | undefined): void;
}

export class MarketDataChecks {
  private failure = "it has not finished";
  private alertTimer: NodeJS.Timeout | undefined;
  /** Whether the last comparison of stored market data with the exchange's produced a result. */
  private hasCompared = false;
  private isPaused = false;
  private refreshedAt = 0;
  private roundMs = ROUND_MS;
  private fundingCheckedAt = -Infinity;

  /**
   * @param repair Repairs stored market data. Undefined if the operator has turned repairs off.
   * @param pollIntervalMs The app's poll interval for a feed that has none of its own.
   * @param reviewGapEvents Resolves the app's data gap events whose candles are now stored, and returns the others.
   */
  constructor(
    private readonly app: Pick<AppMarketDataFunctions, "getIngestionConfig">,
    private readonly comparison: Pick<MarketDataSpotChecker, "run">,
    private readonly repair: Pick<MarketDataRepair, "run" | "describeProgress"> | undefined,
    private readonly pollIntervalMs: number,
    private readonly results: MarketDataCheckCallbacks,
    private readonly reviewGapEvents: () => Promise<MarketDataReport["openGaps"]>,
  ) {}

  async run(): Promise<never> {
    this.postponeAlert();
    let began = -Infinity;
    for (; ; await sleepUnref(REFRESH_MS)) {
      try {
        await this.refresh();
        // Retry a failed comparison with the exchange sooner, because `gvfx status` and releases wait for its result.
        const waitMs = this.hasCompared ? this.roundMs : this.roundMs / 5;
        if (this.isPaused) this.postponeAlert();
        else if (Math.abs(Date.now() - began) >= waitMs) await this.runRound((began = Date.now()));
      } catch (error) {
        const failure = describeError(error);
        if (failure !== this.failure) console.error(`gvfx: the market data check failed: ${failure}`);
        this.failure = failure;
      }
    }
  }

  private async runRound(began: number): Promise<void> {
    const funding = await this.readSchedule("funding");
    const withFunding = !funding.isPaused && Math.abs(began - this.fundingCheckedAt) >= funding.intervalMs;
    if (withFunding) this.fundingCheckedAt = began;
    let comparisonError: string | undefined;
    try {
      const result = await this.comparison.run(withFunding);
      const at = Date.now();
      this.results.report({ comparison: { ...result, at, validUntil: at + this.roundMs + GRACE_MS }, comparisonError });
    } catch (error) {
      comparisonError = describeError(error);
      this.results.report({ comparisonError });
    }
    this.hasCompared = comparisonError === undefined;
    try {
      const deadline = began + (this.hasCompared ? ROUND_MS : MINUTE_MS) - REFRESH_MS;
      await this.repair?.run(deadline, withFunding, async () => {
        if (Math.abs(Date.now() - this.refreshedAt) >= REFRESH_MS) await this.refresh();
        return !this.isPaused;
      });
    } finally {
      this.results.report({ repair: this.repair?.describeProgress() });
      this.results.report({ openGaps: await this.reviewGapEvents() });
    }
    if (comparisonError) throw new Error(comparisonError);
    this.postponeAlert();
  }

  private async readSchedule(feed: Feed): Promise<{ isPaused: boolean; intervalMs: number }> {
    const config = await this.app.getIngestionConfig("bingx", null, feed);
    const intervalMs = (config?.refresh_interval_seconds ?? this.pollIntervalMs / 1_000) * 1_000;
    return { isPaused: Boolean(config) && !config?.enabled, intervalMs };
  }

  private async refresh(): Promise<void> {
    const { isPaused, intervalMs } = await this.readSchedule("candles");
    const roundMs = Math.max(ROUND_MS, intervalMs);
    const hasChanged = roundMs !== this.roundMs;
    [this.isPaused, this.roundMs, this.refreshedAt] = [isPaused, roundMs, Date.now()];
    if (hasChanged) this.postponeAlert();
    this.results.report({ isPaused: this.isPaused, repair: this.repair?.describeProgress() });
  }

  /** Restarts the timer that alerts on overdue market data checks. A separate timer also catches a check that hangs. */
  private postponeAlert(): void {
    const limitMs = this.roundMs + GRACE_MS;
    this.failure = "it has not finished";
    this.results.problem(undefined);
    clearTimeout(this.alertTimer);
    this.alertTimer = setTimeout(
      () =>
        this.results.problem(
          `Market data was not compared with the exchange and repaired for ${Math.round(limitMs / MINUTE_MS)} minutes, ` +
            `so candles may be wrong (${this.failure}). Fix: see docs/guides/backfill.md, Comparison and repair`,
        ),
      Math.min(limitMs, 2 ** 31 - 1),
    ).unref();
  }
}
