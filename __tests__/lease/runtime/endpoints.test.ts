/** Tests the order in which Consul endpoints are tried, and the failover from endpoints that do not respond. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { install } from "@sinonjs/fake-timers";
import { ConsulEndpoints } from "../../../runtime/worker-lease/consul-endpoints";
import { replace } from "../../support/replace-export";
import { ConsulDouble, type Endpoint, type Fault, LEASE_KEY, OWNER_KEY } from "./support/consul-double";
import { recordingLog } from "./support/program";

const READ = {
  token: "token-of-the-test",
  body: JSON.stringify([OWNER_KEY, LEASE_KEY].map((Key) => ({ KV: { Verb: "get-or-empty", Key } }))),
  timeoutMs: 2_000,
};
const PATH = "/v1/txn?consistent";

let consul: ConsulDouble;
let agent: Endpoint;
let server: Endpoint;
/** Advances only when a test says so: a request that completes has waited for no other timer. */
let clock: ReturnType<typeof install>;
beforeEach(async () => {
  consul = new ConsulDouble();
  agent = await consul.listen();
  server = await consul.listen();
  clock = install({ toFake: ["setTimeout", "clearTimeout"] });
});
afterEach(() => {
  clock.uninstall();
  return consul.close();
});

/** Waits for real I/O, without advancing the clock. */
async function waitForRequests(endpoint: Endpoint, count: number) {
  while (endpoint.requests.length < count) await setImmediate();
}

function endpoints({
  urls = [agent.url, server.url],
  now = () => clock.now,
}: { urls?: string[]; now?: () => number } = {}) {
  const { log, lines } = recordingLog();
  return { lines, client: new ConsulEndpoints(urls, { now, log }) };
}

test("a request goes to the local Consul agent first, and to no other endpoint while that agent responds", async () => {
  const { client, lines } = endpoints();
  expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
  expect([agent.requests.length, server.requests.length, lines.length]).toEqual([1, 0, 0]);
  expect(agent.requests[0].token).toBe("token-of-the-test");
});

test.each<[string, () => void | Promise<void>]>([
  ["refuses connections", () => agent.refuse()],
  ["breaks the connection", () => void (agent.fault = () => "break")],
  ["answers 500", () => void (agent.fault = () => ({ status: 500, body: "No known Consul servers" }))],
  ["answers 429", () => void (agent.fault = () => ({ status: 429 }))],
  ["answers 403, as one does that does not know a new token yet", () => void (agent.fault = () => ({ status: 403 }))],
])("a request fails over to a Consul server at once when the local Consul agent %s", async (_, fail) => {
  await fail();
  const { client } = endpoints();
  expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
  expect(server.requests).toHaveLength(1);
});

test("an unresponsive Consul agent delays only the first request by 400 ms; later requests go straight to the Consul server", async () => {
  agent.fault = () => "silent";
  const { client, lines } = endpoints();
  const first = client.send(PATH, READ);
  await waitForRequests(agent, 1);
  expect(clock.next()).toBe(400);
  expect(await first).toMatchObject({ status: 200 });
  for (let i = 0; i < 3; i += 1) expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
  expect(agent.requests).toHaveLength(1);
  expect(lines).toEqual([
    expect.objectContaining({
      level: "warning",
      event: "consul-endpoint",
      message: expect.stringContaining(`switched to Consul at ${server.url} because ${agent.url} is failing`),
    }),
  ]);
});

test("a recovered agent is queried first again after ten seconds", async () => {
  let ahead = 0;
  const { client, lines } = endpoints({ now: () => ahead });
  agent.fault = () => ({ status: 500 });
  await client.send(PATH, READ);
  agent.fault = undefined;
  await client.send(PATH, READ);
  expect(agent.requests).toHaveLength(1);
  ahead = 10_000;
  await client.send(PATH, READ);
  expect(agent.requests).toHaveLength(2);
  expect(lines.at(-1)).toMatchObject({ level: "info", message: `Consul responds at ${agent.url} again` });
});

test("uses a slow agent's response if it arrives before the server's", async () => {
  agent.fault = () => ({ delayMs: 600 });
  server.fault = () => "silent";
  const response = endpoints().client.send(PATH, READ);
  await waitForRequests(agent, 1);
  clock.tick(400);
  await waitForRequests(server, 1);
  clock.tick(200);
  expect(await response).toMatchObject({ status: 200 });
  expect(server.requests).toHaveLength(1);
});

