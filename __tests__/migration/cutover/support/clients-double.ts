/**
 * An in-memory double of the systems that a cutover acts on. Nomad's worker runs while the owner key says so, and the
 * legacy worker runs until it is stopped. The double tracks the moments at which both workers run, or neither.
 */
import type { CheckOutcome } from "../../../../scripts/command/outcome";
import type { MarketDataReportOrError } from "../../../../scripts/data/backfill/worker-report";
import type { HandoverResult } from "../../../../scripts/worker/handover";
import type { LeaseStatus } from "../../../../scripts/worker/assess";
import type { GuardianLedgerEntry } from "../../../../migration/cutover/guardian-entry";
import type {
  CutoverClients,
  LegacyProcess,
  LegacyWorkerStatus,
  CutoverConsulKeyValues,
  CandleAndFundingCoverage,
  TrafficCheckResult,
  WorkerInventory,
} from "../../../../migration/cutover/clients";
import type { FeedThreshold, FreshnessThresholds } from "../../../../migration/systems/thresholds";
import { reportAt } from "../../../health/acceptance/support/worker-report";

export const CONVEX = "http://100.64.0.21:3210";
export const TRIGGERS = ["duplicateIngestionRuns", "unresolvedConvexWriteFailures", "apiErrorRatio", "rlErrorRatio"];
const HEALTHY: CheckOutcome = { verdict: "pass", detail: "well" };

export class ClientsDouble implements CutoverClients {
  owner = "legacy";
  traffic_ = "legacy";
  sections_ = "closed";
  readonly running = new Set<LegacyProcess>(["worker", "api", "frontend"]);
  watchEvidence = "none";
  isGuarded = false;
  /** Whether Nomad has ever owned the worker while legacy's start script could start one. */
  wasExposed = false;
  feedThresholds: readonly FeedThreshold[] = [
    { pair: "BTC-USDT", source: "bingx_trades", enabled: true, seconds: 120, wantedSeconds: 300, state: "default" },
    { pair: "ETH-USDT", source: "bingx_trades", enabled: true, seconds: 200, wantedSeconds: 300, state: "stored" },
  ];
  now = Date.parse("2026-01-01T12:00:00.000Z");
  /** Each thing that was changed, in order. */
  readonly changes: string[] = [];
  /** The largest number of workers that ran at once after any change. It must never exceed one. */
  most = 1;
  /** Injected faults, keyed by the method that they affect. */
  readonly planted: Partial<{
    doctor: CheckOutcome;
    plans: ReadonlyMap<string, "empty" | "changes" | { readonly problem: string }>;
    dataMove: { readonly verdict: string | undefined; readonly snapshot: string | undefined };
    convexUrls: ReadonlyMap<string, string>;
    snapshotKept: boolean;
    smoke: CheckOutcome;
    feeds: CheckOutcome;
    coverage: CheckOutcome;
    missingRows: number;
    workerReport: MarketDataReportOrError;
    sections: CheckOutcome;
    legacyWorker: Partial<LegacyWorkerStatus>;
    guardGaps: readonly string[];
    /** The app does not apply a stored threshold. */
    ignoresThresholds: boolean;
    /** The legacy worker is started again. */
    restarts: boolean;
    /** Nomad's worker never takes the lease. */
    notTaken: boolean;
    writers: Partial<WorkerInventory>;
    traffic: TrafficCheckResult;
    /** Items that replace those of the guardian's summaries. */
    guardian: Partial<GuardianLedgerEntry>;
    freshData: CheckOutcome;
    triggers: CheckOutcome & { failedTriggers?: string[] };
    dataBack: CheckOutcome;
  }> = {};
  /** Called before every call. A promise that never settles simulates a kill. */
  before: (call: string) => Promise<void> = () => Promise.resolve();

  readonly convexUrl = CONVEX;

