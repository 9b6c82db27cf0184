/** Compares the app's positions with the exchange's through each API replica (docs/guides/trading.md#positions). */
import { describeError } from "../shared/errors";
import { isForbidden } from "../shared/http";
import type { AllocationWithPorts } from "../shared/nomad-types";
import { formatPositionSize, toExchangeSymbol, type PositionComparison } from "../shared/position-comparison";
import { isRunningAllocation } from "./allocations";
import type { ClockAndLogger } from "./clock-and-logger";
import type { PositionComparisonSettings } from "./config";
import type { PositionMetrics } from "./metrics";
import type { HealthObserver } from "./observer";
import { joinWithLimit } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { listMismatchedPositions, reportPositionMismatches } from "./position-books";
import {
  isPositionComparisonComplete,
  readPositionsFromReplica,
  type ReplicaPositionsResult,
} from "./position-readings";
import { ExchangeRejectionMonitor } from "./position-rejections";
import type { LastKnownExchangePositions, PersistedMonitorState } from "./state";
import { createThrottledCheck } from "./throttled-check";

const CHECK_INTERVAL_MS = 30_000;
/** How long the positions may go without a complete comparison before a warning. */
const WARN_AFTER_MS = 300_000;
/** Interval at which unchanged trading positions are stored again, so that outage alerts quote a recent timestamp. */
const STORE_TIME_EVERY_MS = 600_000;
/** Maximum number of trading positions listed in an alert: long and short for the eight default pairs. */
const MAX_NAMED_POSITIONS = 16;
const MAX_ERROR_LENGTH = 200;

export class PositionMonitor {
  private readonly state: NonNullable<PersistedMonitorState["positions"]>;
  private readonly rejections: ExchangeRejectionMonitor;
  private readonly checkIfDue: () => Promise<void>;
  private lacksTrades = false;
  private replicas: AllocationWithPorts[] = [];
  /** The most complete position comparison that any API replica returned in the last check. */
  private latest: PositionComparison | undefined;
  private known: LastKnownExchangePositions | undefined;
  private comparedAt: number | undefined;

  /** @param settings undefined if the environment does not compare positions */
  constructor(
    private readonly settings: PositionComparisonSettings | undefined,
    private readonly apiToken: string,
    private readonly observer: HealthObserver,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
    memory: PersistedMonitorState,
  ) {
    this.state = memory.positions ??= {};
    this.rejections = new ExchangeRejectionMonitor(pages, runtime.steadyNow);
    this.checkIfDue = createThrottledCheck(["positions"], CHECK_INTERVAL_MS, runtime.steadyNow, () =>
      this.compare().catch((error: unknown) => {
        this.latest = undefined;
        this.reportUnread([], describeError(error), isForbidden(error));
      }),
    );
  }

  async check(): Promise<void> {
    // Skip the comparison until Consul has been read, because a data move or a restore may be running.
    if (this.observer.latest.owner !== undefined) await this.checkIfDue();
  }

  private async compare(): Promise<void> {
    const { settings, apiToken } = this;
    if (!settings) return this.stop("the comparison of positions is turned off");
    if (this.pauseInDowntime()) return;
    this.lacksTrades = !(await this.holdsTrades(settings));
    if (this.lacksTrades) return this.stop("the platform's database does not hold the trades");
    const replicas = await this.listReplicas(settings);
    const readings = await Promise.all(
      replicas.map((replica) =>
        readPositionsFromReplica(replica, { apiToken, exclude: settings.exclude }, this.runtime.steadyNow),
      ),
    );
    if (this.pauseInDowntime()) return;
    // Assume that an unresponsive replica has the exchange's API key, unless no replica had it before.
    const lacksKey = ({ hasNoKey, comparison }: ReplicaPositionsResult): boolean =>
      hasNoKey || (this.state.hasKey === false && !comparison);
    if (readings.some(({ hasNoKey }) => hasNoKey) && readings.every(lacksKey)) {
      this.stop("the API has no key for the exchange");
      this.state.hasKey = false;
      return;
    }

    this.latest = undefined;
    for (const { comparison, receivedAt } of readings.toSorted((a, b) => a.receivedAt - b.receivedAt))
      if (comparison) this.record(comparison, receivedAt, settings);
    this.rejections.update(readings, this.state.isLive !== false);
    if (!this.latest || !isPositionComparisonComplete(this.latest))
      return this.reportUnread(readings, "no replica of the API runs");
    this.pages.resolve("positions:unread", "Resolved: the positions are compared again.");
  }

  /** Returns whether to skip the comparison, because the app's data may be replaced during a planned downtime. */
  private pauseInDowntime(): boolean {
    if (!this.observer.claims.isInDowntime()) return false;
    this.latest = undefined;
    return true;
  }

  private async holdsTrades({ dataMoveKey }: PositionComparisonSettings): Promise<boolean> {
    const { observer } = this;
    if (dataMoveKey === undefined || observer.latest.traffic === "nomad") return true;
    return (await observer.readValue(dataMoveKey)) === "pass";
  }

