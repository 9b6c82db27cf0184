/**
 * Models one lease program (the wrapper) and its worker: the real protocol, with a simulated clock, requests and
 * processes.
 */
import type { ProtocolEventWithoutTimestamp } from "../../../../runtime/worker-lease/consul";
import type { ProtocolEffect, ProtocolSettings, ProtocolState } from "../../../../runtime/worker-lease/protocol";
import { Child, type ChildBehavior } from "./child";
import type { Owner } from "./consul";
import type { Network } from "./network";
import type { Protocol } from "./protocol-source";
import { Requests } from "./requests";
import { Timeline } from "./timeline";
import { FENCE_ROUNDING_MS, RESUME_MS, TICK_MS, TIMING } from "./timing";

export interface ContenderSettings {
  readonly owner: Owner;
  /** Rate of the contender's clock relative to Consul's; 1 means no drift. */
  readonly rate: number;
  readonly child: ChildBehavior;
  readonly cannotStart: boolean;
}

/** Whether a kernel timer kills the worker at its deadline. */
export type FenceKind = "works" | "none" | "broken";

type DeferredKind = "effect" | "tick" | "exited" | "dead" | "other";

export interface ContenderContext {
  readonly timeline: Timeline;
  readonly protocol: Protocol;
  readonly network: Network;
  readonly random: () => number;
  readonly fence: FenceKind;
  /** Planted defect: a renewal is not followed by a consistent read. */
  readonly trustsRenewals?: boolean;
  changed(): void;
  exited(): void;
  violated(what: string): void;
  /** Logs a line. `what` is evaluated only if the simulation is traced. */
  log(what: () => string): void;
}

export class Contender {
  /**
   * Intervals in which this contender's leftover processes may overlap with another worker, because they were frozen
   * past their deadline and the wrapper has not yet killed them.
   */
  readonly excused: { from: number; to: number }[] = [];
  readonly child: Child;
  terminated = false;
  frozenUntil = 0;
  lastRenewalAt = -Infinity;
  private readonly requests: Requests;
  private state: ProtocolState;
  private readonly settings: ProtocolSettings;
  private thawAt = 0;
  /** Total paused time that the contender's clock did not count. */
  private uncountedMs = 0;
  /** Actions that are deferred until the frozen wrapper resumes. */
  private inbox: { what: DeferredKind; action: () => void }[] = [];
  private ordered = { stop: false, signalled: false, exit: null as number | null };
  private readonly effectHooks: {
    readonly effect: ProtocolEffect["type"];
    readonly afterMs: number;
    readonly action: () => void;
  }[] = [];

  constructor(
    readonly name: string,
    readonly traits: ContenderSettings,
    private readonly context: ContenderContext,
  ) {
    this.settings = { owner: traits.owner, timing: TIMING };
    this.requests = new Requests({
      timeline: context.timeline,
      network: context.network,
      timeoutMs: TIMING.requestTimeoutMs / traits.rate,
      trustsRenewalsUnder: context.trustsRenewals ? traits.owner : undefined,
      clock: () => this.clock(),
      whenAwake: (action) => this.whenAwake("other", action),
      answered: (outcome) => this.receive(outcome),
    });
    this.child = new Child(context.timeline, traits.child, () => context.changed(), {
      exited: (code) =>
        this.whenAwake("exited", () => {
          // The wrapper must exit with the worker's code if the worker exited by itself or after a stop request.
          if (this.ordered.stop || !this.ordered.signalled) this.ordered.exit = code;
          this.receive({ type: "child-exited", code });
        }),
      dead: () => this.whenAwake("dead", () => this.receive({ type: "dead" })),
    });
    this.state = context.protocol.initialProtocolState(this.clock());
    this.tick();
  }

  get phase(): string {
    return this.state.phase;
  }

  private clock(): number {
    return 1_000_000 + (this.context.timeline.now - this.uncountedMs) * this.traits.rate;
  }

  private tick(): void {
    if (this.terminated) return;
    // Missed ticks are coalesced into one.
    if (!this.inbox.some(({ what }) => what === "tick")) this.whenAwake("tick", () => this.receive({ type: "tick" }));
    this.context.timeline.after(TICK_MS / this.traits.rate, () => this.tick());
  }

  private receive(outcome: ProtocolEventWithoutTimestamp): void {
    if (this.terminated) return;
    const event = { ...outcome, at: this.clock() };
    if (event.type === "renewed" || event.type === "session-created")
      this.lastRenewalAt = Math.max(this.lastRenewalAt, (event.sentAt - 1_000_000) / this.traits.rate);
    const { state, effects } = this.context.protocol.applyProtocolEvent(this.settings, this.state, event);
    const { phase } = this.state;
    if (event.type !== "tick" || effects.length > 0)
      this.context.log(
        () => `${this.name} ${phase} + ${JSON.stringify(outcome)} -> ${state.phase} ${JSON.stringify(effects)}`,
      );
    const renewed = state.renewedAt > this.state.renewedAt;
    this.state = state;
    if (renewed) this.fence();
    for (const effect of effects) {
      for (const hook of this.effectHooks.filter((each) => each.effect === effect.type)) {
        this.effectHooks.splice(this.effectHooks.indexOf(hook), 1);
        if (hook.afterMs === 0) hook.action();
        else this.context.timeline.after(hook.afterMs, hook.action);
      }
      this.whenAwake("effect", () => this.perform(effect));
    }
  }

