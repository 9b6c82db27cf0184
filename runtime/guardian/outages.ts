/**
 * Pages for outages that stop ingestion, trading or serving. Depends neither on Prometheus nor on a completed round of
 * the rollback triggers.
 */
import { blocksMarketData, judgeNomadWorkerHealth, listOutageFindings, type OutageFinding } from "./findings";
import { describeError } from "../shared/errors";
import { IncidentTracker, type IncidentNotifier, type OpenIncident } from "./incident";
import type { CutoverLedgerWriter } from "./ledger";
import type { HealthCheckResults, HealthObserver } from "./observer";
import type { OutageDetectionSettings } from "./config";
import type { HaltAnnouncement, TradingHaltEnforcer } from "./trading-halt";
import type { ClockAndLogger } from "./clock-and-logger";
import type { HandledPauses } from "./agent-pauses";
import type { MarketDataPages } from "./market-data-pages";
import type { Checkpoint } from "./monitoring-gaps";
import type { OpenPage, OpenPageRegister, PageSource } from "./open-pages";
import type { PositionState } from "./position-state";

interface StoredIncidentState {
  outage?: OpenIncident;
  halt?: OpenIncident;
  legacy?: { lease: boolean; data: boolean };
  announced?: HaltAnnouncement;
  pauses?: HandledPauses;
  marketData?: MarketDataPages;
  positions?: PositionState;
  pages?: OpenPage[];
}

/** How long after an outage high error ratios are attributed to it. The ratios cover a five-minute window. */
const OUTAGE_AFTERMATH_MS = 360_000;

/**
 * Returns whether this guardian's container has outlived its allocation, which can happen when Docker crashes. Nomad
 * then revokes the token, removes the socket and starts another guardian. The orphan would report healthy servers as
 * down.
 */
const isOrphaned = ({ consul = "", nomad = "" }: HealthCheckResults["errors"]): boolean =>
  consul.endsWith("answered 403") && nomad.startsWith("ENOENT");

export class OutageMonitor implements PageSource {
  private readonly settings: OutageDetectionSettings;
  private readonly now: () => number;
  private readonly log: ClockAndLogger["log"];
  private readonly outage: IncidentTracker;
  /**
   * The incident for the app's kill switch. It is separate from the outage incident, because the operator may leave the
   * switch on for days.
   */
  private readonly halt: IncidentTracker;
  /**
   * Whether the legacy worker has been seen holding the lease, and delivering market data. It may run without the
   * lease, so losing either counts as an outage only after it has been seen.
   */
  private legacy = { lease: false, data: false };
  findings: OutageFinding[] = [];
  /** Stored with the incidents, so that a pause of the agent pages once. */
  readonly handledPauses: HandledPauses = {};
  readonly marketDataPages: MarketDataPages = {};
  readonly positionState: PositionState = {};
  trading: ReturnType<typeof judgeNomadWorkerHealth> | undefined;
  private dataExpectedSince: number;
  private legacyUnleasedSince: number;
  private stoppedAt = -Infinity;
  /** Whether this guardian has, since it started, seen the platform either healthy or with all faults reported. */
  caughtUp = false;
  /** The incident state as stored in the Nomad variable, or undefined until it has been read. */
  private stored: string | undefined;
  private syncing = false;
  private syncError = "";

  constructor(
    readonly observer: HealthObserver,
    { now, log }: ClockAndLogger,
    notify: IncidentNotifier,
    private readonly ledger: Pick<CutoverLedgerWriter, "append">,
    readonly tradingHalt: TradingHaltEnforcer,
    private readonly pages?: Pick<OpenPageRegister, "inherit" | "listForSuccessor">,
    describePositions?: () => string | undefined,
  ) {
    this.settings = observer.settings.outages;
    this.now = now;
    this.log = log;
    this.outage = new IncidentTracker(this.settings, now, notify, describePositions);
    this.halt = new IncidentTracker(this.settings, now, notify);
    this.dataExpectedSince = now();
    this.legacyUnleasedSince = now();
  }

  evaluate(): void {
    const { latest: seen, claims } = this.observer;
    if (isOrphaned(seen.errors)) return;
    const now = this.now();
    const state = { downtime: claims.isInDowntime(), complete: this.observer.hasAllResults() };
    if (seen.owner !== undefined) this.trackLegacyWorker(seen);
    const expected =
      seen.owner === "legacy" ? this.legacy : { lease: seen.owner !== undefined, data: seen.owner === "nomad" };
    this.findings = listOutageFindings(seen, this.settings, {
      ...expected,
      silentMs: now - Math.max(seen.dataChangedAt, this.dataExpectedSince),
    });
    // While market data is not expected or cannot arrive, keep restarting the no-data timer, so that the worker later
    // gets the full time limit to reconnect. If missing data was already paged, only new data ends that page.
    if (
      (state.downtime || seen.owner !== "nomad" || this.findings.some(blocksMarketData)) &&
      !this.outage.open?.paged.includes("data")
    )
      this.dataExpectedSince = now;
    this.outage.update(this.findings, state);
    // Announce a trading halt only after the previous guardian's last announcement has been read from Nomad, or that
    // read has failed, so that the alert is not sent twice.
    if (this.hasTriedToLoad()) this.tradingHalt.announce();
    // A halt that the operator ordered has its own alert.
    const ordered = this.tradingHalt.halt !== undefined;
    this.halt.update(
      seen.killSwitch && !ordered
        ? [
            {
              id: "kill-switch",
              mayBePlanned: true,
              text: `Trading is halted: the app's kill switch is on (${seen.killSwitch})`,
            },
          ]
        : [],
      { ...state, complete: state.complete && !state.downtime && !ordered && !seen.errors["kill-switch"] },
    );
    if (state.downtime || this.outage.open?.stopped) this.stoppedAt = now;
    this.caughtUp ||=
      state.complete && !this.outage.pending && !this.halt.pending && (state.downtime || !this.awaitsData(seen));

    const trading = judgeNomadWorkerHealth(seen, this.findings);
    if (trading.verdict !== this.trading?.verdict) this.ledger.append("trading", trading);
    this.trading = trading;
  }

