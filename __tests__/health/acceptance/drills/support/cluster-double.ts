/**
 * In-memory double of two app nodes. Replicas move when their node is drained, a service responds while one of its
 * replicas runs, and a worker writes a row every second.
 */
import { JOBS } from "../../../../../contracts/services";
import type { InferenceDrillCluster } from "../../../../../scripts/drill/acceptance/inference";
import type { RunningAllocation, DrillFileStorageClient } from "../../../../../scripts/drill/acceptance/cluster";
import { longestIngestionGap } from "../../../../../scripts/drill/acceptance/ingestion-gap";
import type { ProbeTarget } from "../../../../../scripts/drill/acceptance/availability-probes";

const MOVING = [JOBS.api, JOBS.frontend, JOBS.rlService];
/** Time from the loss of a replica until it runs elsewhere. */
const PLACED_AFTER_MS = 2_000;
/** Time from the start of the worker's app to its first row. */
const APP_START_MS = 1_000;
const EPOCH = Date.parse("2026-01-01T12:00:00Z");

export class ClusterDouble implements InferenceDrillCluster {
  readonly appNodes = ["server-1", "server-2"];
  readonly dataNode = "server-1";
  readonly lockDelayMs = 12_000;
  readonly startTimeoutMs = 180_000;
  time = 0;
  readonly closed = new Set<string>();
  readonly dead = new Set<string>();
  readonly said: string[] = [];
  worker: string | undefined = "server-2";
  /** Each move of the worker: when it stopped, when its replacement started the app, and when that wrote a row. */
  readonly handovers: { stoppedAt: number; startedAt: number; writesAt: number }[] = [];
  /** When each replacement of another job was placed. */
  readonly replacedAt: number[] = [];
  private serial = 0;
  private list: (RunningAllocation & { from: number })[] = [];
  private readonly later: { at: number; act: () => void }[] = [];
  readonly content = new Map<string, string>();
  /** Time until which Postgres, MinIO or Convex is down. */
  private downUntil = 0;
  /** The planted defects. */
  readonly planted: {
    stays?: string;
    /** How long the worker's replacement waits for the lease. */
    leaseWaitMs?: number;
    appStartMs?: number;
    /** A period in which the running worker writes nothing. */
    stall?: { from: number; to: number };
    neverOpens?: boolean;
    loses?: boolean;
    fails?: boolean;
    repeats?: boolean;
    bothFail?: boolean;
    errorAfterMs?: number;
    trainingError?: Error;
    msPerStep?: number;
    rlStays?: boolean;
    /** How long a new replica of the RL service runs before its health check passes. */
    rlStartMs?: number;
    neverBack?: boolean;
  } = {};
  private trainings = 0;

  constructor() {
    for (const node of this.appNodes) for (const job of MOVING) this.place(job, node);
    this.place(JOBS.worker, this.worker!);
    for (const job of [JOBS.postgres, JOBS.objectstore, JOBS.convex]) this.place(job, this.dataNode);
  }

  private place(job: string, node: string, from = 0): void {
    this.list.push({ id: `${job}-${(this.serial += 1)}`, job, node, from });
  }

  readonly targets: readonly ProbeTarget[] = ["server-1", "server-2"].map((node) => ({
    label: `API by ${node}`,
    // A request needs a running replica. There is none while all move at once.
    send: () =>
      (this.planted.fails && this.closed.size > 0) ||
      !this.list.some(({ job, from }) => job === JOBS.api && from <= this.time)
        ? Promise.reject(new Error("answered 503"))
        : Promise.resolve(),
  }));

  apiLoad = async (): Promise<readonly ProbeTarget[]> =>
    this.appNodes.map((node) => ({
      label: `API reads of Convex by ${node}`,
      send: () => (this.time < this.downUntil ? Promise.reject(new Error("answered 500")) : Promise.resolve()),
    }));