  private get nomadRuns(): boolean {
    return this.owner === "nomad" && !this.planted.notTaken;
  }
  private changed(what: string): void {
    this.changes.push(what);
    this.wasExposed ||= this.owner === "nomad" && !this.isGuarded;
    this.most = Math.max(this.most, Number(this.nomadRuns) + Number(this.running.has("worker")));
  }

  readonly legacy = {
    worker: async (): Promise<LegacyWorkerStatus> => {
      await this.before("legacy.worker");
      const running = this.running.has("worker") ? "process 4711 (bun run src/jobs/worker.ts)" : undefined;
      return { running, ours: running !== undefined, underLease: true, foreign: [], ...this.planted.legacyWorker };
    },
    stop: async (process: LegacyProcess): Promise<void> => {
      await this.before(`legacy.stop ${process}`);
      if (this.running.delete(process)) this.changed(`legacy ${process} stopped`);
      if (this.planted.restarts) this.running.add(process);
    },
    start: async (process: LegacyProcess): Promise<void> => {
      await this.before(`legacy.start ${process}`);
      if (process === "worker" && this.isGuarded) {
        this.isGuarded = false;
        this.changed("guard removed");
      }
      if (this.running.has(process)) return;
      this.running.add(process);
      this.changed(`legacy ${process} started`);
    },
    convexUrls: async (): Promise<ReadonlyMap<string, string>> => {
      await this.before("legacy.convexUrls");
      return (
        this.planted.convexUrls ??
        new Map([...this.running].filter((name) => name !== "frontend").map((name) => [name, CONVEX]))
      );
    },
  };

  readonly workerGuard = {
    install: async (): Promise<readonly string[]> => {
      await this.before("guard.install");
      if (!this.isGuarded) {
        this.isGuarded = true;
        this.changed("guard installed");
      }
      return this.planted.guardGaps ?? [];
    },
  };

  thresholds: FreshnessThresholds | undefined = {
    read: async () => this.feedThresholds,
    store: async (feeds) => {
      await this.before("thresholds.store");
      if (feeds.length === 0 || this.planted.ignoresThresholds) return;
      this.feedThresholds = this.feedThresholds.map((feed) =>
        feeds.includes(feed) ? { ...feed, seconds: feed.wantedSeconds, state: "stored" } : feed,
      );
      this.changed("thresholds set");
    },
  };

  readonly lease = {
    holder: () =>
      Promise.resolve(
        this.nomadRuns
          ? ("nomad" as const)
          : this.owner === "legacy" && this.running.has("worker")
            ? ("legacy" as const)
            : undefined,
      ),
    give: async (to: "legacy" | "nomad"): Promise<HandoverResult> => {
      await this.before(`lease.give ${to}`);
      const from = this.owner;
      const status = { owner: to, runs: `${to}'s worker` } as LeaseStatus;
      if (from === to && (to === "legacy" || this.nomadRuns)) return { outcome: "already", status };
      this.owner = to;
      this.changed(`owner ${to}`);
      if (to === "nomad" && this.planted.notTaken)
        return {
          outcome: "not-taken",
          changed: true,
          from,
          waitedMs: 60_000,
          releasedAfterMs: undefined,
          status: undefined,
          lastError: undefined,
        };
      return { outcome: "given", changed: true, from, tookMs: 1_200, releasedAfterMs: 800, status };
    },
    assign: async (to: "legacy" | "nomad"): Promise<void> => {
      await this.before(`lease.assign ${to}`);
      if (this.owner === to) return;
      this.owner = to;
      this.changed(`owner ${to}`);
    },
    giveToNobody: async (): Promise<void> => {
      await this.before("lease.giveToNobody");
      if (this.owner === "nobody") return;
      this.owner = "nobody";
      this.changed("owner nobody");
    },
  };

