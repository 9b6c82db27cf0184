import {
  MainThreadLineBlockChecker,
  ThreadPoolLineBlockChecker,
  type LineBlockChecker,
} from "../../../migration/snapshot/checkers";
import { MultisetDigest } from "../../../migration/snapshot/digest";
import { mergeIntAndFloatCounts } from "../../../migration/snapshot/number-kinds";
import { problem } from "../../command/support/problem";
import { smallDataset, unzip } from "./support/zip-files";

async function check(checkers: LineBlockChecker, blocks: readonly Buffer[]): Promise<unknown> {
  try {
    // Each block gets its own buffer, because the buffer is transferred to a thread.
    const results = await Promise.all(
      blocks.map(
        async (block) =>
          (await checkers.check({ buffer: Buffer.from(Uint8Array.from(block).buffer), length: block.length })).result,
      ),
    );
    const totals = await checkers.totals();
    const digest = new MultisetDigest();
    for (const { sum } of totals) digest.addSum(sum);
    const numbers = mergeIntAndFloatCounts(totals.map((one) => one.numbers)).sort((a, b) =>
      a.field < b.field ? -1 : 1,
    );
    return {
      results: results.map(({ lines, ids, problems }) => ({ lines, ids: [...ids], problems })),
      digest: digest.hex(),
      numbers,
      again: (await checkers.totals()).every(({ sum }) => sum.every((lane) => lane === 0)),
    };
  } finally {
    await checkers.close();
  }
}

test("checking documents in a thread pool gives the same results as on the main thread, and reading the totals resets them", async () => {
  const files = await unzip(await smallDataset(2));
  const blocks = ["set_kinds", "set_nested", "set_ticks"].map((table) => files.get(`${table}/documents.jsonl`)!);
  blocks.push(Buffer.from('{"_id":"x"}\nno\n'));
  const own = await check(new MainThreadLineBlockChecker(), blocks);
  expect(own).toMatchObject({ again: true });
  expect(await check(new ThreadPoolLineBlockChecker(2), blocks)).toEqual(own);
});

test("reading the totals from a thread pool whose worker has ended throws an error instead of hanging", async () => {
  const checkers = new ThreadPoolLineBlockChecker(1);
  await checkers.close();
  await expect(checkers.totals()).rejects.toThrow(problem("thread-ended"));
});
