/** Tests that the lease is acquired only once the data stores respond, and that abandoned ingestion runs are closed. */
import { createServer as http, type Server as HttpServer } from "node:http";
import { createServer, type AddressInfo, type Server } from "node:net";
import type { LeaseRequest, ProtocolEventWithoutTimestamp } from "../../../runtime/worker-lease/consul";
import { withDataStoreChecks } from "../../../runtime/worker-lease/data-stores";
import { replace } from "../../support/replace-export";
import { createWait } from "../../support/wait";
import { recordingLog, type LogLine } from "./support/program";

const until = createWait({ ms: 10_000, everyMs: 5 });
const FREE = { type: "observed", owner: "nomad", ownerIndex: 1, holder: null } as const;
const ACQUIRE: LeaseRequest = { type: "acquire", session: "a", ownerIndex: 1 };
const [READY, STARTING] = ["R\0\0\0\x08\0\0\0\0", "E\0\0\0\x20SFATAL\0VFATAL\0C57P03\0Mstarting\0\0"];

let postgres: Server;
let convex: HttpServer;
let postgresReply: string;
let version: number;
let lines: LogLine[];
let runs: { id: string; status: string; trigger: string; started_at: string }[];
const portOf = (server: Server | HttpServer) => (server.address() as AddressInfo).port;

beforeEach(async () => {
  [postgresReply, version, runs] = [READY, 200, []];
  postgres = createServer((socket) => {
    socket.on("error", () => undefined).once("data", () => socket.write(postgresReply, "latin1"));
  });
  convex = http((request, response) => {
    let body = "";
    request.on("data", (chunk) => (body += chunk));
    request.on("end", () => {
      if (request.url === "/version") return response.writeHead(version).end();
      const { path, args } = JSON.parse(body) as { path: string; args: Record<string, string> };
      const ended = runs.find(({ id }) => id === args.id);
      if (ended) ended.status = args.status;
      response.end(JSON.stringify({ status: "success", value: path.endsWith(":list") ? { data: runs } : null }));
    });
  });
  for (const server of [postgres, convex])
    await new Promise<void>((done) => void server.listen(0, "127.0.0.1", () => done()));
});
afterEach(() => {
  postgres.close();
  convex.closeAllConnections();
  convex.close();
});

/**
 * Returns the data store checks around a fake lease client, whose polls return `observed` and whose other requests
 * succeed.
 */
function createLease(environment: Record<string, string> = {}, observed: ProtocolEventWithoutTimestamp = FREE) {
  const recording = recordingLog();
  ({ lines } = recording);
  return withDataStoreChecks(
    {
      perform: async (request) =>
        "session" in request
          ? { type: request.type === "acquire" ? "acquired" : "released", session: request.session }
          : observed,
    },
    {
      owner: "nomad",
      log: recording.log,
      environment: {
        CONVEX_URL: `http://127.0.0.1:${portOf(convex)}`,
        TIMESCALE_URL: `postgres://a:b@127.0.0.1:${portOf(postgres)}/c`,
        TIMESCALE_MARKET_DATA_ENABLED: "true",
        ...environment,
      },
    },
  );
}
const observeWith = (outcome: ProtocolEventWithoutTimestamp, environment?: Record<string, string>) =>
  createLease(environment, outcome).perform({ type: "observe" });

test("a free lease is available once Postgres and Convex respond", async () => {
  expect(await observeWith(FREE)).toEqual(FREE);
  postgresReply = STARTING;
  expect(await observeWith(FREE)).toMatchObject({
    type: "observe-failed",
    why: expect.stringContaining("Postgres at"),
  });
  // The lease does not wait for a store that the worker does not use.
  expect(await observeWith(FREE, { TIMESCALE_MARKET_DATA_ENABLED: "false" })).toEqual(FREE);
  [postgresReply, version] = [READY, 503];
  expect(await observeWith(FREE)).toMatchObject({ type: "observe-failed", why: expect.stringContaining("503") });
});

test("Postgres and Convex are not checked while another session holds the lease or the owner key names another owner", async () => {
  postgresReply = STARTING;
  const held = { ...FREE, holder: "another" };
  expect(await observeWith(held)).toEqual(held);
  expect(await observeWith({ ...FREE, owner: "legacy" })).toMatchObject({ type: "observed" });
});

const run = (id: string, more = {}) => ({
  id,
  status: "running",
  trigger: "schedule",
  started_at: "2026-01-01T00:00:00Z",
  ...more,
});

const inMinutes = (minutes: number) => new Date(Date.now() + minutes * 60_000).toISOString();

test("releasing the lease marks an unfinished ingestion run as abandoned even if its start time is an hour in the future", async () => {
  const lease = createLease();
  await lease.perform(ACQUIRE);
  runs = [run("ahead", { started_at: inMinutes(60) })];
  await lease.perform({ type: "release", session: "a" });
  expect(runs[0].status).toBe("abandoned");
});

