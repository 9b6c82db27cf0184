import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { countLegacyAndNomadResponses } from "../../../migration/cutover/adapters/traffic";
import { createServer, type AddressInfo, type Server } from "node:net";

/** Starts a gateway double that answers each request with the next of the given responses. */
function gateway(
  answers: readonly (readonly [number, string | undefined] | "nothing")[],
): Promise<{ readonly url: string; readonly server: Server; readonly requested: () => number }> {
  let requested = 0;
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.once("data", () => {
      const answer = answers[requested++ % answers.length];
      if (answer === "nothing") return socket.destroy();
      const [status, side] = answer;
      socket.end(
        `HTTP/1.1 ${status} x\r\ncontent-length: 0\r\nconnection: close\r\n${side ? `${SERVED_BY_HEADER}: ${side}\r\n` : ""}\r\n`,
      );
    });
  }).listen(0, "127.0.0.1");
  return new Promise((resolve) =>
    server.once("listening", () =>
      resolve({
        url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/health`,
        server,
        requested: () => requested,
      }),
    ),
  );
}

const signal = new AbortController().signal;
const servers: Server[] = [];
async function made(...answers: Parameters<typeof gateway>[0][number][]) {
  const double = await gateway(answers);
  servers.push(double.server);
  return double;
}
afterEach(() => servers.splice(0).forEach((server) => server.close()));

test("the traffic check sends each gateway an equal share of requests, and counts the responses served by Nomad and by legacy", async () => {
  const [one, two] = [await made([200, "nomad"]), await made([404, "nomad"])];
  expect(await countLegacyAndNomadResponses({ urls: [one.url, two.url], requests: 20, signal })).toEqual({
    requests: 20,
    failed: 0,
    bySide: { nomad: 20, legacy: 0 },
  });
  expect([one.requested(), two.requested()]).toEqual([10, 10]);
});

test("the traffic check reveals a gateway that still routes to legacy after traffic was switched to Nomad", async () => {
  const [one, two] = [await made([200, "nomad"]), await made([200, "legacy"])];
  expect(await countLegacyAndNomadResponses({ urls: [one.url, two.url], requests: 10, signal })).toEqual({
    requests: 10,
    failed: 0,
    bySide: { nomad: 5, legacy: 5 },
  });
});

test("the traffic check counts 5xx responses, broken or refused connections, and responses from neither Nomad nor legacy as failures", async () => {
  const double = await made([200, "nomad"], [503, "nomad"], "nothing", [200, undefined], [200, "somebody"]);
  expect(await countLegacyAndNomadResponses({ urls: [double.url], requests: 5, signal })).toEqual({
    requests: 5,
    failed: 4,
    bySide: { nomad: 1, legacy: 0 },
  });
  expect(await countLegacyAndNomadResponses({ urls: ["http://127.0.0.1:1/"], requests: 3, signal })).toEqual({
    requests: 3,
    failed: 3,
    bySide: { nomad: 0, legacy: 0 },
  });
});

test("an aborted traffic check throws instead of returning a result", async () => {
  await expect(
    countLegacyAndNomadResponses({ urls: ["http://127.0.0.1:1/"], requests: 3, signal: AbortSignal.abort() }),
  ).rejects.toThrow();
});
