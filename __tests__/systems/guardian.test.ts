/** Reads the worker's report and the guardian's pages from doubles of Nomad and of the allocations. */
import { JOBS } from "../../contracts/services";
import { connect } from "../../scripts/systems/connect";
import { readMarketDataReport, readOpenPagesAndSilences } from "../../scripts/systems/guardian";
import { double, type Double } from "../guardian/support/doubles";
import { environment } from "../jobs/support/example-environment";

const REPORT = { startedAt: 1, missing: [], isPaused: false };
const ACTIVE = { "/state": { childPid: 7 }, "/.gvfx/work": { marketData: REPORT } };
let servers: Double[] = [];
afterEach(() => Promise.all(servers.map((server) => server.close())));

/** @param allocations the responses of each allocation by path, and its desired status */
async function serve(job: string, ...allocations: [Record<string, object>, string?][]) {
  servers = await Promise.all(
    allocations.map(([pages]) => double(({ path }) => ({ status: pages[path] ? 200 : 404, body: pages[path] }))),
  );
  const body = allocations.map(([, DesiredStatus = "run"], n) => ({
    JobID: job,
    ClientStatus: "running",
    DesiredStatus,
    AllocatedResources: { Shared: { Ports: [{ HostIP: "127.0.0.1", Value: Number(new URL(servers[n].url).port) }] } },
  }));
  const nomad = await double(() => ({ status: 200, body }));
  servers.push(nomad);
  return { ...connect(environment, {}), nomad: () => ({ addresses: [nomad.url], namespace: "gvfx", token: "" }) };
}

test("returns the active worker's report, although another allocation does not answer", async () => {
  expect(await readMarketDataReport(await serve(JOBS.worker, [{}], [ACTIVE]))).toEqual(REPORT);
});

test("returns no report of a worker that is being replaced, or that waits for the lease", async () => {
  const connection = await serve(JOBS.worker, [ACTIVE, "stop"], [{ "/state": { childPid: null } }]);
  expect(await readMarketDataReport(connection)).toBeUndefined();
});

test.each([
  ["does not answer", {}, "404"],
  ["has no report", { ...ACTIVE, "/.gvfx/work": {} }, "no market data report"],
])("a worker that %s is an error", async (_, pages, message) => {
  await expect(readMarketDataReport(await serve(JOBS.worker, [pages]))).rejects.toThrow(message);
});

test("returns the pages of a guardian of 1.2.0, which has no silences", async () => {
  const pages = [{ id: "outage:api", severity: "critical", summary: "The API fails" }];
  expect(
    await readOpenPagesAndSilences(await serve(JOBS.guardian, [{ "/pages": { pages, isComplete: true } }])),
  ).toEqual({
    pages: [{ ...pages[0], conditions: {} }],
    isComplete: true,
    silences: [],
  });
});

test.each<[string, [Record<string, object>][]]>([
  ["is not running", []],
  ["earlier version", [[{}]]],
  ["predecessor", [[{ "/pages": { pages: [], isComplete: false } }]]],
])("a guardian that cannot list its pages is an error: %s", async (message, allocations) => {
  await expect(readOpenPagesAndSilences(await serve(JOBS.guardian, ...allocations))).rejects.toThrow(message);
});
