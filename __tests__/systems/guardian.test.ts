/** Reads the worker's report and the guardian's pages from doubles of Nomad and of the allocations. */
import { JOBS } from "../../contracts/services";
import { connect } from "../../scripts/systems/connect";
import { readMarketDataReport, readOpenAlertsAndSilences } from "../../scripts/systems/guardian";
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

test("the market data report is read from the active worker, even if another worker allocation does not answer", async () => {
  expect(await readMarketDataReport(await serve(JOBS.worker, [{}], [ACTIVE]))).toEqual(REPORT);
});

test("no market data report is returned from a worker that is being replaced or is waiting for the lease", async () => {
  const connection = await serve(JOBS.worker, [ACTIVE, "stop"], [{ "/state": { childPid: null } }]);
  expect(await readMarketDataReport(connection)).toBeUndefined();
});

test.each([
  ["does not answer", {}, "404"],
  ["has no report", { ...ACTIVE, "/.gvfx/work": {} }, "no market data report"],
])("reading the market data report throws if the worker %s", async (_, pages, message) => {
  await expect(readMarketDataReport(await serve(JOBS.worker, [pages]))).rejects.toThrow(message);
});

test("the open alerts and silences are read from the guardian", async () => {
  const conditions = { "outage:api": { severity: "critical", level: 0 } };
  const report = {
    pages: [{ id: "outage:api", severity: "critical", summary: "The API fails", conditions }],
    isComplete: true,
    silences: [{ id: "outage:api", until: "2026-01-01T00:00:00.000Z", conditions }],
  };
  expect(await readOpenAlertsAndSilences(await serve(JOBS.guardian, [{ "/pages": report }]))).toEqual(report);
});

test.each<[string, [Record<string, object>][]]>([
  ["is not running", []],
  ["404", [[{}]]],
  ["previous instance", [[{ "/pages": { pages: [], isComplete: false, silences: [] } }]]],
])(
  "reading the open alerts throws if the guardian cannot list them all, with a message that contains '%s'",
  async (message, allocations) => {
    await expect(readOpenAlertsAndSilences(await serve(JOBS.guardian, ...allocations))).rejects.toThrow(message);
  },
);