test("when no endpoint responds, fails in time and reports each endpoint's error", async () => {
  agent.fault = () => ({ status: 500, body: "No cluster leader" });
  server.fault = () => "silent";
  const response = endpoints().client.send(PATH, { ...READ, timeoutMs: 700 });
  await waitForRequests(server, 1);
  clock.tick(700);
  await expect(response).rejects.toThrow(
    `${agent.url}: answered 500: No cluster leader; ${server.url}: TIMEOUT: no response within 700 ms`,
  );
});

test("when one Consul endpoint rejects the ACL token and the others are unreachable, the error reports the rejection", async () => {
  agent.fault = () => ({ status: 403, body: "ACL not found" });
  await server.refuse();
  const { client } = endpoints();
  await expect(client.send(PATH, READ)).rejects.toMatchObject({ refused: { url: agent.url, status: 403 } });
});

test("404 and 409 are valid responses, and cause no failover", async () => {
  const { client } = endpoints();
  for (const status of [404, 409]) {
    agent.fault = () => ({ status });
    expect(await client.send(PATH, READ)).toMatchObject({ status });
  }
  expect(server.requests).toHaveLength(0);
});

describe("a connection to Consul", () => {
  const connections = () => new Set(agent.requests.map(({ connection }) => connection)).size;

  test("is reused while requests succeed", async () => {
    const { client } = endpoints();
    for (let i = 0; i < 5; i += 1) await client.send(PATH, READ);
    expect(connections()).toBe(1);
  });

  test.each<[string, Fault]>([
    ["a 500", { status: 500 }],
    ["a break", "break"],
  ])("is replaced after %s", async (_, fault) => {
    const { client } = endpoints({ urls: [agent.url] });
    await client.send(PATH, READ);
    agent.fault = () => (agent.requests.length < 4 ? fault : undefined);
    await client.send(PATH, READ).catch(() => undefined);
    const before = new Set(agent.requests.map(({ connection }) => connection));
    agent.fault = undefined;
    expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
    expect(before.has(agent.requests[agent.requests.length - 1].connection)).toBe(false);
  });

  test("that stalls delays only the request sent on it, while other requests to Consul succeed", async () => {
    const { client } = endpoints({ urls: [agent.url] });
    await client.send(PATH, READ);
    const [{ connection }] = agent.requests;
    agent.fault = (request) => (request.connection === connection ? "silent" : undefined);
    const held = client.send(PATH, { ...READ, timeoutMs: 500 });
    expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
    clock.tick(500);
    await expect(held).rejects.toThrow(/TIMEOUT/);
    for (let i = 0; i < 3; i += 1) expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
  });

  test("that stalls delays its request by only 400 ms, after which the next Consul endpoint answers it", async () => {
    const { client } = endpoints();
    await client.send(PATH, READ);
    const [{ connection }] = agent.requests;
    agent.fault = (request) => (request.connection === connection ? "silent" : undefined);
    const response = client.send(PATH, READ);
    clock.tick(400);
    expect(await response).toMatchObject({ status: 200 });
  });

  test("that the peer has closed causes no failure: the request is retried on a new one", async () => {
    const { client, lines } = endpoints({ urls: [agent.url] });
    await client.send(PATH, READ);
    const [{ connection }] = agent.requests;
    agent.fault = (request) => (request.connection === connection ? "break" : undefined);
    expect(await client.send(PATH, READ)).toMatchObject({ status: 200 });
    expect(lines).toEqual([]);
  });
});

test("the connection to an unresponsive Consul agent is closed once another endpoint has answered the request", async () => {
  agent.fault = () => "silent";
  const { client } = endpoints();
  const response = client.send(PATH, READ);
  await waitForRequests(agent, 1);
  const closed = new Promise((resolve) => agent.requests[0].connection.once("close", resolve));
  clock.tick(400);
  await Promise.all([response, closed]);
  expect(agent.requests[0].connection.destroyed).toBe(true);
});

