/** Pages for whatever stops ingestion, trading or serving. Needs neither Prometheus nor a finished round of the rollback triggers. */
import { blocksData, judgeTrading, listFindings } from "./findings.mjs";
import { describe } from "./http.mjs";
import { Incident } from "./incident.mjs";

/** Error ratios cover five minutes, so they outlast an outage by that much. */
const AFTERMATH_MS = 360_000;

/**
 * A container can outlive its allocation when the engine crashes. Nomad then revokes its token, removes its socket and starts
 * another guardian. This one would report healthy servers as down.
 * @param {import("./observer.mjs").Observation["errors"]} errors @returns {boolean}
 */
const isOrphaned = ({ consul = "", nomad = "" }) => consul.endsWith("answered 403") && nomad.startsWith("ENOENT");

export class Outages {
  /**
   * @param {import("./observer.mjs").Observer} observer @param {import("./watch.mjs").Runtime} runtime
   * @param {import("./incident.mjs").Notify} notify @param {Pick<import("./ledger.mjs").Ledger, "append">} ledger
   * @param {import("./trading-halt.mjs").TradingHalt} tradingHalt
   */
  constructor(observer, { now, log }, notify, ledger, tradingHalt) {
    this.tradingHalt = tradingHalt;
    this.observer = observer;
    this.settings = observer.settings.outages;
    this.now = now;
    this.log = log;
    this.ledger = ledger;
    this.outage = new Incident(this.settings, now, notify);
    /** Separate, because the operator may leave the kill switch on for days. */
    this.halt = new Incident(this.settings, now, notify);
    /** A legacy worker may run without the lease: only a sign of life that it has shown can be missed. */
    this.legacy = { lease: false, data: false };
    /** @type {import("./findings.mjs").Finding[]} */
    this.findings = [];
    /** @type {ReturnType<typeof judgeTrading> | undefined} */
    this.trading = undefined;
    this.dataExpectedSince = now();
    this.legacyUnleasedSince = now();
    this.stoppedAt = -Infinity;
    /** Since it started, this guardian has seen a healthy platform, or one whose faults were all reported. */
    this.caughtUp = false;
    /** The state as Nomad has it; undefined until it was read. @type {string | undefined} */
    this.stored = undefined;
    this.syncing = false;
    this.syncError = "";
  }

  /** @returns {void} */
  evaluate() {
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

  /**
   * A dead worker's lease and fresh data outlast a short power cut, so only new data shows that a worker runs.
   * @param {import("./observer.mjs").Observation} seen @returns {boolean}
   */
  awaitsData({ owner, dataAdvanced }) {
    const streams = owner === "nomad" && this.settings.maxSilenceMs !== undefined;
    return streams && !dataAdvanced && !this.findings.some((finding) => finding.id === "data" || blocksData(finding));
  }

  /** @param {import("./observer.mjs").Observation} seen @returns {void} */
  trackLegacy({ owner, leaseHeld = false, fresh = false, dataChangedAt }) {
    const owns = owner === "legacy";
    if (!owns || leaseHeld) this.legacyUnleasedSince = this.now();
    const runsWithoutLease = dataChangedAt > this.legacyUnleasedSince + this.settings.pageAfterMs;
    const missed = this.reading().includes("worker");
    this.legacy = {
      lease: owns && !runsWithoutLease && (this.legacy.lease || leaseHeld || missed),
      data: owns && (this.legacy.data || fresh),
    };
  }

  /** @returns {boolean} whether a reported or planned outage accounts for high error ratios and old feeds */
  explainsErrors() {
    return this.now() - this.stoppedAt < AFTERMATH_MS || this.findings.some(({ plannable }) => plannable);
  }

  /** @param {Record<string, string>} labels of a Prometheus alert @returns {boolean} whether it would repeat a page */
  covers({ alertname, node }) {
    if (alertname === "NodeAway")
      return this.outage.open?.causes.some((id) => id === `node:${node}` || id === "consul") ?? false;
    return alertname === "Outage" || (["ErrorsForUsers", "FeedsSilent"].includes(alertname) && this.explainsErrors());
  }

  /** @returns {string | undefined} why the guardian cannot see the platform */
  blindSpot() {
    const { errors } = this.observer.latest;
    const id = ["consul", "nomad"].find((name) => !(name in errors) || errors[name]);
    return id && `${id} cannot be read`;
  }

  /** @returns {string[]} ids of the reported findings that still hold */
  reading() {
    return [...(this.outage.open?.paged ?? []), ...(this.halt.open?.paged ?? [])];
  }

  /**
   * Keeps open incidents in a Nomad variable, so that a replacement guardian resolves them instead of paging again.
   * @param {boolean} delivered no alert is queued; a page that is stored but not delivered could be lost @returns {Promise<void>}
   */
  async sync(delivered) {
    if (this.syncing) return;
    this.syncing = true;
    const { nomad } = this.observer;
    const path = `/v1/var/${this.settings.variable}`;
    try {
      const state = JSON.stringify({ outage: this.outage.open, halt: this.halt.open, legacy: this.legacy, announced: this.tradingHalt.announced });
      if (this.stored === undefined) {
        this.stored = String((await nomad.get(path))?.Items?.state ?? "{}");
        const { outage, halt, legacy = this.legacy, announced } = JSON.parse(this.stored);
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
