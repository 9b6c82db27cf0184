import { createHash } from "node:crypto";
import { compareSnapshotWithInstance } from "../../../migration/convex/comparison";
import { formatComparison } from "../../../migration/convex/format-results";
import { createConvexAdminClient } from "../../../migration/data-move/adapters/convex-side";
import type { ConvexDocument } from "../../../scripts/systems/convex/instance";
import { ConvexFake } from "./support/convex-fake";
import { memorySnapshot } from "./support/memory-snapshot";

let fake: ConvexFake;
beforeEach(async () => (fake = await new ConvexFake().start()));
afterEach(() => fake.close());

const MODEL = Buffer.from("the weights of a model");
const hex = (content: Buffer) => createHash("sha256").update(content).digest("hex");

/** Creates an instance and a snapshot with the same data. The caller then damages one of them. */
function fixture() {
  const trades: ConvexDocument[] = Array.from({ length: 30 }, (_, i) => ({
    _id: `t${i}`,
    _creationTime: i + 0.5,
    price: 1 + i / 8,
    size: BigInt(i),
  }));
  const runs: ConvexDocument[] = [
    {
      _id: "r1",
      _creationTime: 1.5,
      id: "u1",
      status: "running",
      finished_at: null,
      error_summary: null,
      error_count: 0,
      updated_at: "a",
    },
  ];
  const rows = [fake.store("f1", MODEL, "application/octet-stream"), fake.store("f2", Buffer.from("text"), undefined)];
  const artifacts: ConvexDocument[] = [
    {
      _id: "m1",
      _creationTime: 1.5,
      artifact_uri: "convex://storage/f1",
      artifact_checksum: hex(MODEL),
      artifact_size_bytes: MODEL.length,
    },
    { _id: "m2", _creationTime: 2.5, artifact_uri: "timescale://model_artifacts/x", artifact_checksum: hex(MODEL) },
    {
      _id: "m3",
      _creationTime: 3.5,
      artifact_uri: "timescale://model_artifacts/y",
      artifact_base64: MODEL.toString("base64"),
      artifact_checksum: hex(MODEL),
      artifact_size_bytes: MODEL.length,
    },
  ];
  const { snapshot, report } = memorySnapshot({ trades, ingestion_runs: runs, model_artifacts: artifacts }, rows);
  for (const [table, documents] of Object.entries({ trades, ingestion_runs: runs, model_artifacts: artifacts }))
    fake.tables.set(
      table,
      documents.map((document) => ({ ...document })),
    );
  const check = (samples = 10) =>
    compareSnapshotWithInstance(report, snapshot, fake.instance(), { criticalTables: ["trades", "agents"], samples });
  return {
    check,
    trades: fake.tables.get("trades")!,
    runs: fake.tables.get("ingestion_runs")!,
    artifacts: fake.tables.get("model_artifacts")!,
  };
}

test("comparing a snapshot with an identical Convex finds no problem in counts, rows, files or model artefacts, and lists what is uncheckable", async () => {
  const result = await fixture().check();
  expect(result.problems).toEqual([]);
  expect(result.files).toEqual({ inSnapshot: 2, inInstance: 2, whole: 2, bytes: MODEL.length + 4 });
  expect(result.artifacts).toEqual({
    whole: 2,
    uncheckable: [{ place: "model_artifacts m2", why: expect.stringContaining("TIMESCALE_RL_OPS_ENABLED") }],
  });
  expect(result.tables.find(({ name }) => name === "trades")).toEqual({
    name: "trades",
    inSnapshot: 30,
    inInstance: 30,
    compared: 20,
    critical: true,
  });
  expect(result.tables).toContainEqual({
    name: "agents",
    inSnapshot: 0,
    inInstance: undefined,
    compared: 0,
    critical: true,
  });
});

test("stored files are reported as problems if the app's functions are not deployed and the snapshot has no URL for the files", async () => {
  const { check } = fixture();
  fake.deployed = false;
  // Neither the instance nor this snapshot has a URL for the files, so none may count as intact.
  const { problems, files } = await check();
  expect(files.whole).toBe(0);
  expect(problems.filter(({ place }) => place.startsWith("_storage "))).toHaveLength(2);
});