test("a Consul agent that rejects the ACL token is still queried first next time, and the failover to the server logs the rejection", async () => {
  const { client, lines } = endpoints({ urls: [`${agent.url}/`, server.url] });
  agent.fault = () => ({ status: 403, body: "ACL not found\n" });
  await client.send(PATH, READ);
  await client.send(PATH, READ);
  expect(agent.requests).toHaveLength(2);
  expect(lines).toMatchObject([{ fields: { why: `${agent.url}: answered 403: ACL not found` } }]);
});

test("when every Consul endpoint has failed, the one that failed longest ago is tried first", async () => {
  let now = 50_000;
  const { client } = endpoints({ now: () => now });
  const order: string[] = [];
  const failing = new Set(["agent"]);
  for (const [name, endpoint] of Object.entries({ agent, server }))
    endpoint.fault = () => (order.push(name), (now += 1), failing.has(name) ? { status: 500 } : undefined);
  const listTried = () =>
    client.send(PATH, READ).then(
      () => order.splice(0),
      () => order.splice(0),
    );
  expect(await listTried()).toEqual(["agent", "server"]);
  failing.add("server");
  expect(await listTried()).toEqual(["server", "agent"]);
  failing.delete("agent");
  expect(await listTried()).toEqual(["server", "agent"]);
  failing.clear();
  expect(await listTried()).toEqual(["agent"]);
});

test("a request's timeout is shared by all Consul endpoints, so no further endpoint is tried once it has expired", async () => {
  let now = 50_000;
  agent.fault = () => ((now += READ.timeoutMs), { status: 500 });
  await expect(endpoints({ now: () => now }).client.send(PATH, READ)).rejects.toMatchObject({
    message: `${agent.url}: answered 500: `,
    refused: undefined,
  });
});

test("a request keeps waiting for a slow Consul agent, and succeeds, when the fallback server returns an error", async () => {
  agent.fault = () => ({ delayMs: 600 });
  server.fault = () => ({ status: 500 });
  const response = endpoints().client.send(PATH, READ);
  await waitForRequests(agent, 1);
  clock.tick(400);
  await waitForRequests(server, 1);
  // Lets the server's response arrive.
  for (let turn = 0; turn < 20; turn++) await setImmediate();
  clock.tick(200);
  expect(await response).toMatchObject({ status: 200 });
});

test("a request is not retried when a newly opened connection to Consul breaks", async () => {
  const { client } = endpoints({ urls: [agent.url] });
  agent.fault = () => "break";
  await expect(client.send(PATH, READ)).rejects.toThrow(agent.url);
  expect(agent.requests).toHaveLength(1);
});

test("an https endpoint is verified with the CA file's current content", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-ca-"));
  const caFile = join(folder, "ca.pem");
  const authorities: unknown[] = [];
  replace(https, "request", (_: string, { ca, agent: pool }: https.RequestOptions) => {
    authorities.push(pool instanceof https.Agent && pool.options.keepAlive && ca);
    return http.request("http://127.0.0.1:1");
  });
  try {
    const client = new ConsulEndpoints(["https://127.0.0.1:1"], { caFile, now: () => 0, log: recordingLog().log });
    for (const text of ["first", "second", ""]) {
      await expect(client.send(PATH, READ)).rejects.toThrow("ECONNREFUSED");
      writeFileSync(caFile, text);
    }
    expect(authorities).toEqual([undefined, "first", "second"]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a request is retried only once when a reused connection to Consul breaks", async () => {
  const { client } = endpoints({ urls: [agent.url] });
  await client.send(PATH, READ);
  agent.fault = () => (agent.requests.length < 9 ? "break" : undefined);
  await expect(client.send(PATH, READ)).rejects.toThrow(agent.url);
  expect(agent.requests).toHaveLength(3);
});

test("once a second Consul endpoint has answered, the cancelled request to the first is neither retried nor sent to a third", async () => {
  const last = await consul.listen();
  const { client } = endpoints({ urls: [agent.url, server.url, last.url] });
  await client.send(PATH, READ);
  agent.fault = () => "silent";
  const request = jest.fn(http.request);
  replace(http, "request", request);
  const response = client.send(PATH, READ);
  clock.tick(400);
  await response;
  await setImmediate();
  clock.tick(400);
  expect(request.mock.calls.map(([url]) => url)).toEqual([agent.url + PATH, server.url + PATH]);
});