  runningAllocations = () =>
    Promise.resolve(this.list.filter(({ from, node }) => from <= this.time && !this.dead.has(node)));
  healthyAllocations = async () =>
    (await this.runningAllocations()).filter(
      ({ job, from }) => job !== JOBS.rlService || from === 0 || from + (this.planted.rlStartMs ?? 0) <= this.time,
    );
  activeWorker = async () => {
    const startedAt = this.handovers.at(-1)?.startedAt ?? 0;
    return this.worker && startedAt <= this.time ? { node: this.worker, startedAt: EPOCH + startedAt } : undefined;
  };
  private move(id: string): void {
    const copy = this.list.find((it) => it.id === id)!;
    if (copy.job === this.planted.stays) return;
    this.list = this.list.filter((it) => it !== copy);
    const other = this.appNodes.find((node) => !this.closed.has(node)) ?? this.dataNode;
    this.place(copy.job, other, this.time + PLACED_AFTER_MS);
    if (copy.job !== JOBS.worker) return void this.replacedAt.push(this.time);
    const { leaseWaitMs = 0, appStartMs = APP_START_MS } = this.planted;
    const startedAt = this.time + PLACED_AFTER_MS + leaseWaitMs;
    this.handovers.push({ stoppedAt: this.time, startedAt, writesAt: startedAt + appStartMs });
    this.worker = other;
  }
  async drain(node: string): Promise<void> {
    this.closed.add(node);
    for (const { id } of this.list.filter((copy) => copy.node === node && copy.job !== JOBS.postgres)) this.move(id);
  }
  close = (node: string) => Promise.resolve(void this.closed.add(node));
  open = (node: string) => {
    if (!this.planted.neverOpens) this.closed.delete(node);
    this.said.push(`opened ${node}`);
    return Promise.resolve();
  };
  stopAllocation = (id: string) => Promise.resolve(this.move(id));
  restartAllocation = (id: string) => {
    this.said.push(`restarted ${id.replace(/-\d+$/, "")}`);
    this.downUntil = this.planted.neverBack ? Infinity : this.time + 3_000;
    if (this.planted.loses) this.content.delete([...this.content.keys()].at(-1)!);
    return Promise.resolve();
  };
  longestIngestionGap = (since: number, appStartedAt?: number) => {
    const pauses = this.handovers.map(({ stoppedAt, writesAt }) => ({ from: stoppedAt, to: writesAt }));
    if (this.planted.stall) pauses.push(this.planted.stall);
    const rows = Array.from({ length: Math.floor(this.time / 1_000) + 1 }, (_, second) => second * 1_000)
      .filter((time) => !pauses.some(({ from, to }) => from < time && time < to))
      .map((time) => EPOCH + time);
    const store = { now: async () => this.clock.wall(), times: async () => rows };
    return longestIngestionGap(store, ["BTC-USDT"], since, appStartedAt);
  };

  readonly files: DrillFileStorageClient = {
    store: (content) => {
      if (this.time < this.downUntil) return Promise.reject(new Error("Convex answered 503"));
      const id = `file-${(this.serial += 1)}`;
      this.content.set(id, content);
      return Promise.resolve(id);
    },
    fetch: (id) =>
      this.time < this.downUntil
        ? Promise.reject(new Error("Convex answered 503"))
        : Promise.resolve(this.content.get(id)),
    remove: (id) => Promise.resolve(void this.content.delete(id)),
  };

  infer = () =>
    this.dead.size > 0 && this.time < this.lostAt + (this.planted.rlStays ? 60_000 : 2_000)
      ? Promise.reject(new Error("no answer"))
      : Promise.resolve();
  private lostAt = Infinity;
  /** Simulates a training call. Of the long ones, the first runs on the data node, and the second on the other node. */
  train = async (_gateway: string, steps: number, signal: AbortSignal): Promise<void> => {
    const { repeats, bothFail, errorAfterMs = 23_000, msPerStep = 0.2, trainingError } = this.planted;
    const endsAt = this.time + steps * msPerStep;
    if (steps <= 2_048) return this.clock.wait(steps * msPerStep);
    const isOnLostNode = ((this.trainings += 1) === 2 && !repeats) || bothFail;
    const isCut = () => isOnLostNode && this.lostAt < endsAt;
    await this.until(() => this.time >= (isCut() ? this.lostAt + errorAfterMs : endsAt) || signal.aborted);
    if (isCut()) throw trainingError ?? new Error("answered 502");
  };
  answers = (node: string) => Promise.resolve(!this.dead.has(node));
  kill = (node: string) => {
    this.dead.add(node);
    this.lostAt = this.time;
    return Promise.resolve();
  };
  heal = (node: string) => Promise.resolve(void this.dead.delete(node));

  private async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.clock.wait(100);
  }

  /** Virtual clock. Once every task is waiting, it advances to the earliest wake-up time. */
  readonly clock = {
    now: () => this.time,
    wall: () => EPOCH + this.time,
    wait: (ms: number) =>
      new Promise<void>((resolve) => {
        this.later.push({ at: this.time + Math.max(1, ms), act: resolve });
        setImmediate(() => this.tick());
      }),
  };
  private tick(): void {
    const next = this.later.sort((a, b) => a.at - b.at).shift();
    if (!next) return;
    this.time = Math.max(this.time, next.at);
    next.act();
  }
}
