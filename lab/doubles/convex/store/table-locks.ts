/** In-process locks: writers of the same table are serialized, and a table swap excludes all other work. */
export class TableLocks {
  private readonly tails = new Map<string, Promise<void>>();
  private active = 0;
  private gate: Promise<void> | undefined;
  private drained: (() => void) | undefined;

  /** Runs `run` under the shared lock, so that it never overlaps with a call of `exclusive`. */
  async shared<T>(run: () => Promise<T>): Promise<T> {
    while (this.gate) await this.gate;
    this.active++;
    try {
      return await run();
    } finally {
      if (--this.active === 0) this.drained?.();
    }
  }

  /** Runs `run` under the shared lock, after all earlier calls that lock any of the same table names have finished. */
  serialized<T>(names: readonly string[], run: () => Promise<T>): Promise<T> {
    // Join the queues of all named tables synchronously, so that any two callers have the same order in every queue and
    // cannot deadlock.
    const before = [...new Set(names)].map((name) => this.tails.get(name));
    const turn = Promise.all(before).then(() => this.shared(run));
    const tail = turn.then(
      () => undefined,
      () => undefined,
    );
    for (const name of names) this.tails.set(name, tail);
    void tail.then(() => {
      for (const name of names) if (this.tails.get(name) === tail) this.tails.delete(name);
    });
    return turn;
  }

  /** Runs `run` once all active work has finished, and blocks new work until it ends. */
  async exclusive<T>(run: () => Promise<T>): Promise<T> {
    while (this.gate) await this.gate;
    let open = () => {};
    this.gate = new Promise((resolve) => (open = resolve));
    try {
      if (this.active > 0) await new Promise<void>((resolve) => (this.drained = resolve));
      return await run();
    } finally {
      this.drained = this.gate = undefined;
      open();
    }
  }
}
