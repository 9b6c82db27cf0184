/** A double of a lab whose time passes only during a wait, with one worker that a fault stops for a while. */
import type { Duration } from "../../../contracts/units";
import type { CasePreconditions, CaseStep } from "../../../lab/drills/case";
import type { DuplicateWorkCounts, WorkerRunningInterval } from "../../../lab/drills/result";
import type { DrillCaseEvidence, TimelineEventRecorder, RunningWorker, DrillLab } from "../../../lab/drills/drill-lab";
import { CommandInterrupted } from "../../../scripts/command/errors";

export const NO_DUPLICATES: DuplicateWorkCounts = {
  orders: 0,
  ordersSent: 40,
  ordersInOverlap: 0,
  plainOrders: 0,
  runs: 0,
  rows: 0,
};

export class SceneDouble implements DrillLab {
  /** Milliseconds. */
  time = 1_000_000;
  /** The actions performed, in order. */
  readonly log: string[] = [];
  /** Stretches of the workers. The last one of each policy is still running. */
  stretches: WorkerRunningInterval[] = [];
  broken = new Set<string>();
  /** How long a fault leaves the lease without a worker; null: it never stops. */
  replacedAfterMs: number | null = 30_000;
  /** Time from the heal until the lab is healthy. */
  healthyAfterMs = 2_000;
  healedAt = 0;
  refused: string | undefined;
  failsIn: "arrange" | "perform" | "observe" | "end" | undefined;
  /** When the operator presses Ctrl-C. */
  interruptedAt = Infinity;
  duplicates: DuplicateWorkCounts = NO_DUPLICATES;
  /** Period in which the exchange receives no orders from the worker, which otherwise sends one a second. */
  cutOff: { readonly from: number; readonly to: number } | undefined;
  overlapBeforeMs = 0;
  lastWorkerRuns = 7;
  /** Whether a fault takes effect. */
  effective = true;
  private count = 0;

  constructor() {
    this.begin("lease", "server-1", 0);
    this.begin("plain", "server-1", 0);
  }

  begin(policy: WorkerRunningInterval["policy"], node: string, from = this.time): void {
    this.stretches.push({ policy, instance: `${policy}-${(this.count += 1)}`, node, from, to: Infinity, ticks: 1 });
  }

  stopWorker(policy: WorkerRunningInterval["policy"], at = this.time): void {
    this.stretches = this.stretches.map((stretch) =>
      stretch.policy === policy && stretch.to === Infinity ? { ...stretch, to: at } : stretch,
    );
  }

  readonly now = () => this.time;
  readonly wait = async (time: Duration) => {
    this.time += time.milliseconds;
    if (this.time >= this.interruptedAt) {
      this.interruptedAt = Infinity;
      throw new CommandInterrupted();
    }
  };
  readonly problems = async () =>
    this.broken.size === 0 && this.time - this.healedAt >= this.healthyAfterMs ? [] : ["gvfx-api: 1 of 2 healthy"];
  readonly running = (policy: RunningWorker["policy"]): RunningWorker[] =>
    this.stretches.filter((it) => it.policy === policy && it.from <= this.time && it.to >= this.time);
  readonly arrange = async (given: CasePreconditions) => {
    this.log.push(`arrange ${JSON.stringify(given)}`);
    if (this.failsIn === "arrange") throw new Error("the lab is not well");
  };
  readonly observe = async () => {
    this.log.push("observe");
    if (this.failsIn === "observe") throw new Error("no token");
    const from = this.time;
    return {
      from,
      abandon: async () => void this.log.push("abandon"),
      end: async (to: number): Promise<DrillCaseEvidence> => {
        this.log.push("end");
        if (this.failsIn === "end") throw new Error("the ticks on server-2 cannot be read");
        const stretches = this.stretches
          .filter((it) => it.to >= from && it.from <= to)
          .map((it) => ({ ...it, from: Math.max(it.from, from - 1_000), to: Math.min(it.to, to) }));
        const seconds = Array.from({ length: Math.ceil((to - from) / 1_000) }, (_, i) => from + i * 1_000);
        const workerOrders = seconds.filter((at) => !this.cutOff || at < this.cutOff.from || at >= this.cutOff.to);
        return {
          stretches,
          connections: [],
          phases: [],
          duplicates: this.duplicates,
          workerOrders,
          overlapBeforeMs: this.overlapBeforeMs,
          lastWorkerRuns: this.lastWorkerRuns,
        };
      },
    };
  };
  readonly perform = async (step: Exclude<CaseStep, { readonly wait: Duration }>, mark: TimelineEventRecorder) => {
    const what = "act" in step ? step.act : step.fault;
    if (this.failsIn === "perform") {
      this.broken.add(what);
      throw new Error("docker kill failed");
    }
    mark("act" in step ? "action" : "fault", what);
    if (this.replacedAfterMs !== null) {
      this.stopWorker("lease");
      this.begin("lease", "server-2", this.time + this.replacedAfterMs);
    }
    if (this.refused !== undefined) return { refused: this.refused };
    if (!("for" in step)) return {};
    this.broken.add(what);
    return {
      confirm: async () => {
        this.log.push(`confirm ${what}`);
        if (!this.effective) throw new Error("the leader leads still");
      },
      heal: async () => {
        this.log.push(`heal ${what}`);
        this.broken.delete(what);
        this.healedAt = this.time;
        mark("heal", what);
      },
    };
  };
  readonly healAll = async () => {
    if (this.broken.size > 0) this.healedAt = this.time;
    this.log.push(`healAll ${[...this.broken].join()}`.trim());
    this.broken.clear();
  };
  readonly restore = async () => void this.log.push("restore");
}
