/** The release of ingest locks, against doubles of Convex, Nomad and the allocations' work reports. */
import { IngestLockReaper } from "../../runtime/guardian/lock-reaper";
import { MANUAL_UNLOCK_RUN_ERROR_SUMMARY, type IngestLock } from "../../runtime/shared/ingest-locks";
import type { AllocationWithPorts } from "../../runtime/shared/nomad-types";
import { formatMarketDataIngestionId, type AppStatusReport } from "../../runtime/shared/work-report";
import { double, type Double } from "./support/doubles";

const RUN: IngestLock = { id: "run", source_type: "candles", status: "running", trigger: "schedule", started_at: "t1" };
const INGEST = formatMarketDataIngestionId(RUN);

/** An allocation's report, or why it gives none. A "lost" one does not run, according to Nomad. */
type Reply = Partial<AppStatusReport> | "silent" | "invalid" | "no port" | "lost";

let convex: Double;
let tasks: Double[];
let replies: readonly Reply[];
let runs: IngestLock[];
let mayLegacyHoldLocks: jest.Mock<Promise<boolean>, []>;
let reaper: IngestLockReaper;

const listAllocationsWithPorts = async (): Promise<AllocationWithPorts[]> =>
  replies.map((reply, index) => ({
    ID: `allocation-${index}`,
    ClientStatus: reply === "lost" ? "lost" : "running",
    TaskStates: { app: { State: "running" } },
    AllocatedResources: {
      Shared: {
        Ports: reply === "no port" ? null : [{ HostIP: "127.0.0.1", Value: Number(new URL(tasks[index].url).port) }],
      },
    },
  }));

function serveReport(index: number): Promise<Double> {
  return double(() => {
    const reply = replies[index];
    if (typeof reply === "string") return reply === "invalid" ? { status: 404, body: { error: "no" } } : undefined;
    return { status: 200, body: { held: [], dropped: [], acquiring: [], problems: {}, ...reply } };
  });
}

const listMutations = (): unknown[] =>
  convex.requests.filter(({ path }) => path === "/api/mutation").map(({ body }) => JSON.parse(body).args);

/** Runs one check while the allocations give these replies, and returns the IDs of the released runs. */
async function check(...given: Reply[]): Promise<string[]> {
  replies = given;
  return (await reaper.check()).map(({ id }) => id);
}

beforeEach(async () => {
  runs = [RUN];
  convex = await double(() => ({ status: 200, body: { status: "success", value: { data: runs } } }));
  tasks = await Promise.all([0, 1].map(serveReport));
  mayLegacyHoldLocks = jest.fn(async () => false);
  reaper = new IngestLockReaper({ convex: convex.url, jobs: [] }, { listAllocationsWithPorts }, mayLegacyHoldLocks);
});
afterEach(() => Promise.all([convex, ...tasks].map((server) => server.close())));

test("an ingestion lock that no allocation holds is released on the second check, not on the first", async () => {
  expect([await check({}), listMutations()]).toEqual([[], []]);
  expect(await check({})).toEqual(["run"]);
  expect(listMutations()).toEqual([expect.objectContaining({ id: "run", status: "abandoned" })]);
});

test("an ingestion lock is released only after two consecutive checks find no holder", async () => {
  const results = [await check({}), await check({ held: [INGEST] }), await check({}), await check({})];
  expect(results).toEqual([[], [], [], ["run"]]);
});

test.each<[string, Reply[], Reply[], string[]]>([
  ["is kept while one of two allocations holds it", [], [{}, { held: [INGEST] }], []],
  ["is kept while its holder runs but does not answer", [{ held: [INGEST] }], ["silent", {}], []],
  ["of an unknown holder is kept while an allocation does not answer", [], [{}, "silent"], []],
  ["of an unknown holder is kept while an allocation sends no report", [], [{}, "invalid"], []],
  ["of an unknown holder is kept while an allocation has no port", [], [{}, "no port"], []],
  ["of an unknown holder is kept while an allocation requests one", [], [{}, { acquiring: ["candles"] }], []],
  ["is released although another type of lock is requested", [], [{ acquiring: ["trades"] }], ["run"]],
  ["is released although another ingest is held", [], [{ held: ["candles/t2"] }], ["run"]],
  ["is released when its holder is lost, even if another is silent", [{ held: [INGEST] }], ["lost", "silent"], ["run"]],
  ["is released when its holder has dropped it", [], [{ dropped: [INGEST] }, "silent"], ["run"]],
  ["of an unknown holder is released although a lost allocation is silent", [], [{}, "lost"], ["run"]],
])("when the lock reaper checks the allocations, an ingestion lock %s", async (_title, earlier, later, released) => {
  if (earlier.length > 0) await check(...earlier);
  expect([await check(...later), await check(...later)]).toEqual([[], released]);
  expect(listMutations()).toHaveLength(released.length);
});

test("while the legacy host may hold ingestion locks, only a lock known to have belonged to a Nomad allocation is released", async () => {
  mayLegacyHoldLocks.mockResolvedValue(true);
  runs = [RUN, { ...RUN, id: "legacy's", started_at: "t2" }];
  await check({ dropped: [INGEST] });
  expect(await check({})).toEqual(["run"]);
});

test("the reaper skips its check of the legacy host if every ingestion lock is held by a Nomad allocation", async () => {
  await check({ held: [INGEST] });
  expect(mayLegacyHoldLocks).not.toHaveBeenCalled();
});

test("the reaper forgets which allocation held a lock once its ingestion run has finished", async () => {
  await check({ held: [INGEST] });
  runs = [];
  await check({});
  runs = [RUN];
  expect([await check({}, "silent"), await check({}, "silent")]).toEqual([[], []]);
});

test("the reaper changes a finished ingestion run to abandoned only if the app's lock-clearing script marked it as failed", async () => {
  runs = [
    { ...RUN, id: "succeeded", status: "succeeded" },
    { ...RUN, id: "failed", status: "failed", error_summary: "timeout" },
    { ...RUN, id: "already changed", status: "abandoned", error_summary: MANUAL_UNLOCK_RUN_ERROR_SUMMARY },
  ];
  await check({});
  runs.push({ ...RUN, id: "cleared", status: "failed", error_summary: MANUAL_UNLOCK_RUN_ERROR_SUMMARY });
  expect(await check({})).toEqual([]);
  expect(listMutations()).toEqual([expect.objectContaining({ id: "cleared", status: "abandoned" })]);
});

test("the reaper lists a problem that an allocation reported until all allocations respond and none reports it", async () => {
  await check({ problems: { a: "first" } }, {});
  await check("silent", { problems: { b: "second" } });
  expect(reaper.problems).toEqual({ a: "first", b: "second" });
  await check({}, {});
  expect(reaper.problems).toEqual({});
});
