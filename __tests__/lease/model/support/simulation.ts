/** Runs one schedule, and collects its violations. */
import type { Child } from "./child";
import { Consul, type Owner } from "./consul";
import { Contender, type ContenderSettings, type FenceKind } from "./contender";
import { MAX_LATENCY_MS, Network } from "./network";
import type { Protocol } from "./protocol-source";
import { FAULTS_END_MS, type Fault, type Pause, type Schedule } from "./schedule";
import { RunRecorder } from "./run-recorder";
import { Timeline, seededRandom } from "./timeline";
import { DRIFT, RESUME_MS, TICK_MS, TIMING } from "./timing";

/**
 * A few renewal intervals: enough to see that the lease is free, be refused once as the lock-delay ends, and acquire
 * it.
 */
export const FEW_RENEWALS_MS = 4 * (TIMING.renewEveryMs + TICK_MS) + 10 * MAX_LATENCY_MS;
/**
 * Maximum time from the last fault to a running worker. It covers session expiry and the lock-delay, or draining the
 * other owner's worker, and then the acquisition.
 */
export const RECOVERY_MS =
  Math.max(2 * TIMING.ttlMs + TIMING.lockDelayMs, TIMING.stopGraceMs + TIMING.deadAfterMs) +
  TIMING.requestTimeoutMs +
  FEW_RENEWALS_MS;
/**
 * Maximum time for which a worker outlives an owner change. Its wrapper sees the change before its deadline, and then
 * allows the stop's grace period.
 */
export const OWNER_CHANGE_STOP_MS =
  TIMING.killAfterMs + TIMING.stopGraceMs + (TIMING.deadAfterMs - TIMING.killAfterMs) + TICK_MS;

export interface Defects {
  readonly protocol: Protocol;
  readonly lockDelayMs?: number;
  readonly ignoresIndex?: boolean;
  readonly trustsRenewals?: boolean;
  /**
   * "none" disables the fence, and excuses a worker that resumes before its wrapper. "broken" disables it without that
   * excuse.
   * @default "works"
   */
  readonly fence?: FenceKind;
}

export class Simulation {
  readonly timeline = new Timeline();
  readonly consul: Consul;
  readonly contenders: Contender[] = [];
  readonly networks: Network[] = [];
  readonly violations: string[] = [];
  readonly recorder: RunRecorder;
  readonly deletedAt: number[] = [];
  /** Times at which Consul regained a leader. */
  readonly returnedAt: number[] = [];
  readonly lines: string[] = [];
  private ownerChanges = 0;

  constructor(
    readonly schedule: Schedule,
    private readonly defects: Defects,
    private readonly options: { readonly traced?: boolean; readonly calmFrom?: number } = {},
  ) {
    this.consul = new Consul(
      this.timeline,
      {
        ttlMs: TIMING.ttlMs,
        lockDelayMs: defects.lockDelayMs ?? TIMING.lockDelayMs,
        ignoresIndex: defects.ignoresIndex,
      },
      schedule.owner,
    );
    this.consul.granted = (contender, session) => {
      const { name, traits } = this.contenders[contender];
      this.log(() => `${name} got the lease with session ${session}`);
      if (traits.owner !== this.consul.owner)
        this.violations.push(`${this.at()} ${name} got the lease, the owner is ${this.consul.owner}`);
    };
    this.recorder = new RunRecorder(this.timeline, this.contenders, defects.fence === "none", (what) => this.log(what));
    schedule.contenders.forEach((settings) => this.timeline.at(settings.arrivesAt, () => this.addContender(settings)));
    for (const fault of schedule.faults) this.timeline.at(fault.at, () => this.injectFault(fault));
  }

  private get calmFrom(): number {
    return this.options.calmFrom ?? FAULTS_END_MS;
  }

  addContender(settings: ContenderSettings): void {
    const number = this.contenders.length;
    const { timeline } = this;
    const network = new Network(
      timeline,
      this.consul,
      number,
      this.schedule.faultRates,
      this.calmFrom,
      seededRandom(this.schedule.seed, 2 * number),
    );
    this.networks.push(network);
    this.contenders.push(
      new Contender(`${settings.owner}-${number}`, settings, {
        timeline,
        network,
        protocol: this.defects.protocol,
        random: seededRandom(this.schedule.seed, 2 * number + 1),
        trustsRenewals: this.defects.trustsRenewals,
        fence: this.defects.fence ?? "works",
        changed: () => this.recorder.record(),
        exited: () => this.timeline.now >= this.calmFrom && this.supervise(),
        violated: (what) => this.violations.push(`${this.at()} ${what}`),
        log: (what) => this.log(what),
      }),
    );
  }

