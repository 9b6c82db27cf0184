/** The estimate of the trading halt, against the halt of a move in memory whose operations take time. */
import { Duration } from "../../../contracts/units";
import { CONVEX_WRITE_LIMIT_BYTES_PER_SECOND } from "../../../migration/convex/reference-figures";
import type { ConvexAdminAccess } from "../../../scripts/systems/convex/access";
import { estimateDataSize } from "../../../migration/convex/size";
import {
  estimateTradingHalt,
  type DataSize,
  type TradingHaltEstimate,
  type DataMoveSizeAndDurations,
} from "../../../migration/data-move/estimate";
import type { JournalEntry } from "../../../migration/data-move/journal";
import { readEarlierMoveMeasurements } from "../../../migration/data-move/measurements";
import { performMove } from "../../../migration/data-move/procedure";
import type { DataMoveStatusSummary } from "../../../migration/data-move/status";
import type { ProcedureClaim } from "../../../scripts/procedure/claim-store";
import type { StoredFile } from "../../../migration/systems/convex-transfer";
import { MemoryJournal, options } from "./support/run-move";
import { ClientsDouble, SETTINGS } from "./support/clients-double";
import { Operator } from "./support/operator";

const GB = 1e9;
const QUIET = Duration.seconds(75);
const convex = (gigabytes: number, more: Partial<DataSize> = {}): DataSize => ({
  convexBytes: gigabytes * GB,
  fileBytes: 0,
  documents: gigabytes * 3e6,
  indexEntries: gigabytes * 9e6,
  postgresBytes: 0,
  concurrentExports: false,
  ...more,
});
const stepOf = ({ steps }: TradingHaltEstimate, id: string) => steps.find(({ step }) => step === id);

/** Legacy's Convex holds 5 GB, an export of either side takes 10 minutes and an import an hour. */
function largeClients(): ClientsDouble {
  const clients = new ClientsDouble();
  const take = (seconds: number) => clients.clock.wait(seconds * 1_000, new AbortController().signal);
  for (const side of [clients.source, clients.target]) {
    const { exportTo, importFrom } = side;
    side.exportTo = (file) => take(600).then(() => exportTo(file));
    side.importFrom = (file) => take(3_600).then(() => importFrom(file));
  }
  clients.source.size = async () => ({ convexBytes: 5 * GB, fileBytes: 5 * GB, documents: 4, indexEntries: 12 });
  const { validate } = clients.snapshots;
  clients.snapshots.validate = async (file) => ({
    ...(await validate(file)),
    files: { count: 1, bytes: 5 * GB, digest: "f" },
  });
  return clients;
}

async function dryRun(operator: Operator) {
  const { code, out } = await operator.types("move", "--dry-run", "--json");
  return { code, ...(JSON.parse(out) as { estimate: TradingHaltEstimate; estimateError?: string }) };
}

test("without measurements, each step's estimate uses a reference rate and scales with the data size", () => {
  const [small, large] = [1, 10].map((size) => estimateTradingHalt(convex(size), QUIET, []));
  expect(large.steps.map(({ step, basis }) => `${step} ${basis}`)).toEqual(
    ["export", "import", "validate", "compare", "evidence"].map((step) => `${step} reference`),
  );
  for (const { step, seconds } of large.steps)
    expect(seconds / stepOf(small, step)!.seconds).toBeCloseTo(step === "import" ? 14.5 : 10, 0);
  expect(estimateTradingHalt(convex(1), Duration.seconds(5), []).seconds).toBe(small.seconds - 70);
});

test.each([
  [0.1, 89],
  [1, 1_347],
])("the estimated time to import %d GB is within 10 %% of the %i s measured on a real Convex", (scale, measured) => {
  const size = convex(scale, { fileBytes: scale * 0.2 * GB, documents: scale * 2.23e6, indexEntries: scale * 6.83e6 });
  const { seconds } = stepOf(estimateTradingHalt(size, QUIET, []), "import")!;
  expect(Math.abs(seconds / measured - 1)).toBeLessThan(0.1);
});

test("the import estimate grows with documents and indexes, is lower for files, and is never faster than Convex's write rate limit allows", () => {
  const seconds = (more: Partial<DataSize>) =>
    stepOf(estimateTradingHalt(convex(1, more), QUIET, []), "import")!.seconds;
  expect(seconds({ indexEntries: 18e6 })).toBeGreaterThan(seconds({}));
  expect(seconds({ documents: 9e6 })).toBeGreaterThan(seconds({}));
  const fewDocuments = { documents: 1_000, indexEntries: 2_000 };
  expect(seconds({ ...fewDocuments, fileBytes: GB })).toBeLessThan(seconds(fewDocuments));
  expect(seconds(fewDocuments)).toBeGreaterThan(GB / CONVEX_WRITE_LIMIT_BYTES_PER_SECOND);
});

test("running the two verification exports concurrently shortens the estimated trading halt by the duration of one export", () => {
  const [serial, concurrent] = [false, true].map((concurrentExports) =>
    estimateTradingHalt(convex(1, { concurrentExports }), QUIET, [
      { move: "m", size: convex(1), seconds: { trial: 500 } },
    ]),
  );
  expect(Math.abs(serial.seconds - concurrent.seconds - 500)).toBeLessThanOrEqual(1);
});

