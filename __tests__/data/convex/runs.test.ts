import { ConvexFake } from "./support/convex-fake";
import { closeRunningIngestionRuns } from "../../../scripts/data/convex/runs";
import { isIngestionRunClosedByImport } from "../../../migration/convex/closed-runs";

let fake: ConvexFake;
beforeEach(async () => (fake = await new ConvexFake().start()));
afterEach(() => fake.close());

const run = (id: string, fields = {}) => ({
  _id: `k-${id}`,
  _creationTime: 1.5,
  id,
  source_type: "bingx",
  feed: "candles",
  status: "running",
  started_at: "2026-01-01T00:00:00.000Z",
  finished_at: null,
  new_count: 3,
  updated_count: 2,
  error_count: 1,
  error_summary: null,
  coverage_pct: 97.5,
  updated_at: "2026-01-01T00:00:00.000Z",
  ...fields,
});

test("only unfinished ingestion runs with the status running are closed; they keep their counts and are marked as closed by data import", async () => {
  fake.tables.set("ingestion_runs", [
    run("a"),
    run("b", { status: "succeeded", finished_at: "t" }),
    run("c", { finished_at: "t" }),
    run("d", { feed: "trades", coverage_pct: null }),
  ]);
  expect(await closeRunningIngestionRuns(fake.instance())).toEqual({ closed: 2, withoutId: [] });
  const [a, b, c, d] = fake.tables.get("ingestion_runs")!;
  expect(a).toMatchObject({
    status: "abandoned",
    error_summary: "closed by data import",
    new_count: 3,
    updated_count: 2,
    error_count: 1,
    coverage_pct: 97.5,
  });
  expect(b).toMatchObject({ status: "succeeded", error_summary: null });
  expect(c).toMatchObject({ status: "running" });
  expect(d).toMatchObject({ status: "abandoned", coverage_pct: null });
  expect(await closeRunningIngestionRuns(fake.instance())).toEqual({ closed: 0, withoutId: [] });
});

test("a running ingestion run that has no id field cannot be closed, and is listed in the result", async () => {
  fake.tables.set("ingestion_runs", [run("a", { id: undefined })]);
  expect(await closeRunningIngestionRuns(fake.instance())).toEqual({ closed: 0, withoutId: ["k-a"] });
});

test("closing ingestion runs fails on undeployed app functions only if there is a run to close, and names the missing function", async () => {
  fake.deployed = false;
  expect(await closeRunningIngestionRuns(fake.instance())).toEqual({ closed: 0, withoutId: [] });
  fake.tables.set("ingestion_runs", [run("a")]);
  await expect(closeRunningIngestionRuns(fake.instance())).rejects.toMatchObject({
    reason: "no-function",
    message: expect.stringContaining("ingestion_runs:complete"),
  });
});

test("an ingestion run counts as closed by the import only if it was running and differs only in the fields that closing sets", async () => {
  const before = run("a");
  const closed = {
    ...before,
    status: "failed",
    finished_at: "t",
    updated_at: "t",
    error_count: 2,
    error_summary: "closed by data import",
    missing_fields_count: null,
    parse_confidence: null,
  };
  for (const status of ["failed", "abandoned"])
    expect(isIngestionRunClosedByImport(before, { ...closed, status })).toBe(true);
  expect(isIngestionRunClosedByImport(before, { ...closed, new_count: 4 })).toBe(false);
  expect(isIngestionRunClosedByImport(before, { ...closed, coverage_pct: 1.5 })).toBe(false);
  expect(isIngestionRunClosedByImport(before, { ...closed, error_summary: "timeout" })).toBe(false);
  expect(isIngestionRunClosedByImport({ ...before, status: "succeeded" }, closed)).toBe(false);
});
