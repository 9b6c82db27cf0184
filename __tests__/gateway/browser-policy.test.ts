/** Tests which hosts and origins a port accepts, and that no job publishes an HTTP port without a guard. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { browserPolicy } from "../../constructs/gateway/origins";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import type { JobSpec } from "../../constructs/nomad/spec";
import { BROWSER_POLICY_ENV_VARIABLE, internalPolicy, type BrowserPolicy } from "../../contracts/hosts";
import { JOB_KEYS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { guardServer } from "../../runtime/shared/browser-guard";
import { environment, everything, pinned } from "../jobs/support/example-environment";

const gateway = { allowedOrigins: ["https://Trading.Example.com"] };
const policy = browserPolicy({ ...environment, gateway });

const buildJobs = (env: Environment): JobSpec[] => JOB_KEYS.map((key) => JOB_BUILDERS[key](env, pinned));

/** Returns the status that a guarded server gives a request. */
async function statusOf(headers: Record<string, string>, guard: BrowserPolicy = policy): Promise<number> {
  const server = guardServer(
    createServer((_, response) => response.end()),
    guard,
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [response] = await once(request({ host: "127.0.0.1", port, headers, agent: false }).end(), "response");
  response.resume();
  server.close();
  return response.statusCode;
}

test.each([
  "100.64.0.11:3000",
  "[fd7a:115c::1]:3000",
  "localhost",
  "GVFX-Frontend.Service.Consul.:3000",
  "gvfx-api.service.dc1.consul:8787",
  "6440000b.addr.dc1.consul:24000",
  "server-1:3000",
  "server-2.example-tailnet.ts.net",
  "trading.example.com",
])("the host %s is ours", async (host) => expect(await statusOf({ host })).toBe(200));

test.each([
  "rebound.test:3000",
  "100.64.0.11.rebound.test",
  "localhost.rebound.test",
  "gvfx-api.service.consul.rebound.test",
  "gvfx-api.service.xconsul",
  "www.consul",
  "other.example-tailnet.ts.net",
  "a.trading.example.com",
  "tradingxexample.com",
  "localhost, rebound.test",
  "localhost:3000@rebound.test",
])("the host %s is refused", async (host) => expect(await statusOf({ host })).toBe(403));

test("a port's own pages are accepted only with sameOrigin, and never under a foreign name", async () => {
  const from = (host: string, sameOrigin: boolean) =>
    statusOf({ host, origin: `http://${host}` }, { ...policy, sameOrigin });
  expect([await from("server-1:9090", true), await from("server-1:9090", false), await from("a.test", true)]).toEqual([
    200, 403, 403,
  ]);
});

test("an internal port accepts Consul's names, and no page", async () => {
  const internal = internalPolicy(environment.consul);
  expect(await statusOf({ host: "server-1.node.dc1.consul:24000" }, internal)).toBe(200);
  expect(await statusOf({ origin: "http://gvfx-frontend.service.consul:3000" }, internal)).toBe(403);
});

test("every task that publishes a port has a guard, unless the port has nothing for a page", () => {
  const unguarded = buildJobs(everything)
    .flatMap(({ group }) => group.tasks)
    .filter(({ ports = [], env = {} }) => ports.length > 0 && !env[BROWSER_POLICY_ENV_VARIABLE])
    .filter(({ templates = [] }) => !templates.some(({ data }) => data.includes("acl own_host")));
  // MinIO needs a signature, and Postgres does not speak HTTP.
  expect(unguarded.map(({ name }) => name).sort()).toEqual(["minio", "postgres"]);
});

test("a change of gateway.allowedOrigins restarts neither the worker nor the data plane", () => {
  const before = buildJobs(everything).map((job) => JSON.stringify(job));
  const changed = buildJobs({ ...everything, gateway }).filter((job) => !before.includes(JSON.stringify(job)));
  expect(changed.map(({ id }) => id).sort()).toEqual(
    ["api", "frontend", "gateway", "guardian", "metrics", "rl-service"].map((name) => `gvfx-${name}`),
  );
});