test("a step's duration is estimated from its newest measurement, unless that was taken on far less data", () => {
  const measurements: DataMoveSizeAndDurations[] = [
    { move: "tiny", size: convex(0.01), seconds: { import: 5 } },
    { move: "empty", size: convex(0), seconds: { import: 0 } },
    { move: "stopped early", size: convex(2), seconds: { trial: 1_000 } },
    { move: "newer", size: convex(2), seconds: { import: 600 } },
    { move: "older", size: convex(4), seconds: { import: 9 } },
  ];
  const estimate = estimateTradingHalt(convex(4), QUIET, measurements);
  expect(stepOf(estimate, "import")).toEqual({ step: "import", seconds: 1_200, basis: "move", measuredBy: "newer" });
  expect(stepOf(estimate, "export")).toMatchObject({ basis: "trial", measuredBy: "stopped early" });
  expect(stepOf(estimate, "export")!.seconds).toBeGreaterThan(2_000);
  expect(stepOf(estimate, "validate")!.basis).toBe("reference");
});

test("the trading halt estimate uses the trial export's duration, and the step durations of an earlier move that was undone", async () => {
  const operator = new Operator(largeClients());
  expect(stepOf((await dryRun(operator)).estimate, "export")!.basis).toBe("reference");
  await operator.reads("5 GB", "move", "--dry-run");

  const first = JSON.parse((await operator.types("move", "--json")).out) as DataMoveStatusSummary;
  expect(stepOf(first.estimate!, "export")).toMatchObject({ basis: "trial", measuredBy: first.move });
  await operator.types("move", "undo", "--give-up-new-writes");

  const { estimate } = await dryRun(operator);
  expect(stepOf(estimate, "import")).toMatchObject({ seconds: 3_600, basis: "move", measuredBy: first.move });
  expect(Math.abs(estimate.seconds - first.haltedSeconds!)).toBeLessThan(60);
  await operator.reads("5 GB, after an earlier move", "move", "--dry-run");
});

test("the move stops when the size of legacy's data cannot be read, because the required disk space cannot be checked", async () => {
  const operator = new Operator();
  operator.clients.source.size = () => Promise.reject(new Error("no page"));
  expect(await dryRun(operator)).toMatchObject({ code: 1, estimate: null, estimateError: "no page" });
  const { code, said } = await operator.types("move");
  expect([code, said]).toEqual([1, expect.stringContaining("cannot be read (no page)")]);
});

test("step durations are read from an earlier release's journal that has no estimates, but only for steps that completed on the first try", () => {
  const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
  const entries: JournalEntry[] = [
    { at: at(0), event: "done", step: "trial", facts: { seconds: 30 } },
    { at: at(0), event: "begin", step: "export" },
    {
      at: at(40),
      event: "done",
      step: "export",
      facts: { tables: [{ bytes: 700, documents: 2 }], files: { bytes: 300 } },
    },
    { at: at(40), event: "begin", step: "import" },
    { at: at(900), event: "begin", step: "import" },
    { at: at(910), event: "done", step: "import", facts: {} },
    { at: at(910), event: "begin", step: "validate" },
  ];
  expect(
    readEarlierMoveMeasurements([{ id: "m", journal: { entries: () => entries, append: () => undefined } }]),
  ).toEqual([
    {
      move: "m",
      size: convex(0, { convexBytes: 1_000, fileBytes: 300, documents: 2, indexEntries: 6 }),
      seconds: { trial: 30, export: 40 },
    },
  ]);
});

test("the trading halt estimate includes copying a large Postgres database, and the declared downtime is over twice that copy's estimate", async () => {
  const clients = new ClientsDouble().withTimescale();
  clients.state.files["backend/.env"] += "\nTIMESCALE_MARKET_DATA_ENABLED=true\nTIMESCALE_URL=postgres://legacy";
  const settings = { ...SETTINGS, switchesOn: ["TIMESCALE_MARKET_DATA_ENABLED"] };
  const timescale = clients.timescale!;
  const { copy } = timescale;
  let allowedSeconds = 0;
  timescale.bytes = async () => 50 * GB;
  timescale.copy = () => {
    const [{ downtime }] = JSON.parse(clients.state.lock!) as ProcedureClaim[];
    allowedSeconds = (Date.parse(downtime!.until) - clients.clock.now().getTime()) / 1_000;
    return copy();
  };
  await performMove(options(clients, new MemoryJournal(clients), { settings }));
  const { seconds } = stepOf(estimateTradingHalt(convex(0, { postgresBytes: 50 * GB }), QUIET, []), "timescale")!;
  expect(seconds).toBeGreaterThan(600);
  expect(allowedSeconds).toBeGreaterThan(2 * seconds);
});

test("a Convex's size is estimated from a sampled page and the row count of each table, plus its files and its schema's indexes", async () => {
  let read = 0;
  const instance = {
    access: {} as ConvexAdminAccess,
    async *documents(table: string) {
      while (table === "trades") {
        read++;
        yield { n: 12n, raw: new ArrayBuffer(3), text: "é" };
      }
    },
    system: async () => ({ active: JSON.stringify({ tables: [{ tableName: "trades", indexes: [{}, {}] }] }) }),
    async *files() {
      yield { size: 7 } as StoredFile;
    },
  };
  const line = Buffer.byteLength('{"n":12,"raw":{"$bytes":"AAAA"},"text":"é"}\n');
  const counts = new Map(Object.entries({ trades: 1_000_000, emptied: 5 }));
  expect([await estimateDataSize(instance, counts), read]).toEqual([
    { convexBytes: line * 1e6 + 7, fileBytes: 7, documents: 1e6, indexEntries: 4e6 },
    100,
  ]);
});
