/** Pages for whatever stops ingestion, trading or serving. Needs neither Prometheus nor a finished round of the rollback triggers. */
import { blocksData, judgeTrading, listFindings, type Finding } from "./findings";
import { describe } from "./http";
import { Incident, type Notify, type OpenIncident } from "./incident";
import type { Ledger, Variable } from "./ledger";
import type { Observation, Observer, OutageSettings } from "./observer";
import type { Announcement, TradingHalt } from "./trading-halt";
import type { Runtime } from "./watch";

interface StoredState {
  outage?: OpenIncident;
  halt?: OpenIncident;
  legacy?: { lease: boolean; data: boolean };
  announced?: Announcement;
}

/** Error ratios cover five minutes, so they outlast an outage by that much. */
const AFTERMATH_MS = 360_000;

/**
 * A container can outlive its allocation when the engine crashes. Nomad then revokes its token, removes its socket and starts
 * another guardian. This one would report healthy servers as down.
 */
const isOrphaned = ({ consul = "", nomad = "" }: Observation["errors"]): boolean =>
  consul.endsWith("answered 403") && nomad.startsWith("ENOENT");

export class Outages {
  private readonly settings: OutageSettings;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  private readonly outage: Incident;
  /** Separate, because the operator may leave the kill switch on for days. */
  private readonly halt: Incident;
  /** A legacy worker may run without the lease: only a sign of life that it has shown can be missed. */
  private legacy = { lease: false, data: false };
  findings: Finding[] = [];
  trading: ReturnType<typeof judgeTrading> | undefined;
  private dataExpectedSince: number;
  private legacyUnleasedSince: number;
  private stoppedAt = -Infinity;
  /** Since it started, this guardian has seen a healthy platform, or one whose faults were all reported. */
  caughtUp = false;
  /** The state as Nomad has it; undefined until it was read. */
  private stored: string | undefined;
  private syncing = false;
  private syncError = "";

  constructor(
    readonly observer: Observer,
    { now, log }: Runtime,
    notify: Notify,
    private readonly ledger: Pick<Ledger, "append">,
    readonly tradingHalt: TradingHalt,
  ) {
    this.settings = observer.settings.outages;
    this.now = now;
    this.log = log;
    this.outage = new Incident(this.settings, now, notify);
    this.halt = new Incident(this.settings, now, notify);
    this.dataExpectedSince = now();
    this.legacyUnleasedSince = now();
  }

  evaluate(): void {
    const { latest: seen, claims } = this.observer;
    if (isOrphaned(seen.errors)) return;
    const now = this.now();
    const state = { downtime: claims.inDowntime(), complete: this.observer.complete() };
    if (seen.owner !== undefined) this.trackLegacy(seen);
    const expected =
      seen.owner === "legacy" ? this.legacy : { lease: seen.owner !== undefined, data: seen.owner === "nomad" };
    this.findings = listFindings(seen, this.settings, {
      ...expected,
      silentMs: now - Math.max(seen.dataChangedAt, this.dataExpectedSince),
    });
    // A worker gets the whole limit to reconnect. Silence that was already reported ends only with new data.
    if (
      (state.downtime || seen.owner !== "nomad" || this.findings.some(blocksData)) &&
      !this.outage.open?.paged.includes("data")
    )
      this.dataExpectedSince = now;
    this.outage.update(this.findings, state);
    // Waits for the previous guardian's last announcement, unless Nomad cannot provide it.
    if (this.stored !== undefined || this.syncError) this.tradingHalt.announce();
    // An operator's halt has its own alert.
    const ordered = this.tradingHalt.halt !== undefined;
    this.halt.update(
      seen.killSwitch && !ordered
        ? [
            {
              id: "kill-switch",
              plannable: true,
              text: `Trading is halted: the app's kill switch is on (${seen.killSwitch})`,
            },
          ]
        : [],
      { ...state, complete: state.complete && !state.downtime && !ordered && !seen.errors["kill-switch"] },
    );
    if (state.downtime || this.outage.open?.stopped) this.stoppedAt = now;
    this.caughtUp ||=
      state.complete && !this.outage.pending && !this.halt.pending && (state.downtime || !this.awaitsData(seen));

    const trading = judgeTrading(seen, this.findings);
    if (trading.verdict !== this.trading?.verdict) this.ledger.append("trading", trading);
    this.trading = trading;
  }

