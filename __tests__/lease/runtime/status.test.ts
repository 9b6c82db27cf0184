/** Tests /healthz, /state and /metrics over real HTTP. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { LeaseLoop } from "../../../runtime/worker-lease/loop";
import type { LeaseSettings } from "../../../runtime/worker-lease/settings-types";
import { startStatusServer } from "../../../runtime/worker-lease/status-server";
import { FailureLog } from "../../../runtime/worker-lease/failure-log";
import { recordingLog, settingsWith } from "./support/program";

const open: Server[] = [];
afterEach(() =>
  open.splice(0).forEach((server) => {
    server.closeAllConnections();
    server.close();
  }),
);

const portOf = (server: Server) => (server.address() as AddressInfo).port;

/** Starts the status server for a fake loop that is in standby, or has been active for 4 s and renewed 1.5 s ago. */
async function startServer({
  active,
  changes = {},
  parts = {},
}: {
  active: boolean;
  changes?: Partial<LeaseSettings>;
  parts?: object;
}) {
  const { log, lines } = recordingLog();
  const settings = settingsWith({ address: "127.0.0.1", ...changes });
  const state = active
    ? { phase: "active", since: 6_000, session: "s1", renewedAt: 8_500, running: true, reason: null }
    : { phase: "standby", since: 0, session: null, renewedAt: -Infinity, running: false, reason: 'the owner is "x"' };
  const loop = {
    settings,
    state,
    now: () => 10_000,
    child: active ? { pid: 42 } : undefined,
    counts: { renewed: 5, "renew-failed": 2, "renew-lost": 1, acquired: 3, start: 4, kill: 6 },
    health: () => ({ ok: active, detail: "d" }),
    ...parts,
  };
  const server = await startStatusServer(settings, loop as unknown as LeaseLoop, new FailureLog(log, () => 0));
  open.push(server);
  const get = async (path: string) => {
    const answer = await fetch(`http://127.0.0.1:${portOf(server)}${path}`);
    return { status: answer.status, type: answer.headers.get("content-type"), text: await answer.text() };
  };
  return { get, lines, server };
}

/** Starts a fake metrics endpoint of the worker, and returns its URL. */
async function serveWorkerMetrics(answer: (respond: (status: number, text: string) => void) => void): Promise<string> {
  const server = createServer((_, res) => answer((status, text) => res.writeHead(status).end(text)));
  open.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${portOf(server)}/metrics`;
}

test("/healthz reports whether the lease program's main loop is healthy", async () => {
  expect(await (await startServer({ active: true })).get("/healthz")).toEqual({
    status: 200,
    type: "application/json",
    text: '{"status":"ok","detail":"d"}\n',
  });
  expect(await (await startServer({ active: false })).get("/healthz")).toMatchObject({
    status: 503,
    text: '{"status":"ill","detail":"d"}\n',
  });
});

test("a web page is refused", async () => {
  const { server } = await startServer({ active: true });
  const { status } = await fetch(`http://127.0.0.1:${portOf(server)}/state`, { headers: { origin: "http://a.test" } });
  expect(status).toBe(403);
});

test("/state returns the full lease state", async () => {
  const began = Date.now();
  const { get } = await startServer({ active: true });
  const state = JSON.parse((await get("/state")).text) as Record<string, unknown>;
  expect(state).toEqual({
    phase: "active",
    since: expect.any(String),
    reason: null,
    session: "s1",
    remainingMs: 7_500,
    owner: "nomad",
    node: "server-1",
    childPid: 42,
    fence: "none",
    version: "source",
  });
  expect(Date.parse(String(state.since))).toBeGreaterThanOrEqual(began - 4_001);
  expect(Date.parse(String(state.since))).toBeLessThanOrEqual(Date.now() - 4_000);
  expect(JSON.parse((await (await startServer({ active: false })).get("/state")).text)).toMatchObject({
    phase: "standby",
    session: null,
    remainingMs: null,
    childPid: null,
    reason: 'the owner is "x"',
  });
});

test("a request for an unknown path returns 404 and lists the available paths", async () => {
  expect(await (await startServer({ active: true })).get("/")).toMatchObject({
    status: 404,
    text: "not found; there are /healthz, /state, /metrics\n",
  });
  expect(await (await startServer({ active: true })).get("/constructor")).toMatchObject({ status: 404 });
});