  switches = (): Promise<CutoverConsulKeyValues> =>
    Promise.resolve({ owner: this.owner, traffic: this.traffic_, sections: this.sections_ });
  async setSwitch(name: "traffic" | "sections", to: string): Promise<void> {
    await this.before(`set ${name} ${to}`);
    const key = `${name}_` as const;
    if (this[key] === to) return;
    this[key] = to;
    this.changed(`${name} ${to}`);
  }
  private async respond<T>(call: string, value: T): Promise<T> {
    await this.before(call);
    return value;
  }
  doctor = () => this.respond("doctor", this.planted.doctor ?? HEALTHY);
  plans = () =>
    this.respond(
      "plans",
      this.planted.plans ??
        new Map<string, "empty">(["foundation", "data-plane", "app", "cutover"].map((stack) => [stack, "empty"])),
    );
  dataMove = () => this.respond("dataMove", this.planted.dataMove ?? { verdict: "pass", snapshot: "legacy.zip" });
  isSnapshotIntact = () => this.respond("snapshotKept", this.planted.snapshotKept ?? true);
  smoke = (side: "legacy" | "nomad") =>
    this.respond(
      `smoke ${side}`,
      this.planted.smoke ??
        (side === "legacy" && !(this.running.has("api") && this.running.has("frontend"))
          ? { verdict: "fail" as const, detail: "legacy does not answer", fix: "start it" }
          : HEALTHY),
    );
  feeds = () => this.respond("feeds", this.planted.feeds ?? HEALTHY);
  async coverage(): Promise<CandleAndFundingCoverage> {
    await this.before("coverage");
    const { coverage, missingRows = coverage ? 1 : 0 } = this.planted;
    return {
      outcome: coverage ?? (missingRows > 0 ? { verdict: "fail", detail: "gaps", fix: "wait" } : HEALTHY),
      missingRows,
    };
  }
  workerReport = async () => (this.nomadRuns ? (this.planted.workerReport ?? reportAt(this.now)) : undefined);
  sections = (expected: "open" | "closed") =>
    this.respond(
      "sections",
      this.planted.sections ??
        (this.sections_ === expected ? HEALTHY : { verdict: "fail" as const, detail: "closed", fix: "open" }),
    );
  async workers(): Promise<WorkerInventory> {
    await this.before("writers");
    const seen = [
      ...(this.running.has("worker")
        ? [{ side: "legacy" as const, where: "legacy, process 4711", exchangeSockets: 2 }]
        : []),
      ...(this.nomadRuns ? [{ side: "nomad" as const, where: "server-1, allocation 8a3f", exchangeSockets: 2 }] : []),
    ];
    return { seen, hidden: [], ...this.planted.writers };
  }
  async traffic(requests: number): Promise<TrafficCheckResult> {
    await this.before("traffic");
    const landed = { legacy: 0, nomad: 0, [this.traffic_]: requests };
    const failed = this.traffic_ === "legacy" && !this.running.has("frontend") ? requests : 0;
    return this.planted.traffic ?? { requests, failed, bySide: landed };
  }
  freshData = () => this.respond("freshData", this.planted.freshData ?? HEALTHY);
  readonly guardianLog: GuardianLedgerEntry[] = [];
  /** This guardian writes a summary whenever its ledger is read. */
  async guardianEntries(): Promise<readonly GuardianLedgerEntry[]> {
    await this.before("guardian");
    this.guardianLog.push({
      kind: "summary",
      at: new Date(this.now).toISOString(),
      trading: this.nomadRuns ? "pass: fresh data" : "fail: nobody holds the lease",
      ...Object.fromEntries(TRIGGERS.map((name) => [name, "pass: 0"])),
      ...this.planted.guardian,
    });
    return this.guardianLog;
  }
  triggers = () => Promise.resolve(this.planted.triggers ?? HEALTHY);
  undoDataMove = () => this.respond("dataBack", this.planted.dataBack ?? HEALTHY);
  async recordWatch(verdict: "pass" | "none"): Promise<void> {
    await this.before(`watch ${verdict}`);
    this.watchEvidence = verdict;
  }
  readonly clock = {
    now: () => new Date(this.now),
    wait: async (ms: number): Promise<void> => {
      await this.before("wait");
      this.now += ms;
    },
  };
}
