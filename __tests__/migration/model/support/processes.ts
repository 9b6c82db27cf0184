/**
 * Schedules simulated processes: each call to a client decides which one continues, is killed, or loses its response.
 */

/** The fault that one command suffers: none, or a kill or a lost response at one of its calls. */
export interface Fate {
  readonly at: number;
  readonly what: "nothing" | "killed before" | "killed after" | "answer lost";
}

export class Processes {
  private readonly waiting: { readonly terminal: number; readonly go: () => void }[] = [];
  /** Names of the living processes, whose claims get heartbeats. */
  readonly living = new Set<string>();
  /** The error message of the last command that was refused or failed. */
  said = "";
  /** Terminals that are running a command. */
  private readonly busy = new Set<number | undefined>();
  private count = 0;

  /** The terminal scheduled for each turn. If it has no waiting call, another terminal runs. */
  private readonly order: readonly number[];

  /** @param stretches the number of calls that each terminal makes, in turn */
  constructor(
    stretches: readonly number[],
    /** Called after each call. */
    private readonly check: () => void,
  ) {
    this.order = stretches.flatMap((turns, index) => Array<number>(turns).fill(index % 2));
  }

  /** Runs a command at a terminal, and resolves once it has ended or was killed. */
  async start(terminal: number, fate: Fate, command: (process: Process) => Promise<unknown>): Promise<void> {
    const name = `p${++this.count}`;
    this.living.add(name);
    this.busy.add(terminal);
    await new Promise<void>((over) => {
      const process = new Process(
        name,
        fate,
        () => this.turn(terminal),
        this.check,
        () => {
          this.living.delete(name);
          this.busy.delete(terminal);
          over();
        },
      );
      command(process).then(process.end, (error: Error) => {
        this.said = error.message;
        process.end();
      });
    });
  }

  /** Lets everything run to its end. */
  async run(work: Promise<unknown>): Promise<void> {
    let over = false;
    const done = work.finally(() => (over = true));
    for (let turn = 0; !over;) {
      await settled();
      const wanted = this.order[turn];
      const next = this.waiting.findIndex(({ terminal }) => terminal === wanted);
      // The scheduled terminal is busy with disk I/O, so wait for its next call.
      if (next < 0 && this.busy.has(wanted)) continue;
      this.waiting.splice(Math.max(0, next), 1)[0]?.go();
      turn++;
    }
    await done;
  }

  private turn(terminal: number): Promise<void> {
    return new Promise((go) => void this.waiting.push({ terminal, go }));
  }
}

/** Resolves after all pending promise callbacks have run. */
const settled = (): Promise<void> => new Promise((go) => void setImmediate(go));

export class Process {
  private calls = 0;
  private dead = false;

  constructor(
    readonly name: string,
    private readonly fate: Fate,
    private readonly turn: () => Promise<void>,
    private readonly check: () => void,
    private readonly over: () => void,
  ) {}

  readonly end = (): void => {
    if (!this.dead) this.over();
    this.dead = true;
  };

  async call<T>(work: () => T | Promise<T>): Promise<T> {
    await this.turn();
    const fate = ++this.calls === this.fate.at ? this.fate.what : "nothing";
    if (this.dead || fate === "killed before") return this.die();
    const result = await work();
    this.check();
    if (fate === "killed after") return this.die();
    if (fate === "answer lost") throw new Error("no answer");
    return result;
  }

  /** Wraps an object so that each of its methods is a scheduled call. */
  seen<T extends object>(object: T): T {
    return new Proxy(object, {
      get: (target, key) => {
        const value = (target as Record<PropertyKey, unknown>)[key];
        return typeof value === "function"
          ? (...args: unknown[]) => this.call(() => (value as (...args: unknown[]) => unknown).apply(target, args))
          : value;
      },
    });
  }

  /** Kills the process: its current call never returns. */
  private die<T>(): Promise<T> {
    this.end();
    return new Promise<T>(() => undefined);
  }
}
