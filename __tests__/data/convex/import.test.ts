import { createHash, randomBytes } from "node:crypto";
import { appendFileSync, mkdtempSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "../../support/properties";
import { Duration } from "../../../contracts/units";
import { importSnapshot, type ImportOptions } from "../../../migration/systems/convex-import";
import { Unreachable } from "../../../scripts/systems/http";
import { problem } from "../../command/support/problem";
import { ConvexFake } from "./support/convex-fake";

const PART = 1_000;
let fake: ConvexFake;
let folder: string;
let content: Buffer;
beforeEach(async () => {
  fake = await new ConvexFake().start();
  folder = mkdtempSync(join(tmpdir(), "gvfx-import-"));
  content = randomBytes(3 * PART + 17);
  writeFileSync(join(folder, "s.zip"), content);
});
afterEach(async () => {
  await fake.close();
  rmSync(folder, { recursive: true });
});

const snapshot = () => ({
  path: join(folder, "s.zip"),
  bytes: content.length,
  sha256: createHash("sha256").update(content).digest("hex"),
});
const run = (options: Partial<ImportOptions> = {}, signal?: AbortSignal) =>
  importSnapshot(fake.instance({ signal }), snapshot(), {
    recordFolder: join(folder, "imports"),
    partBytes: PART,
    retryTimeout: Duration.ms(20),
    retryEvery: Duration.ms(5),
    pollInterval: Duration.ms(1),
    signal,
    ...options,
  });
const parts = () => fake.requested.filter((line) => line === "POST /api/import/upload_part").length;
const nth = (line: string, n: number) => {
  let seen = 0;
  return (requested: string) => requested === line && ++seen >= n;
};

test("an import uploads the snapshot in parts, confirms it, polls until it completes, and leaves no progress file", async () => {
  await expect(run()).resolves.toEqual({
    importId: "import1",
    written: content.length,
    how: "imported",
    resumedParts: 0,
  });
  expect(fake.imports[0].content.equals(content)).toBe(true);
  expect(parts()).toBe(4);
  expect(readdirSync(join(folder, "imports"))).toEqual([]);
});

test("an upload that failed at the third part resumes there", async () => {
  fake.cutBefore = nth("POST /api/import/upload_part", 3);
  await expect(run()).rejects.toThrow("socket hang up");
  fake.cutBefore = () => false;
  fake.requested.length = 0;
  await expect(run()).resolves.toMatchObject({ resumedParts: 2 });
  expect(parts()).toBe(2);
  expect(fake.imports[0].content.equals(content)).toBe(true);
});

test("an upload resumes from a progress file whose last line is truncated, and ignores only that line", async () => {
  fake.cutBefore = nth("POST /api/import/upload_part", 4);
  await expect(run()).rejects.toThrow();
  fake.cutBefore = () => false;
  const record = join(folder, "imports", readdirSync(join(folder, "imports"))[0]);
  appendFileSync(record, '{"kind":"part","number":4,"tok');
  await expect(run()).resolves.toMatchObject({ resumedParts: 3 });
  expect(fake.imports[0].content.equals(content)).toBe(true);
});

test("a part upload whose connection drops once is retried, and the import succeeds without being started again", async () => {
  fake.cutAfter = (() => {
    let cuts = 0;
    return (line: string) => line === "POST /api/import/upload_part" && cuts++ < 1;
  })();
  await expect(run({ retryTimeout: Duration.minutes(1) })).resolves.toMatchObject({ how: "imported" });
  expect(fake.imports[0].content.equals(content)).toBe(true);
});

test("an upload that the backend has discarded starts again", async () => {
  fake.cutBefore = nth("POST /api/import/upload_part", 3);
  await expect(run()).rejects.toThrow();
  fake.cutBefore = () => false;
  fake.forgetUploads();
  await expect(run()).resolves.toMatchObject({ how: "imported", resumedParts: 0 });
  expect(fake.imports.map(({ content: got }) => got.equals(content))).toEqual([true]);
});

test("a part is sent again when the backend's object store fails", async () => {
  fake.failsOn = (line) => line === "POST /api/import/upload_part" && parts() === 2;
  await expect(run({ retryTimeout: Duration.seconds(5) })).resolves.toMatchObject({ how: "imported" });
  expect(fake.imports.map(({ content: got }) => got.equals(content))).toEqual([true]);
});

test("an interrupted upload starts from the beginning if the snapshot file now has different content under the same name", async () => {
  fake.cutBefore = nth("POST /api/import/upload_part", 3);
  await expect(run()).rejects.toThrow();
  fake.cutBefore = () => false;
  content = randomBytes(content.length);
  writeFileSync(join(folder, "s.zip"), content);
  await expect(run()).resolves.toMatchObject({ resumedParts: 0 });
  expect(fake.imports[0].content.equals(content)).toBe(true);
});

test("after an interrupt during the backend's import, the next run polls that import instead of starting another", async () => {
  fake.outcome = undefined;
  const stop = new AbortController();
  const first = run({ log: (line) => void (line === "Importing" && stop.abort()) }, stop.signal);
  await expect(first).rejects.toThrow();
  fake.outcome = () => ({ state: "completed", num_rows_written: 7n });
  await expect(
    run({
      mayReplace: () => {
        throw new Error("asked");
      },
    }),
  ).resolves.toMatchObject({ importId: "import1", how: "followed", written: 7 });
  expect(fake.performed).toBe(1);
  expect(fake.imports).toHaveLength(1);
});

test("an import that was interrupted between the upload and the confirmation request resumes without uploading again", async () => {
  fake.cutBefore = (line) => line === "POST /api/perform_import";
  await expect(run()).rejects.toThrow();
  fake.cutBefore = () => false;
  fake.requested.length = 0;
  await expect(run()).resolves.toMatchObject({ importId: "import1", written: content.length });
  expect(parts()).toBe(0);
});

test("polling the import's status tolerates nine consecutive timeouts of a busy backend, and fails on the tenth", async () => {
  const timeout = new Unreachable("timeout", "no response within 1m", true);
  const runWithTimeouts = (count: number) => {
    const instance = fake.instance({});
    const poll = jest.spyOn(instance, "importStatus");
    for (let left = count; left > 0; left--) poll.mockRejectedValueOnce(timeout);
    const recordFolder = join(folder, "imports");
    return importSnapshot(instance, snapshot(), { recordFolder, partBytes: PART, pollInterval: Duration.ms(1) });
  };
  await expect(runWithTimeouts(9)).resolves.toMatchObject({ how: "imported", written: content.length });
  await expect(runWithTimeouts(10)).rejects.toBe(timeout);
});

test("a status query that exceeds Convex's time limit is repeated, but not for ever", async () => {
  fake.timesOutFor = 2;
  await expect(run()).resolves.toMatchObject({ how: "imported", written: content.length });
  fake.timesOutFor = Infinity;
  await expect(run()).rejects.toThrow("Function execution timed out");
});

test("an import completes, and is performed only once, if the response to its confirmation request is lost", async () => {
  fake.cutAfter = (line) => line === "POST /api/perform_import";
  await expect(run()).resolves.toMatchObject({ importId: "import1" });
  expect(fake.performed).toBe(1);
});

test("an import is refused before anything is uploaded if the target Convex has data that the caller does not allow replacing", async () => {
  fake.tables.set("trades", [{ _id: "k1" }]).set("empty", []);
  fake.store("f1", Buffer.from("x"));
  const seen: unknown[] = [];
  await expect(
    run({
      mayReplace: (contents) => {
        seen.push(contents);
        throw new Error("not empty");
      },
    }),
  ).rejects.toThrow("not empty");
  expect(seen).toEqual([{ tables: [{ name: "trades", documents: 1 }], hasFiles: true }]);
  expect(fake.uploadsBegun + fake.imports.length).toBe(0);
});

test("an import is refused while another client's import runs, and the error names that import's id", async () => {
  fake.imports.push({
    _id: "theirs",
    content: Buffer.alloc(0),
    state: { state: "in_progress", progress_message: "half" },
  });
  await expect(run()).rejects.toMatchObject({
    reason: "refused",
    message: expect.stringContaining("(import theirs: half)"),
  });
  expect(fake.uploadsBegun).toBe(0);
});

test("a failed import reports why, and the next run starts again", async () => {
  fake.outcome = () => ({ state: "failed", error_message: "Hit an error on line 3" });
  await expect(run()).rejects.toMatchObject({
    name: "ImportFailed",
    message: expect.stringContaining("s.zip: Hit an error on line 3"),
  });
  fake.outcome = () => ({ state: "completed", num_rows_written: 1n });
  await expect(run()).resolves.toMatchObject({ importId: "import2", how: "imported" });
});

test("an import fails if the snapshot file was truncated after it was validated", async () => {
  const whole = snapshot();
  truncateSync(whole.path, PART + 1);
  await expect(
    importSnapshot(fake.instance(), whole, { recordFolder: join(folder, "imports"), partBytes: PART }),
  ).rejects.toThrow(problem("became-shorter", { path: whole.path }));
  expect(fake.imports).toEqual([]);
});

test("after connection failures at any requests, repeating the command imports the whole file exactly once", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.record({ at: fc.integer({ min: 1, max: 14 }), done: fc.boolean() }), { maxLength: 4 }),
      async (cuts) => {
        const own = await new ConvexFake().start();
        const records = mkdtempSync(join(folder, "r-"));
        const attempt = (cut?: (typeof cuts)[number]) => {
          const stop = new AbortController();
          let count = 0;
          // The connection breaks, and the process with it.
          const cutting = (): boolean => ++count === cut?.at && (stop.abort(), true);
          own.cutBefore = cut && !cut.done ? cutting : () => false;
          own.cutAfter = cut?.done ? cutting : () => false;
          return importSnapshot(own.instance({ signal: stop.signal }), snapshot(), {
            recordFolder: records,
            partBytes: PART,
            pollInterval: Duration.ms(1),
            retryEvery: Duration.ms(1),
            signal: stop.signal,
          });
        };
        try {
          let over = false;
          for (const cut of cuts)
            over ||= await attempt(cut).then(
              () => true,
              () => false,
            );
          if (!over) await attempt();
          const completed = own.imports.filter(({ state }) => state.state === "completed");
          expect(own.performed).toBe(1);
          expect(completed.map(({ content: got }) => got.equals(content))).toEqual([true]);
        } finally {
          await own.close();
        }
      },
    ),
    { numRuns: 8 },
  );
});
