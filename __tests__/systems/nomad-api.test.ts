/**
 * Tests that requests reach Nomad through any available server. A request that may have been carried out is not
 * repeated.
 */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { Duration } from "../../contracts/units";
import { NomadApi, type NomadRequest } from "../../scripts/systems/nomad/api";

const servers: Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    await new Promise((done) => server.close(done));
  }
});

/** @param answers responses in order; "cut" closes the connection after the request was read */
async function nomad(...answers: (readonly [status: number, text: string] | "cut")[]) {
  const requested: string[] = [];
  const server = createServer((request, response) => {
    requested.push(`${request.method} ${request.url}`);
    const answer = answers.length > 1 ? answers.shift()! : answers[0];
    if (answer === "cut") request.socket.destroy();
    else response.writeHead(answer[0]).end(answer[1]);
  });
  servers.push(server);
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  return { requested, address: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}
const api = (addresses: readonly string[], patience = Duration.seconds(5)) =>
  new NomadApi({ addresses, namespace: "gvfx", token: "t", leaderTimeout: patience });
const HEALTHY = [200, '{"healthy":true}'] as const;
const NOBODY = "http://127.0.0.1:1";

test("uses the first server that responds, in the environment's namespace", async () => {
  const server = await nomad(HEALTHY);
  expect(await api([NOBODY, server.address]).read("/v1/jobs?prefix=a", "jobs")).toEqual({ healthy: true });
  expect(server.requested).toEqual(["GET /v1/jobs?prefix=a&namespace=gvfx"]);
});

test("when no Nomad server responds, the error names the first configured address", async () => {
  await expect(api([NOBODY, "http://127.0.0.1:2"], Duration.ms(0)).read("/v1/jobs", "jobs")).rejects.toThrow(
    /^127\.0\.0\.1:1:/,
  );
});

test("a read returns undefined on a 404, and on a 403 throws an error that names what was requested", async () => {
  expect(await api([(await nomad([404, ""])).address]).read("/v1/job/x", "job x")).toBeUndefined();
  await expect(api([(await nomad([403, ""])).address]).read("/v1/jobs", "Nomad's jobs")).rejects.toThrow(
    /Nomad's jobs.* 403/,
  );
});

test.each<[NomadRequest["method"], string, number]>([
  ["PUT", "a connection that broke after the request", 2],
  ["POST", "a connection that broke after the request", 1],
])("a %s request after %s is retried only if its method is idempotent", async (method, _what, times) => {
  const server = await nomad("cut", HEALTHY);
  const sent = api([server.address]).send("/v1/x", { method, body: {} });
  if (times === 1) await expect(sent).rejects.toThrow();
  else expect((await sent).status).toBe(200);
  expect(server.requested).toHaveLength(times);
});

test.each<[NomadRequest["method"], string, number]>([
  ["PUT", "rpc error: EOF", 2],
  ["POST", "rpc error: EOF", 1],
  ["POST", "No cluster leader", 2],
])(
  "a %s request that Nomad answers with '%s' is retried only if it is idempotent or cannot have taken effect",
  async (method, text, times) => {
    const server = await nomad([500, text], HEALTHY);
    await api([server.address]).send("/v1/x", { method, body: {} });
    expect(server.requested).toHaveLength(times);
  },
);
