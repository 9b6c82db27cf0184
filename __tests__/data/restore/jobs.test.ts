/** Stopping and starting the data plane's jobs, against a double of Nomad's API. */
import http from "node:http";
import type { AddressInfo } from "node:net";
import { postgresJob } from "../../../constructs/jobs/postgres";
import { renderJob } from "../../../constructs/nomad/render";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { Duration } from "../../../contracts/units";
import { NomadRestoreJobClient, findPinnedNodeName } from "../../../scripts/data/restore/swap/jobs";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { ALLOCATION } from "../../systems/support/nomad-doubles";

const TOKEN = "the-token";
const pinned = (RTarget: string) => ({
  ID: "gvfx-postgres",
  Name: "gvfx-postgres",
  Stop: false,
  TaskGroups: [
    {
      Name: "postgres",
      Count: 1,
      Update: {},
      Constraints: [
        { LTarget: "${node.class}", RTarget: "witness", Operand: "!=" },
        { LTarget: "${node.unique.name}", RTarget, Operand: "=" },
      ],
      Tasks: [],
    },
  ],
});

/** Successive responses to requests for a job's allocations. The last one repeats. */
let allocations: object[][];
let job: ReturnType<typeof pinned> | undefined;
let registered: unknown[];
let listed: object[];
let deregistered: string[];
let signalled: string[];
let server: http.Server;
let jobs: NomadRestoreJobClient;

beforeEach(async () => {
  [allocations, job, registered, listed, deregistered, signalled] = [[[]], pinned("server-1"), [], [], [], []];
  server = http.createServer((request, response) => {
    const { pathname } = new URL(request.url!, "http://nomad");
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk));
    request.on("end", () => {
      const answer = (value: unknown, status = 200): void => void response.writeHead(status).end(JSON.stringify(value));
      if (request.headers["x-nomad-token"] !== TOKEN) return answer("Permission denied", 403);
      if (pathname.endsWith("/allocations"))
        return answer(allocations.length > 1 ? allocations.shift() : allocations[0]);
      if (pathname === "/v1/jobs" && request.method === "GET") return answer(listed);
      if (pathname === "/v1/jobs") {
        registered.push(JSON.parse(body));
        return answer({});
      }
      if (pathname.endsWith("/signal")) {
        signalled.push(`${pathname.split("/")[4].slice(0, 2)} ${body}`);
        allocations = [allocations[0].slice(0, 1)];
        return answer({});
      }
      if (request.method === "DELETE") {
        deregistered.push(decodeURIComponent(pathname));
        job = { ...job!, Stop: true };
        return answer({});
      }
      return pathname === "/v1/job/gvfx-postgres" && job ? answer(job) : answer("job not found", 404);
    });
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  jobs = new NomadRestoreJobClient(
    {
      addresses: ["http://127.0.0.1:1", `http://127.0.0.1:${(server.address() as AddressInfo).port}`],
      namespace: "gvfx",
      token: TOKEN,
    },
    "npm run gvfx --",
  );
});
afterEach(() => new Promise((done) => server.close(done)));

const allocation = (ID: string, ClientStatus: string, changes: object = {}) => ({
  ...ALLOCATION,
  ID: ID.padEnd(36, "0"),
  ClientStatus,
  DesiredStatus: ClientStatus === "complete" ? "stop" : "run",
  TaskStates: { postgres: { State: ClientStatus === "running" ? "running" : "dead", Failed: false, Restarts: 0 } },
  ...changes,
});

test("the node that a job is pinned to is read from both Nomad's job and the platform's rendered job", () => {
  expect(findPinnedNodeName(pinned("server-2"))).toBe("server-2");
  const rendered = renderJob(postgresJob(environment, UNPINNED_IMAGES)) as unknown as {
    Job: Parameters<typeof findPinnedNodeName>[0];
  } & Parameters<typeof findPinnedNodeName>[0];
  expect(findPinnedNodeName(rendered.Job ?? rendered)).toBe("server-1");
});

test("lists each data-plane and trading job with its state in Nomad and the node that it is pinned to", async () => {
  expect(await jobs.facts()).toEqual([
    { id: "gvfx-postgres", state: "running", node: "server-1" },
    { id: "gvfx-objectstore", state: "absent", node: undefined },
    { id: "gvfx-convex", state: "absent", node: undefined },
    { id: "gvfx-api", state: "absent", node: undefined },
    { id: "gvfx-worker", state: "absent", node: undefined },
  ]);
});