  /** Sets the fence's timer, which kills the worker at the deadline even while frozen. A stopped clock postpones it. */
  private fence(): void {
    const { renewedAt } = this.state;
    const { generation } = this.child;
    const leftMs = renewedAt + TIMING.killAfterMs + FENCE_ROUNDING_MS - this.clock();
    this.context.timeline.after(Math.max(0, leftMs) / this.traits.rate, () => {
      if (
        this.terminated ||
        this.context.fence !== "works" ||
        this.state.renewedAt !== renewedAt ||
        !this.child.alive ||
        this.child.generation < generation
      )
        return;
      if (renewedAt + TIMING.killAfterMs > this.clock()) return this.fence();
      this.ordered.signalled = true;
      this.child.fence();
    });
  }

  private perform(effect: ProtocolEffect): void {
    if (this.terminated) return;
    switch (effect.type) {
      case "start":
        return this.startChild();
      case "signal":
        this.ordered.signalled = true;
        return this.child.terminate();
      case "kill":
        this.ordered.signalled = true;
        return this.child.kill();
      case "exit":
        return this.exit(effect.code);
      default:
        return this.requests.perform(effect);
    }
  }

  private startChild(): void {
    if (this.child.alive) this.context.violated(`${this.name} starts a second child`);
    if (this.ordered.exit !== null || this.ordered.stop)
      this.context.violated(`${this.name} starts a child, and was to exit`);
    this.ordered.signalled = false;
    if (this.traits.cannotStart) {
      this.ordered.exit = this.context.protocol.EXIT_CANNOT_START;
      this.context.timeline.after(1, () => this.whenAwake("other", () => this.receive({ type: "start-failed" })));
    } else this.child.start();
  }

  private exit(code: number): void {
    this.terminated = true;
    if (this.child.alive) this.context.violated(`${this.name} exits while its child is alive`);
    const expected = this.ordered.exit ?? (this.ordered.stop ? 0 : undefined);
    if (code !== expected) this.context.violated(`${this.name} exits with ${code}, not ${expected ?? "at all"}`);
    this.context.exited();
  }

  stop(signal: string): void {
    this.whenAwake("other", () => {
      this.ordered.stop = true;
      this.receive({ type: "stop", signal });
    });
  }

  crash(): void {
    this.terminated = true;
    this.child.crash();
  }

  /**
   * Freezes the machine. Afterwards, the worker may run briefly before the wrapper resumes.
   * @param unseen whether the machine's clock also stops
   */
  pause(forMs: number, unseen = false): void {
    const { timeline, random } = this.context;
    // Ignore a pause that begins before the wrapper has resumed from the previous one.
    if (this.terminated || forMs <= 0 || timeline.now < this.thawAt) return;
    const until = timeline.now + forMs;
    this.frozenUntil = until;
    this.thawAt = until + random() * RESUME_MS;
    this.child.freeze(until);
    if (unseen) timeline.at(until, () => (this.uncountedMs += forMs));
    else
      timeline.at(until, () => {
        if ((until - this.lastRenewalAt) * this.traits.rate >= TIMING.killAfterMs)
          this.excused.push({ from: until, to: this.thawAt + this.traits.child.killMs });
      });
    timeline.at(this.thawAt, () => this.thaw());
  }

  /**
   * Calls `action` `afterMs` after the protocol next returns `effect`. With 0, calls it before the effect is performed.
   */
  onNextEffect(effect: ProtocolEffect["type"], afterMs: number, action: () => void): void {
    this.effectHooks.push({ effect, afterMs, action });
  }

  private whenAwake(what: DeferredKind, action: () => void): void {
    if (this.terminated) return;
    if (this.context.timeline.now < this.thawAt) this.inbox.push({ what, action });
    else action();
  }

  /**
   * Resumes the wrapper. Pending effects run first, then timers, responses and signals in random order, except that the
   * worker's exit always precedes the confirmation of its death.
   */
  private thaw(): void {
    const effects = this.inbox.filter(({ what }) => what === "effect");
    const waiting = this.inbox.filter(({ what }) => what !== "effect");
    this.inbox = [];
    for (let i = waiting.length - 1; i > 0; i--) {
      const j = Math.floor(this.context.random() * (i + 1));
      [waiting[i], waiting[j]] = [waiting[j], waiting[i]];
    }
    const [exited, dead] = [
      waiting.findIndex(({ what }) => what === "exited"),
      waiting.findIndex(({ what }) => what === "dead"),
    ];
    if (dead >= 0 && dead < exited) [waiting[exited], waiting[dead]] = [waiting[dead], waiting[exited]];
    for (const { what, action } of [...effects, ...waiting]) this.whenAwake(what, action);
  }
}