  /**
   * Returns whether the guardian still needs new market data as proof that a worker runs. A held lease and fresh data
   * are no proof, because both outlast a worker that died in a short power cut.
   */
  private awaitsData({ owner, dataAdvanced }: HealthCheckResults): boolean {
    const streams = owner === "nomad" && this.settings.maxSilenceMs !== undefined;
    return (
      streams && !dataAdvanced && !this.findings.some((finding) => finding.id === "data" || blocksMarketData(finding))
    );
  }

  private trackLegacyWorker({ owner, leaseHeld = false, fresh = false, dataChangedAt }: HealthCheckResults): void {
    const owns = owner === "legacy";
    if (!owns || leaseHeld) this.legacyUnleasedSince = this.now();
    const runsWithoutLease = dataChangedAt > this.legacyUnleasedSince + this.settings.pageAfterMs;
    const missed = this.listReportedFindings().includes("worker");
    this.legacy = {
      lease: owns && !runsWithoutLease && (this.legacy.lease || leaseHeld || missed),
      data: owns && (this.legacy.data || fresh),
    };
  }

  /** Returns whether the previous guardian's incidents have been read, or that read has failed. */
  hasTriedToLoad(): boolean {
    return this.stored !== undefined || this.syncError !== "";
  }

  hasLoaded(): boolean {
    return this.stored !== undefined;
  }

  /** Returns whether a reported or planned outage explains high error ratios and stale feeds. */
  explainsErrors(): boolean {
    return (
      this.now() - this.stoppedAt < OUTAGE_AFTERMATH_MS ||
      this.findings.some(({ mayBePlanned: plannable }) => plannable)
    );
  }

  /** Returns whether the Prometheus alert with these labels would duplicate an outage page. */
  coversAlert({ alertname, node }: Record<string, string>): boolean {
    if (alertname === "NodeAway")
      return this.outage.open?.causes.some((id) => id === `node:${node}` || id === "consul") ?? false;
    return alertname === "Outage" || (["ErrorsForUsers", "FeedsSilent"].includes(alertname) && this.explainsErrors());
  }

  /** Returns why the guardian cannot observe the platform, or undefined if it can read both Consul and Nomad. */
  findObservationFailure(): string | undefined {
    const { errors } = this.observer.latest;
    const id = ["consul", "nomad"].find((name) => !(name in errors) || errors[name]);
    return id && `${id} cannot be read`;
  }

  /** Returns the IDs of the reported findings that have not recovered. */
  listReportedFindings(): string[] {
    return [...(this.outage.open?.paged ?? []), ...(this.halt.open?.paged ?? [])];
  }

  /**
   * Stores open incidents in a Nomad variable, so that a replacement guardian resolves them instead of paging again.
   * The first call loads them instead.
   * @param delivered Whether the alert queue is empty. Nothing is stored otherwise, because a page that is stored but
   * not delivered could be lost.
   * @param checkpoint Stored with the incidents. MonitoringGapMonitor reads it.
   */
  async syncIncidents(delivered: boolean, checkpoint?: Checkpoint): Promise<void> {
    if (this.syncing) return;
    this.syncing = true;
    const { nomad } = this.observer;
    const path = this.settings.variable;
    try {
      const state = JSON.stringify({
        outage: this.outage.open,
        halt: this.halt.open,
        legacy: this.legacy,
        announced: this.tradingHalt.announced,
        pauses: this.handledPauses,
        marketData: this.marketDataPages,
        positions: this.positionState,
        pages: this.pages?.listForSuccessor(),
        checkpoint,
      });
      if (this.stored === undefined) {
        this.stored = String((await nomad.readVariable(path))?.Items?.state ?? "{}");
        const previous: StoredIncidentState = JSON.parse(this.stored);
        const { outage, halt, legacy = this.legacy, announced, pauses, marketData, positions, pages = [] } = previous;
        this.outage.resume(outage);
        this.halt.resume(halt);
        this.legacy = legacy;
        Object.assign(this.handledPauses, pauses);
        Object.assign(this.marketDataPages, marketData);
        // If the first read failed, this guardian may already know more.
        Object.assign(this.positionState, { ...positions, ...this.positionState });
        this.tradingHalt.announced ??= announced;
        this.pages?.inherit(pages);
      } else if (delivered && state !== this.stored) {
        await nomad.writeVariable(path, { state });
        this.stored = state;
      }
      this.syncError = "";
    } catch (error) {
      if (describeError(error) !== this.syncError)
        this.log(
          "warning",
          `open incidents cannot be stored, so a restart would page for them again: ${describeError(error)}`,
        );
      this.syncError = describeError(error);
    } finally {
      this.syncing = false;
    }
  }

  listOpenPages(): OpenPage[] {
    return this.listReportedFindings().map((id) => {
      const text =
        id === "kill-switch"
          ? "The app's kill switch is on. Fix: switch it off in the app when it is safe to trade"
          : this.findings.find((finding) => finding.id === id)?.text;
      return {
        id: `outage:${id}`,
        severity: "critical",
        summary: text ?? `The recovery of ${id} is not confirmed yet`,
      };
    });
  }
}
