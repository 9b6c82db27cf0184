/**
 * Models the worker and its descendants. They count as running while any of them is alive and the machine is not
 * frozen.
 */
import { Timeline } from "./timeline";

export interface ChildBehavior {
  /** Time from SIGTERM until the worker exits, or null if it ignores the signal. */
  readonly endsAfterMs: number | null;
  /** Time from a kill until all processes are confirmed dead. */
  readonly killMs: number;
  /** Whether the worker starts a detached process that only a kill ends. */
  readonly detaches: boolean;
  readonly code: number;
}

export class Child {
  alive = false;
  /** Whether the worker's main process is alive, regardless of detached processes. */
  private process = false;
  frozenTotal = 0;
  private frozenUntil = 0;
  generation = 0;
  private dying = false;

  constructor(
    private readonly timeline: Timeline,
    private readonly habits: ChildBehavior,
    private readonly changed: () => void,
    private readonly news: { exited(code: number): void; dead(): void },
  ) {}

  get running(): boolean {
    return this.alive && this.timeline.now >= this.frozenUntil;
  }

  /** Whether the worker's main process, which places the orders, is running. */
  get trading(): boolean {
    return this.process && this.running;
  }

  /** Remaining time for which the worker is frozen. */
  get frozenForMs(): number {
    return Math.max(0, this.frozenUntil - this.timeline.now);
  }

  start(): void {
    this.alive = this.process = true;
    this.dying = false;
    this.generation += 1;
    this.changed();
  }

  terminate(): void {
    if (this.habits.endsAfterMs !== null)
      this.afterUnfrozenMs(this.habits.endsAfterMs, () => this.exit(this.habits.code));
  }

  exit(code: number): void {
    if (!this.process) return;
    this.process = false;
    if (!this.habits.detaches) this.markDead();
    this.news.exited(code);
  }

  /** Simulates the fence's timer firing: the worker's main process dies at once, even while the machine is frozen. */
  fence(): void {
    this.exit(137);
    this.changed();
  }

  kill(): void {
    if (this.dying) return;
    this.dying = true;
    // The processes die shortly before their death is confirmed.
    this.afterUnfrozenMs(this.habits.killMs * 0.9, () => {
      const exited = this.process;
      this.process = false;
      this.markDead();
      if (exited) this.news.exited(137);
    });
    this.afterUnfrozenMs(this.habits.killMs, () => {
      this.dying = false;
      this.news.dead();
    });
  }

  /** Simulates a SIGKILL of the wrapper, after which the kernel kills all worker processes. */
  crash(): void {
    this.process = false;
    this.generation += 1;
    this.markDead();
  }

  freeze(until: number): void {
    this.frozenTotal += until - this.timeline.now;
    this.frozenUntil = until;
    this.changed();
    this.timeline.at(until, this.changed);
  }

  private markDead(): void {
    if (!this.alive) return;
    this.alive = false;
    this.changed();
  }

  /** Runs `action` after `ms`, not counting the time for which the worker is frozen. */
  private afterUnfrozenMs(ms: number, action: () => void, generation = this.generation): void {
    const frozen = this.frozenTotal;
    this.timeline.after(ms, () => {
      if (generation !== this.generation) return;
      if (this.frozenTotal > frozen) this.afterUnfrozenMs(this.frozenTotal - frozen, action, generation);
      else action();
    });
  }
}