test("stopping a job waits until none of its allocations runs, and fails if one is still running at the timeout", async () => {
  allocations = [[allocation("a1", "running", { DesiredStatus: "stop" })], [allocation("a1", "complete")]];
  await jobs.stop("gvfx-postgres", Duration.seconds(30));
  expect(job?.Stop).toBe(true);
  allocations = [[allocation("a1", "running", { DesiredStatus: "stop" })]];
  await expect(jobs.stop("gvfx-postgres", Duration.ms(10))).rejects.toThrow(
    problem("job-still-runs", { id: "gvfx-postgres", seen: "allocation a1000000: running" }),
  );
});

test("backup runs in progress are stopped, and finished ones are left alone", async () => {
  listed = [
    { ID: "gvfx-backup/periodic-1", Status: "dead" },
    { ID: "gvfx-backup/periodic-2", Status: "running" },
  ];
  allocations = [[allocation("b1", "running", { DesiredStatus: "stop" })], [allocation("b1", "complete")]];
  expect(await jobs.stopBackups(Duration.seconds(30))).toEqual(["gvfx-backup/periodic-2"]);
  expect(deregistered).toEqual(["/v1/job/gvfx-backup/periodic-2"]);
  allocations = [[allocation("b1", "running", { DesiredStatus: "stop" })]];
  await expect(jobs.stopBackups(Duration.ms(10))).rejects.toThrow(
    problem("job-still-runs", { id: "gvfx-backup/periodic-2" }),
  );
});

test("stopping a backup run waits for its database task to end, but not for its pending report task", async () => {
  listed = [{ ID: "gvfx-backup/periodic-2", Status: "running" }];
  const task = (State: string) => ({ State, Failed: false, Restarts: 0, Events: [] });
  const run = (database: string) => {
    const TaskStates = { restic: task("dead"), database: task(database), report: task("pending") };
    return [[allocation("b1", "running", { DesiredStatus: "stop", TaskStates })]];
  };
  allocations = run("running");
  await expect(jobs.stopBackups(Duration.ms(10))).rejects.toThrow(problem("job-still-runs"));
  allocations = run("dead");
  expect(await jobs.stopBackups(Duration.ms(10))).toEqual(["gvfx-backup/periodic-2"]);
});

test("stopping a job does not wait for an allocation on a lost node", async () => {
  allocations = [[allocation("a1", "unknown", { DesiredStatus: "stop" })]];
  await jobs.stop("gvfx-worker", Duration.ms(10));
});

test("after the data node is lost, stopping the API kills its remaining allocations without draining, and does not wait for the lost node", async () => {
  const onLost = allocation("a1", "running", { DesiredStatus: "stop", NodeName: "server-1" });
  allocations = [[onLost, allocation("a2", "running", { DesiredStatus: "stop", NodeName: "server-2" })]];
  await expect(jobs.stop("gvfx-api", Duration.ms(10))).rejects.toThrow(problem("job-still-runs"));
  await expect(jobs.stop("gvfx-worker", Duration.ms(10), "server-1")).rejects.toThrow(problem("job-still-runs"));
  expect(signalled).toEqual([]);
  await jobs.stop("gvfx-api", Duration.ms(10), "server-1");
  expect(signalled).toEqual(['a2 {"Signal":"SIGKILL"}']);
}, 20_000);

test("starting a stopped job registers it again unchanged, and waits until a new allocation is healthy", async () => {
  job = { ...pinned("server-1"), Stop: true };
  const old = allocation("old", "running", { DeploymentStatus: { Healthy: true } });
  allocations = [
    [old],
    [old, allocation("new", "running", { DeploymentStatus: null })],
    [old, allocation("new", "running", { DeploymentStatus: { Healthy: true } })],
  ];
  await jobs.start("gvfx-postgres", Duration.seconds(30));
  expect(registered).toEqual([{ Job: { ...pinned("server-1"), Stop: false } }]);
  allocations = [[old], [old]];
  await expect(jobs.start("gvfx-postgres", Duration.ms(10))).rejects.toThrow(problem("job-not-healthy"));
  job = undefined;
  await expect(jobs.start("gvfx-postgres", Duration.ms(10))).rejects.toThrow(problem("job-removed"));
});
