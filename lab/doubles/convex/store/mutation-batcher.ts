/** Group commit: mutations queued for the same tables share one transaction, to amortize the cost of a commit. */
import type { DocumentWriter } from "./documents";

type Mutation = (db: DocumentWriter) => Promise<unknown>;

interface QueuedMutation {
  readonly run: Mutation;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

/**
 * Maximum number of mutations per transaction, which bounds how long the first mutation of a batch waits for the
 * commit.
 */
const MAX_MUTATIONS_PER_TRANSACTION = 64;

export class MutationBatcher {
  private readonly waiting = new Map<string, QueuedMutation[]>();

  /**
   * @param withTableLocks runs a batch of mutations while holding the locks of the tables that it writes
   * @param transaction runs a callback in a transaction, which is rolled back if the callback throws
   */
  constructor(
    private readonly withTableLocks: (tables: readonly string[], run: () => Promise<void>) => Promise<void>,
    private readonly transaction: <T>(run: (db: DocumentWriter) => Promise<T>) => Promise<T>,
  ) {}

  add<T>(tables: readonly string[], run: (db: DocumentWriter) => Promise<T>): Promise<T> {
    const key = JSON.stringify([...tables].sort());
    return new Promise<T>((resolve, reject) => {
      const waiting: QueuedMutation = { run, resolve: (value) => resolve(value as T), reject };
      const queue = this.waiting.get(key);
      if (queue) queue.push(waiting);
      else {
        this.waiting.set(key, [waiting]);
        this.schedule(key, tables);
      }
    });
  }

  private schedule(key: string, tables: readonly string[]): void {
    void this.withTableLocks(tables, async () => {
      const queue = this.waiting.get(key)!;
      const batch = queue.splice(0, MAX_MUTATIONS_PER_TRANSACTION);
      if (queue.length > 0) this.schedule(key, tables);
      else this.waiting.delete(key);
      await this.run(batch);
    });
  }

  /**
   * Runs the mutations sequentially in one transaction. If one throws, each is retried in a separate transaction, so
   * that the others succeed.
   */
  private async run(batch: readonly QueuedMutation[]): Promise<void> {
    let mutationThrew = false;
    const shared = this.transaction(async (db) => {
      const values: unknown[] = [];
      try {
        for (const { run } of batch) values.push(await run(db));
      } catch (error) {
        mutationThrew = true;
        throw error;
      }
      return values;
    });
    await shared.then(
      (values) => batch.forEach(({ resolve }, i) => resolve(values[i])),
      async (error: unknown) => {
        // Never retry after a commit error: the commit may have succeeded, and no mutation may run twice.
        if (batch.length === 1 || !mutationThrew) batch.forEach(({ reject }) => reject(error));
        else for (const { run, resolve, reject } of batch) await this.transaction(run).then(resolve, reject);
      },
    );
  }
}
