import { MutationBatcher } from "../../../lab/doubles/convex/store/mutation-batcher";
import { TableLocks } from "../../../lab/doubles/convex/store/table-locks";
import type { DocumentWriter } from "../../../lab/doubles/convex/store/documents";
import { MemoryStore } from "./support/memory-store";

const settle = () => new Promise((resolve) => setImmediate(resolve));

/** Returns a step that runs until the test ends it. */
function step(log: string[], name: string) {
  let end = () => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  const run = async () => {
    log.push(`${name} starts`);
    await ended;
    log.push(`${name} ends`);
  };
  return { run, end: () => end() };
}

describe("table locks", () => {
  test("operations on the same table run in sequence, and operations on different tables run concurrently", async () => {
    const log: string[] = [];
    const turns = new TableLocks();
    const [a, b, c] = ["a", "b", "c"].map((name) => step(log, name));
    const all = [turns.serialized(["t"], a.run), turns.serialized(["t", "u"], b.run), turns.serialized(["v"], c.run)];
    await settle();
    expect(log).toEqual(["c starts", "a starts"].sort());
    a.end();
    await settle();
    expect(log).toContain("b starts");
    b.end();
    c.end();
    await Promise.all(all);
  });

  test("an operation that needs the exclusive lock waits for running operations, and blocks later ones until it ends", async () => {
    const log: string[] = [];
    const turns = new TableLocks();
    const [a, b, c] = ["a", "b", "c"].map((name) => step(log, name));
    const all = [turns.shared(a.run), turns.exclusive(b.run), turns.shared(c.run)];
    await settle();
    expect(log).toEqual(["a starts"]);
    a.end();
    await settle();
    expect(log).toEqual(["a starts", "a ends", "b starts"]);
    b.end();
    await settle();
    expect(log.at(-1)).toBe("c starts");
    c.end();
    await Promise.all(all);
  });

  test("a failed operation releases its table's lock, so the next operation runs", async () => {
    const turns = new TableLocks();
    const failed = turns.serialized(["t"], () => Promise.reject(new Error("x")));
    const next = turns.serialized(["t"], async () => "done");
    await expect(failed).rejects.toThrow("x");
    await expect(next).resolves.toBe("done");
  });
});

describe("batching of mutations", () => {
  function batches(commit: () => void = () => undefined) {
    const turns = new TableLocks();
    const counts = { transactions: 0 };
    const made = new MutationBatcher(
      (tables, run) => turns.serialized(tables, run),
      async <T>(run: (db: DocumentWriter) => Promise<T>) => {
        counts.transactions++;
        const result = await run(new MemoryStore());
        commit();
        return result;
      },
    );
    return { made, counts };
  }

  test("writes that are queued together are committed together, in order", async () => {
    const { made, counts } = batches();
    const order: number[] = [];
    const results = await Promise.all([1, 2, 3].map((n) => made.add(["t"], async () => (order.push(n), n))));
    expect(results).toEqual([1, 2, 3]);
    expect(order).toEqual([1, 2, 3]);
    expect(counts.transactions).toBe(1);
  });

  test("when one mutation in a batch throws, only that one fails, and the others are committed", async () => {
    const { made } = batches();
    const results = await Promise.allSettled([
      made.add(["t"], async () => 1),
      made.add(["t"], () => Promise.reject(new Error("bad"))),
      made.add(["t"], async () => 3),
    ]);
    expect(
      results.map((result) => (result.status === "fulfilled" ? result.value : (result.reason as Error).message)),
    ).toEqual([1, "bad", 3]);
  });

  test("when a batch's commit fails, all of its mutations are rejected and none is retried", async () => {
    const { made } = batches(() => {
      throw new Error("connection lost");
    });
    let runs = 0;
    const results = await Promise.allSettled([1, 2].map(() => made.add(["t"], async () => void runs++)));
    expect(results.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
    expect(runs).toBe(2);
  });
});