  /** Returns the API's running allocations. While Nomad's servers are down, returns the last known list. */
  private async listReplicas({ job }: PositionComparisonSettings): Promise<AllocationWithPorts[]> {
    try {
      this.replicas = (await this.observer.nomad.listAllocationsWithPorts([job])).filter(isRunningAllocation);
    } catch (error) {
      if (this.replicas.length === 0) throw error;
    }
    return this.replicas;
  }

  /** Resolves the open position alerts as "no longer checked", and forgets the known positions. */
  private stop(reason: string): void {
    for (const id of this.pages.listIds("positions:"))
      this.pages.resolve(id, `No longer checked: ${reason}. The fault (${id}) may remain.`);
    this.latest = this.known = this.comparedAt = undefined;
    Object.assign(this.state, { hasKey: undefined, isLive: undefined, known: undefined });
  }

  private record(comparison: PositionComparison, receivedAt: number, { exclude }: PositionComparisonSettings): void {
    const { state } = this;
    state.hasKey = true;
    state.isLive = comparison.isLive ?? state.isLive;
    reportPositionMismatches(this.pages, comparison, exclude);
    if (isPositionComparisonComplete(comparison)) this.comparedAt = receivedAt;
    if (isPositionComparisonComplete(comparison) || !this.latest) this.latest = comparison;
    if (comparison.errors.exchange !== undefined) return;
    const positions = comparison.positions.flatMap(({ symbol, side, exchange: size }) =>
      size ? [{ symbol, side, size }] : [],
    );
    const at = this.runtime.now() - (this.runtime.steadyNow() - receivedAt);
    this.known = { at, positions };
    const isSame = JSON.stringify(positions) === JSON.stringify(state.known?.positions);
    if (!isSame || Math.abs(at - (state.known?.at ?? 0)) >= STORE_TIME_EVERY_MS) state.known = this.known;
  }

  /**
   * Warns that the positions cannot be compared.
   * @param otherCause the cause to name if no reading has an error
   * @param isDenied whether the guardian's token lacks a permission
   */
  private reportUnread(readings: readonly ReplicaPositionsResult[], otherCause: string, isDenied = false): void {
    const causes = readings.flatMap(({ error, comparison }) => [
      ...(error ? [error] : []),
      ...Object.entries(comparison?.errors ?? {}).map(([source, text]) => `the ${source}: ${text}`),
    ]);
    const texts = [...new Set(causes.length > 0 ? causes : [otherCause])].map((it) => it.slice(0, MAX_ERROR_LENGTH));
    const fix = isDenied ? "gvfx deploy foundation" : "run gvfx trading status, and compare them at the exchange";
    const summary =
      `The app's positions could not be compared with the exchange's for ${WARN_AFTER_MS / 60_000} minutes, ` +
      `so a difference would go unnoticed (${joinWithLimit(texts, 2, "; ")}). Fix: ${fix}`;
    const facts = { condition: "unread" };
    this.pages.raise("positions:unread", "positions", { severity: "warning", summary, facts, delayMs: WARN_AFTER_MS });
  }

  /**
   * Describes the open trading positions for an outage alert. Returns undefined if positions are not compared with the
   * exchange's.
   */
  describeKnownPositions(): string | undefined {
    if (!this.settings || this.lacksTrades || this.state.hasKey === false) return undefined;
    const known = this.known ?? this.state.known;
    if (!known) return "The open positions are unknown. Any that are open can be closed only at the exchange.";
    const excluded = this.settings.exclude.map(toExchangeSymbol);
    const scope = excluded.length > 0 ? ", apart from excluded symbols" : "";
    const time = `${new Date(known.at).toISOString().slice(0, 19).replace("T", " ")} UTC${scope}`;
    const open = known.positions
      .filter(({ symbol }) => !excluded.includes(symbol))
      .map(({ symbol, side, size }) => `${symbol} ${side} ${formatPositionSize(size)}`);
    if (open.length === 0) return `No position was open at the exchange at ${time}.`;
    const list = joinWithLimit(open, MAX_NAMED_POSITIONS, ", ");
    return `Open positions at ${time}: ${list}. They can be closed only at the exchange.`;
  }

  collectMetrics(): PositionMetrics {
    const { latest, comparedAt, state } = this;
    const differing = listMismatchedPositions(this.pages);
    return {
      isEnabled: this.settings && !this.lacksTrades ? state.hasKey : false,
      positions: latest?.positions ?? [],
      differing: differing.length > 0 || (latest && isPositionComparisonComplete(latest)) ? differing : undefined,
      unsettled: latest && latest.errors.app === undefined ? latest.unsettled.length : undefined,
      ageSeconds: comparedAt === undefined ? undefined : (this.runtime.steadyNow() - comparedAt) / 1_000,
    };
  }
}