test("while the lease is held, /metrics returns the lease metrics, followed by the worker's own metrics", async () => {
  const url = await serveWorkerMetrics((respond) =>
    respond(200, "# TYPE worker_orders_total counter\nworker_orders_total 9\n"),
  );
  const { get } = await startServer({ active: true, changes: { childMetricsUrl: url } });
  const { type, text } = await get("/metrics");
  expect(type).toBe("text/plain; version=0.0.4");
  const samples = Object.fromEntries(
    text
      .trimEnd()
      .split("\n")
      .filter((line) => !line.startsWith("#"))
      .map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ") + 1))]),
  );
  const phases = Object.fromEntries(
    ["standby", "acquiring", "active", "draining", "killing", "releasing", "destroying", "done"].map((phase) => [
      `gvfx_worker_lease_phase{phase="${phase}"}`,
      Number(phase === "active"),
    ]),
  );
  expect(samples).toEqual({
    'gvfx_worker_lease_info{owner="nomad",node="server-1",version="source"}': 1,
    ...phases,
    gvfx_worker_lease_child_running: 1,
    gvfx_worker_lease_fence_armed: 0,
    gvfx_worker_lease_remaining_seconds: 7.5,
    gvfx_worker_lease_since_renewal_seconds: 1.5,
    'gvfx_worker_lease_renewals_total{result="renewed"}': 5,
    'gvfx_worker_lease_renewals_total{result="failed"}': 2,
    'gvfx_worker_lease_renewals_total{result="lost"}': 1,
    gvfx_worker_lease_acquisitions_total: 3,
    gvfx_worker_lease_child_starts_total: 4,
    gvfx_worker_lease_kills_total: 6,
    gvfx_worker_lease_child_metrics_up: 1,
    worker_orders_total: 9,
  });
  // Each of the lease program's metric families has exactly one TYPE line.
  expect(text.match(/^# TYPE gvfx_worker_lease_\w+/gm)).toHaveLength(11);
});

test("in standby, /metrics omits the remaining lease time and does not scrape the worker's metrics", async () => {
  let requested = 0;
  const url = await serveWorkerMetrics((respond) => {
    requested += 1;
    respond(200, "");
  });
  const { text } = await (await startServer({ active: false, changes: { childMetricsUrl: url } })).get("/metrics");
  expect(text).not.toMatch(/remaining_seconds|since_renewal_seconds|child_metrics_up/);
  expect(text).toContain("gvfx_worker_lease_child_running 0\n");
  expect(requested).toBe(0);
});

test.each<[string, () => Promise<string>, RegExp]>([
  ["is not there", () => Promise.resolve("http://127.0.0.1:1/metrics"), /ECONNREFUSED/],
  ["answers 500", () => serveWorkerMetrics((respond) => respond(500, "no")), /it answered 500/],
  ["never answers", () => serveWorkerMetrics(() => undefined), /no response within 1000 ms/],
])(
  "when the worker's metrics endpoint %s, /metrics still returns the lease metrics and reports the failed scrape",
  async (_, url, why) => {
    const { get, lines } = await startServer({ active: true, changes: { childMetricsUrl: await url() } });
    const { status, text } = await get("/metrics");
    expect(status).toBe(200);
    expect(text).toContain("gvfx_worker_lease_child_metrics_up 0\n");
    expect(text).toContain('gvfx_worker_lease_phase{phase="active"} 1\n');
    expect(lines).toEqual([
      expect.objectContaining({
        event: "child-metrics-fail",
        fields: expect.objectContaining({ why: expect.stringMatching(why) }),
      }),
    ]);
  },
);

test("starting the status server fails with EADDRINUSE when its port is in use", async () => {
  const { server } = await startServer({ active: true });
  await expect(startServer({ active: true, changes: { port: portOf(server) } })).rejects.toMatchObject({
    code: "EADDRINUSE",
  });
});

test.each([
  ["armed", true, [1, 1]],
  ["arming", false, [0, 0]],
])(
  "/state and /metrics report the kill timer's (fence's) state %s and whether the public IP address is on the allowlist",
  async (fence, expected, [armed, listed]) => {
    const parts = { fence: { state: fence }, publicAddress: { address: "198.51.100.7", expected } };
    const { get } = await startServer({ active: true, parts, changes: { node: 'a"\\\n' } });
    expect(JSON.parse((await get("/state?any")).text)).toMatchObject({
      fence,
      publicAddress: "198.51.100.7",
      publicAddressExpected: expected,
    });
    const { text } = await get("/metrics");
    for (const part of [`fence_armed ${armed}\n`, `public_address_expected ${listed}\n`, 'node="a\\"\\\\\\n"'])
      expect(text).toContain(part);
    expect(text).not.toContain("child_metrics_up");
  },
);

test("a failed scrape of the worker's metrics is logged, and so is its recovery", async () => {
  const statuses = [500, 200];
  const childMetricsUrl = await serveWorkerMetrics((respond) => respond(statuses.shift()!, ""));
  const { get, lines } = await startServer({ active: true, changes: { childMetricsUrl } });
  for (let count = 0; count < 2; count++) await get("/metrics");
  expect(lines.map(({ event }) => event)).toEqual(["child-metrics-fail", "child-metrics-answers"]);
});

test("the status server listens only on the configured address, and keeps serving after a socket error", async () => {
  const { server, get } = await startServer({ active: true });
  server.emit("error", new Error("EMFILE"));
  expect([(server.address() as AddressInfo).address, (await get("/healthz")).status]).toEqual(["127.0.0.1", 200]);
});