test.each<[string, (w: ReturnType<typeof fixture>) => void, RegExp]>([
  ["a document is missing", ({ trades }) => void trades.splice(12, 1), /^trades: \D* 30 \D* 29$/],
  [
    "a document too many, counted",
    ({ trades }) => void trades.push({ _id: "new", _creationTime: 99 }),
    /^trades: \D* 30 \D* 31$/,
  ],
  [
    "a document too many, by its id",
    ({ trades }) => void trades.splice(0, 1, { _id: "new", _creationTime: 0.1 }),
    /^trades new: /,
  ],
  ["a table is gone", () => void fake.tables.delete("trades"), /^trades: \D* 30 \D*$/],
  ["a table that the snapshot has not", () => void fake.tables.set("other", [{ _id: "o1" }]), /^other: \D* 0 \D* 1$/],
  ["an int64 became a float", ({ trades }) => void Object.assign(trades[0], { size: 0 }), /^trades t0: .* size$/],
  [
    "a price by its last bit, in the newest document",
    ({ trades }) => void Object.assign(trades[29], { price: 4.625000000000001 }),
    /^trades t29: .* price$/,
  ],
  [
    "a creation time",
    ({ trades }) => void Object.assign(trades[1], { _creationTime: 1.75 }),
    /^trades t1: .* _creationTime$/,
  ],
  ["a file's row is gone", () => void fake.files.delete("f2"), /^_storage f2: /],
  ["a file too many", () => void fake.store("f3", Buffer.from("new")), /^_storage f3: /],
  [
    "a file's bytes are gone",
    () => void (fake.files.get("f1")!.content = undefined),
    /^_storage f1: .*\/api\/storage\/\S+ .* 404/,
  ],
  [
    "a file's bytes were changed",
    () => void (fake.files.get("f1")!.content = Buffer.from("the weights of a modeL")),
    /^_storage f1: .* sha256 /,
  ],
  [
    "a file's content type",
    () => void Object.assign(fake.files.get("f1")!.row, { contentType: "text/html" }),
    /^_storage f1: .*text\/html.*application\/octet-stream/,
  ],
  [
    "an artefact's bytes were changed",
    () => void (fake.files.get("f1")!.content = Buffer.from("the weights of a modeL")),
    /^model_artifacts m1: .* f1 .*artifact_checksum/,
  ],
  [
    "an artefact names no file",
    ({ artifacts }) => void Object.assign(artifacts[0], { artifact_uri: "convex://storage/f9" }),
    /^model_artifacts m1: convex:\/\/storage\/f9 /,
  ],
  [
    "an artefact in its row was changed",
    ({ artifacts }) => void Object.assign(artifacts[2], { artifact_base64: "AAAA" }),
    /^model_artifacts m3: .*artifact_base64.* artifact_checksum/,
  ],
  [
    "an artefact's size",
    ({ artifacts }) => void Object.assign(artifacts[0], { artifact_size_bytes: 1 }),
    /^model_artifacts m1: .*artifact_size_bytes .*1$/,
  ],
])("comparing the snapshot with the imported data reports a mismatch and a fix: %s", async (_what, spoil, expected) => {
  const w = fixture();
  spoil(w);
  const { problems } = await w.check();
  expect(problems.map(({ place, what }) => `${place}: ${what}`)).toContainEqual(expect.stringMatching(expected));
  for (const { fix } of problems) expect(fix.length).toBeGreaterThan(20);
});

test("the comparison with the snapshot accepts an ingestion run that the import closed, but reports one that another client changed", async () => {
  const closed = fixture();
  Object.assign(closed.runs[0], {
    status: "failed",
    finished_at: "b",
    updated_at: "b",
    error_count: 1,
    error_summary: "closed by data import",
  });
  expect(await closed.check()).toMatchObject({ closedRuns: 1, problems: [] });
  Object.assign(closed.runs[0], { error_summary: "timeout" });
  expect((await closed.check()).problems).toMatchObject([{ place: "ingestion_runs r1" }]);
});

test("the comparison with the snapshot lists the first five mismatches of one kind, and only counts the rest", async () => {
  const w = fixture();
  for (const trade of w.trades) Object.assign(trade, { price: 0 });
  const { problems } = await w.check();
  expect(problems).toHaveLength(5);
  expect(problems[4].more).toBe(15);
});

test.each([
  ["sqlite", 2_100_000, 0],
  ["unknown", 2_100_000, 0],
  ["sqlite", 200_000, 1],
  ["server", 2_100_000, 1],
])(
  "with Convex's database type %s, a table of %i rows has its count checked and %i sample rows compared with the snapshot",
  async (store, rows, compared) => {
    const candles = [{ _id: "c1", _creationTime: 1.5 }];
    const { snapshot, report } = memorySnapshot({ candles }, []);
    fake.tables.set("candles", candles);
    const instance = fake.instance();
    Object.assign(instance.access, { inspectBackend: async () => ({ store }) });
    jest.spyOn(instance, "counts").mockResolvedValue(new Map([["candles", rows]]));
    const result = await compareSnapshotWithInstance(report, snapshot, instance);
    expect(result).toMatchObject({ tables: [{ compared }], problems: [{ what: expect.stringContaining(`${rows}`) }] });
    expect(formatComparison(result, "legacy").includes("candles was only counted")).toBe(compared === 0);
  },
);

test.each([
  ["legacy", 200_000, "today"],
  ["legacy", 2_100_000, undefined],
  ["nomad", 2_100_000, "today"],
])(
  "the newest ingestion run is read unless its table is large and in SQLite: on %s with %i runs, the start time is %s",
  async (side, rows, startedAt) => {
    fake.tables.set("ingestion_runs", [{ _id: "r1", _creationTime: 1.5, started_at: "today" }]);
    const instance = fake.instance();
    Object.assign(
      instance.access,
      { side },
      side === "legacy" && { inspectBackend: async () => ({ store: "sqlite" }) },
    );
    jest.spyOn(instance, "count").mockResolvedValue(rows);
    expect(await createConvexAdminClient({ instance } as never, {} as never).newestRun()).toBe(startedAt);
  },
);