  /**
   * Runs the entire schedule: the faults, the recovery, and a final period in which the worker must run undisturbed.
   */
  run(): this {
    this.timeline.run(this.calmFrom);
    this.log(() => "calm from here");
    this.supervise();
    const { owner } = this.consul;
    this.timeline.run(this.calmFrom + RECOVERY_MS * (1 + DRIFT));
    const { recorder } = this;
    const [only] = recorder.running;
    if (recorder.running.length !== 1)
      this.violations.push(
        `${this.at()} ${recorder.running.length} children run ${RECOVERY_MS} ms after the last fault`,
      );
    else if (only.traits.owner !== owner)
      this.violations.push(`${this.at()} a child of ${only.name} runs, the owner is ${owner}`);
    this.timeline.run(this.timeline.now + 15_000);
    if (recorder.running.length !== 1 || recorder.running[0] !== only)
      this.violations.push(`${this.at()} the worker was disturbed without a fault`);
    recorder.record();
    for (const { from, to, who, excused } of recorder.overlaps)
      if (!excused)
        this.violations.push(
          `${who.map(({ name }) => name).join(" and ")} ran at once for ${Math.round(to - from)} ms from ${Math.round(from)}`,
        );
    return this;
  }

  /** Starts a contender for the current owner if none is left, as Nomad and systemd do. */
  private supervise(): void {
    const { owner } = this.consul;
    if (
      this.contenders.some(
        (contender) => !contender.terminated && contender.traits.owner === owner && !contender.traits.cannotStart,
      )
    )
      return;
    this.addContender({
      owner,
      rate: 1,
      cannotStart: false,
      child: { endsAfterMs: 100, killMs: 100, detaches: false, code: 0 },
    });
  }

  private target(who: number): Contender | undefined {
    return (who === 0 && this.recorder.running[0]) || this.contenders[who % Math.max(1, this.contenders.length)];
  }

  private injectFault(fault: Fault): void {
    this.log(() => JSON.stringify(fault));
    const remaining = this.calmFrom - this.timeline.now;
    const target = "who" in fault ? this.target(fault.who) : undefined;
    const forMs = "forMs" in fault ? Math.min(fault.forMs, remaining) : 0;
    switch (fault.type) {
      case "pause":
        return target && this.pause(target, fault);
      case "pause-on":
        return target?.onNextEffect(fault.effect, fault.afterMs, () => this.pause(target, fault));
      case "cut":
        if (target) this.networks[this.contenders.indexOf(target)].cut(forMs, fault.direction);
        if (fault.endsSession) this.consul.endHolder();
        return;
      case "end-session":
        return this.consul.endHolder();
      case "delete-key":
        this.deletedAt.push(this.timeline.now);
        return this.consul.deleteKey();
      case "servers-away":
      case "election":
        this.timeline.after(forMs, () => this.returnedAt.push(this.timeline.now));
        return this.consul.loseLeader(
          forMs,
          fault.type === "servers-away"
            ? { silent: true }
            : { staleMs: Math.min(fault.staleMs, remaining), contenders: fault.contenders },
        );
      case "owner":
        return this.changeOwner(fault.to);
      case "owner-on":
        return target?.onNextEffect(
          fault.effect,
          fault.afterMs,
          () => this.timeline.now < this.calmFrom && this.changeOwner(fault.to),
        );
      case "stop":
        return target?.stop("SIGTERM");
      case "crash":
        return target?.crash();
      case "child-exit":
        return target?.child.exit(fault.code);
    }
  }

  private pause(contender: Contender, { forMs, offlineMs, endsSession, clockStops }: Pause): void {
    const ms = Math.min(forMs, this.calmFrom - this.timeline.now);
    if (ms <= 0) return;
    contender.pause(ms, clockStops);
    this.timeline.after(ms, () => this.networks[this.contenders.indexOf(contender)].cut(offlineMs, "both"));
    // End the session slightly later, so that requests in flight still succeed. The wrapper reads the responses when it
    // resumes.
    if (endsSession)
      this.timeline.at(Math.min(this.timeline.now + 4 * MAX_LATENCY_MS, this.calmFrom), () => this.consul.endHolder());
  }

  private changeOwner(to: Owner): void {
    const before = this.consul.owner;
    this.consul.setOwner(to);
    if (this.consul.owner === before) return;
    this.ownerChanges += 1;
    this.log(() => `the owner is ${to}`);
    for (const { child, name, traits } of this.contenders)
      if (child.alive && traits.owner === before)
        this.watchDrain(name, child, OWNER_CHANGE_STOP_MS * (1 + DRIFT) + child.frozenForMs);
  }

  private watchDrain(name: string, child: Child, ms: number): void {
    const { ownerChanges } = this;
    const { generation, frozenTotal } = child;
    this.timeline.after(ms, () => {
      if (!child.alive || child.generation !== generation || this.ownerChanges !== ownerChanges) return;
      // Frozen time does not count, and after each pause the worker may resume before its wrapper.
      if (child.frozenTotal > frozenTotal) this.watchDrain(name, child, child.frozenTotal - frozenTotal + RESUME_MS);
      else this.violations.push(`${this.at()} the child of ${name} outlived its owner key by ${Math.round(ms)} ms`);
    });
  }

  private at(): string {
    return `at ${Math.round(this.timeline.now)} ms:`;
  }

  log(what: () => string): void {
    if (this.options.traced) this.lines.push(`${(this.timeline.now / 1000).toFixed(3).padStart(8)} ${what()}`);
  }
}