  /** A dead worker's lease and fresh data outlast a short power cut, so only new data shows that a worker runs. */
  private awaitsData({ owner, dataAdvanced }: Observation): boolean {
    const streams = owner === "nomad" && this.settings.maxSilenceMs !== undefined;
    return streams && !dataAdvanced && !this.findings.some((finding) => finding.id === "data" || blocksData(finding));
  }

  private trackLegacy({ owner, leaseHeld = false, fresh = false, dataChangedAt }: Observation): void {
    const owns = owner === "legacy";
    if (!owns || leaseHeld) this.legacyUnleasedSince = this.now();
    const runsWithoutLease = dataChangedAt > this.legacyUnleasedSince + this.settings.pageAfterMs;
    const missed = this.reading().includes("worker");
    this.legacy = {
      lease: owns && !runsWithoutLease && (this.legacy.lease || leaseHeld || missed),
      data: owns && (this.legacy.data || fresh),
    };
  }

  /** @returns whether a reported or planned outage accounts for high error ratios and old feeds */
  explainsErrors(): boolean {
    return this.now() - this.stoppedAt < AFTERMATH_MS || this.findings.some(({ plannable }) => plannable);
  }

  /**
   * @param labels of a Prometheus alert
   * @returns whether it would repeat a page
   */
  covers({ alertname, node }: Record<string, string>): boolean {
    if (alertname === "NodeAway")
      return this.outage.open?.causes.some((id) => id === `node:${node}` || id === "consul") ?? false;
    return alertname === "Outage" || (["ErrorsForUsers", "FeedsSilent"].includes(alertname) && this.explainsErrors());
  }

  /** @returns why the guardian cannot see the platform */
  blindSpot(): string | undefined {
    const { errors } = this.observer.latest;
    const id = ["consul", "nomad"].find((name) => !(name in errors) || errors[name]);
    return id && `${id} cannot be read`;
  }

  /** @returns ids of the reported findings that still hold */
  reading(): string[] {
    return [...(this.outage.open?.paged ?? []), ...(this.halt.open?.paged ?? [])];
  }

  /**
   * Keeps open incidents in a Nomad variable, so that a replacement guardian resolves them instead of paging again.
   * @param delivered no alert is queued; a page that is stored but not delivered could be lost
   */
  async sync(delivered: boolean): Promise<void> {
    if (this.syncing) return;
    this.syncing = true;
    const { nomad } = this.observer;
    const path = `/v1/var/${this.settings.variable}`;
    try {
      const state = JSON.stringify({
        outage: this.outage.open,
        halt: this.halt.open,
        legacy: this.legacy,
        announced: this.tradingHalt.announced,
      });
      if (this.stored === undefined) {
        this.stored = String((await nomad.get<Variable>(path))?.Items?.state ?? "{}");
        const { outage, halt, legacy = this.legacy, announced }: StoredState = JSON.parse(this.stored);
        this.outage.resume(outage);
        this.halt.resume(halt);
        this.legacy = legacy;
        this.tradingHalt.announced ??= announced;
      } else if (delivered && state !== this.stored) {
        await nomad.send("PUT", path, "of the open incidents", { Path: this.settings.variable, Items: { state } });
        this.stored = state;
      }
      this.syncError = "";
    } catch (error) {
      if (describe(error) !== this.syncError)
        this.log(
          "warning",
          `open incidents cannot be stored, so a restart would page for them again: ${describe(error)}`,
        );
      this.syncError = describe(error);
    } finally {
      this.syncing = false;
    }
  }
}