test("acquiring the lease marks leftover scheduled ingestion runs as abandoned, but not manual or newly started runs", async () => {
  runs = [run("left"), run("manual", { trigger: "manual" }), run("new", { started_at: inMinutes(1) })];
  await createLease().perform(ACQUIRE);
  await until(() => lines.length, "the runs are closed");
  expect(runs.map(({ status }) => status)).toEqual(["abandoned", "running", "running"]);
});

test("releasing the lease marks the worker's unfinished ingestion runs as abandoned, unless that session never acquired the lease", async () => {
  const lease = createLease();
  runs = [run("another's")];
  await lease.perform({ type: "release", session: "refused" });
  expect(runs[0].status).toBe("running");
  runs = [];
  await lease.perform(ACQUIRE);
  runs = [run("ours", { trigger: "retry" })];
  await lease.perform({ type: "release", session: "a" });
  expect(runs[0].status).toBe("abandoned");
});

test("an invalid Postgres URL is reported without its password", async () => {
  const outcome = await observeWith(FREE, { TIMESCALE_URL: "postgres://app:hunter2/x@127.0.0.1/db" });
  expect(outcome).toMatchObject({
    type: "observe-failed",
    why: expect.stringContaining("TIMESCALE_URL is not a valid URL"),
  });
  expect(JSON.stringify(outcome)).not.toContain("hunter2");
});

test.each([
  ["", true],
  ["0", true],
  [" OFF ", true],
  ["no", true],
  ["1", false],
])(
  "with TIMESCALE_MARKET_DATA_ENABLED=%j and Postgres not ready, the lease can be acquired = %s",
  async (flag, isFree) => {
    postgresReply = STARTING;
    const environment = { TIMESCALE_MARKET_DATA_ENABLED: flag, TIMESCALE_OTHER_ENABLED: "false", NEWS_ENABLED: "true" };
    expect((await observeWith(FREE, environment)).type).toBe(isFree ? "observed" : "observe-failed");
  },
);

test("the Postgres check sends a valid startup message, and fails if Postgres closes the connection without a response", async () => {
  let received: Buffer | undefined;
  postgres
    .removeAllListeners("connection")
    .on("connection", (socket) => socket.once("data", (data) => ((received = data), socket.end())));
  expect(await observeWith(FREE, { CONVEX_URL: `http://127.0.0.1:${portOf(convex)}//` })).toEqual({
    type: "observe-failed",
    why: "the worker is not started until its data stores respond: Postgres at 127.0.0.1: it closed the connection",
  });
  expect(received?.toString("latin1")).toBe("\0\0\0\x13\0\x03\0\0user\0gvfx\0\0");
});

test("acquiring the lease marks running ingestion runs as abandoned if they started in the past or over five minutes in the future", async () => {
  const now = Date.now();
  replace(Date, "now", () => now);
  const lease = createLease();
  runs = [-1, 0, 300_000, 300_001].map((ms) => run(String(ms), { started_at: new Date(now + ms).toISOString() }));
  runs.push(run("finished", { status: "succeeded" }));
  await lease.perform(ACQUIRE);
  await until(() => lines.length, "the runs are closed");
  expect(runs.map(({ status }) => status)).toEqual(["abandoned", "running", "running", "abandoned", "succeeded"]);
  await lease.perform({ type: "release", session: "a" });
  runs = [run("the next worker's")];
  await lease.perform({ type: "release", session: "a" });
  expect([runs[0].status, lines]).toMatchObject(["running", [{ event: "runs-ended", fields: { ended: 2 } }]]);
});

test("renewing or polling the lease does not mark the running worker's ingestion runs as abandoned", async () => {
  const lease = createLease({}, { ...FREE, holder: "a" });
  runs = [run("left")];
  await lease.perform(ACQUIRE);
  await until(() => lines.length, "the runs are closed");
  runs = [run("ours")];
  await lease.perform({ type: "renew", session: "a" });
  await lease.perform({ type: "observe" });
  // A request that is answered after any that the two have caused.
  await observeWith(FREE);
  expect(runs[0].status).toBe("running");
});

test("with an empty CONVEX_URL, acquiring the lease does not wait for Convex, and no ingestion run is cleaned up", async () => {
  const lease = createLease({ CONVEX_URL: "" });
  expect(await lease.perform({ type: "observe" })).toEqual(FREE);
  await lease.perform(ACQUIRE);
  await lease.perform({ type: "release", session: "a" });
  expect(lines).toEqual([]);
});

test("an unreachable Convex prevents acquiring the lease, but not releasing it", async () => {
  const lease = createLease({ CONVEX_URL: "http://127.0.0.1:1" });
  expect(await lease.perform({ type: "observe" })).toMatchObject({ why: expect.stringContaining("ECONNREFUSED") });
  await lease.perform(ACQUIRE);
  expect(await lease.perform({ type: "release", session: "a" })).toMatchObject({ type: "released" });
  expect(lines).toContainEqual(expect.objectContaining({ level: "warning", event: "runs-left" }));
});
