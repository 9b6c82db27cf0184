/** The trading halt and the Origin check in the real HAProxy. The app's services are doubles. */
import { connect } from "node:net";
import { allowedOrigins } from "../../constructs/gateway/origins";
import { API_WRITES } from "../../contracts/http-writes";
import { METRICS_SCRAPE_TARGETS } from "../../contracts/services";
import { TRADING_HALTED_HTTP_STATUS } from "../../contracts/trading";
import { readGatewayTradingState } from "../../scripts/systems/app/gateway";
import { request } from "../../scripts/systems/http";
import { environment } from "../jobs/support/example-environment";
import { BackendDouble } from "./support/backend-double";
import { DnsDouble } from "./support/dns-double";
import { describeWithHaproxy, LiveGateway, until } from "./support/live-gateway";

/** Sends the request as written; HTTP clients would normalize it. @returns the status */
function send(base: string, line: string, headers: readonly string[] = [], body = ""): Promise<number> {
  const { hostname, port } = new URL(base);
  const host = headers.some((header) => header.startsWith("Host:")) ? [] : ["Host: gvfx-api.service.consul:8787"];
  const head = [`${line} HTTP/1.1`, ...host, ...headers, `Content-Length: ${body.length}`, "Connection: close"];
  return new Promise((resolve, reject) => {
    const socket = connect(Number(port), hostname, () => {
      socket.write(`${head.join("\r\n")}\r\n\r\n`);
      if (body) setTimeout(() => socket.write(body), 50);
    });
    socket.on("error", reject).once("data", (data) => {
      resolve(Number(data.toString().split(" ")[1]));
      socket.destroy();
    });
  });
}

describeWithHaproxy("the gateway's protections", () => {
  let dns: DnsDouble;
  let backend: BackendDouble;
  let gateway: LiveGateway;
  const switchTo = async (trading: "halted" | "open", traffic = "nomad") => {
    gateway.writeSwitches(traffic, "open", trading);
    await until(async () => (await readGatewayTradingState(gateway.api)).trading === trading, `trading is ${trading}`);
    backend.received.length = 0;
  };

  beforeAll(async () => {
    [dns, backend] = await Promise.all([DnsDouble.start(), BackendDouble.start()]);
    for (const service of ["api", "frontend", "rl-service"]) dns.services.set(`_gvfx-${service}-alloc`, [backend.port]);
    gateway = await LiveGateway.start({ dnsPort: dns.port, legacyPort: backend.port });
    for (const port of [gateway.api, gateway.frontend, gateway.rlService])
      await until(async () => (await send(port, "POST /ready").catch(() => 0)) === 200, "every port serves");
  });
  afterAll(async () => {
    await gateway.stop();
    await backend.stop();
    dns.stop();
  });

  const SPELLINGS = [
    "/agent/enable",
    "/agent/enable/",
    "/agent/enable?x=/close",
    "//agent///enable",
    "/AGENT/Enable",
    "/agent/%65nable",
    "/agent/%2565nable",
    "/agent%2Fenable",
    "/agent/ena%09ble",
    "/agent/enable/.",
    "/agent/enable/x/..",
    "/agent/enable/x/%2e%2e",
    "/agent\\enable",
    "/agent/enable#x",
    "/agents/gold-rl-agent/runs/7d1f/decisions",
    "/agents/%00/runs/7d1f/decisions",
    "/agents/%2f/runs/7d1f/d%65cisions",
  ];

  test.each(["nomad", "legacy"])(
    "a trading halt blocks orders while traffic goes to %s, however the request's path is encoded",
    async (traffic) => {
      await switchTo("open");
      await switchTo("halted", traffic);
      const statuses = await Promise.all([
        ...SPELLINGS.flatMap((path) => [
          send(gateway.api, `POST ${path}`),
          send(gateway.frontend, `POST /api/backend${path}`),
        ]),
        send(gateway.api, "POST http://gvfx-api.service.consul:8787/agent/enable"),
        send(gateway.api, "post /agent/enable"),
        send(gateway.api, "POST /ideas", ["Host: gateway/agent/enable?"]),
      ]);
      expect(backend.received).toEqual([]);
      // HAProxy itself rejects some as malformed.
      expect(statuses.filter((status) => status !== TRADING_HALTED_HTTP_STATUS && status !== 400)).toEqual([]);
      expect(statuses.slice(0, 2)).toEqual([TRADING_HALTED_HTTP_STATUS, TRADING_HALTED_HTTP_STATUS]);
    },
  );

  test.each([
    "POST /orders",
    "POST /trades",
    "DELETE /trades/1/close",
    "POST /trades/1/close/reverse",
    "POST /v2/agent/disable",
    "POST /",
  ])("during a trading halt, the unknown write route %s is refused with 423", async (line) => {
    const sendEverywhere = () =>
      Promise.all([
        send(gateway.api, line),
        send(gateway.frontend, line),
        send(gateway.frontend, line.replace("/", "/api/backend/")),
      ]);
    await switchTo("halted");
    expect([await sendEverywhere(), backend.received]).toEqual([[423, 423, 423], []]);
    await switchTo("open");
    expect(await sendEverywhere()).toEqual([200, 200, 200]);
  });

  test.each([
    ["api", ""],
    ["frontend", "/api/backend"],
  ] as const)(
    "of the app's routes, a trading halt refuses only those that open a position, on the port of %s",
    async (port, prefix) => {
      const refused = async () => {
        const lines = API_WRITES.map(({ method, path }) => `${method} ${path}`);
        const statuses = await Promise.all(
          lines.map((line) => send(gateway[port], line.replace("/", `${prefix}/`).replaceAll(/:\w+/g, "7d1f-a_B"))),
        );
        return lines.filter((_, index) => statuses[index] !== 200);
      };
      await switchTo("halted");
      expect(await refused()).toEqual(["POST /agent/enable", "POST /agents/:agentId/runs/:runId/decisions"]);
      expect(await send(gateway.api, "GET /agents/a%20b/runs/1/decisions")).toBe(200);
      expect(await send(gateway.api, "POST /trades/1/close", ["Host: [fd7a::1]:8787"])).toBe(200);
      await switchTo("open");
      expect(await refused()).toEqual([]);
    },
  );

  test("during a trading halt, the trading agent's configuration can be saved only with the kill switch on", async () => {
    const save = (value: string) =>
      send(gateway.frontend, "PUT /api/backend/agent/config", [], `{"mode":"paper","kill_switch"${value}}`);
    await switchTo("halted");
    expect([await save(":false"), await save(" :\n false"), await save(":true")]).toEqual([423, 423, 200]);
    await switchTo("open");
    expect(await save(":false")).toBe(200);
  });

  test("the gateway counts orders and writes to unknown routes as in flight until they are answered, and counts no other request", async () => {
    await switchTo("open");
    const inFlight = async () => (await readGatewayTradingState(gateway.api)).inFlight;
    const requests = [
      send(gateway.frontend, "POST /api/backend/agent/enable?held"),
      send(gateway.api, "POST /orders?held"),
      send(gateway.api, "POST /news/ingest?held"),
    ];
    await until(() => backend.held.length === 3, "the requests reach the backend");
    await switchTo("halted");
    expect(await inFlight()).toBe(2);
    for (const response of backend.held.splice(0)) response.end();
    expect(await Promise.all(requests)).toEqual([200, 200, 200]);
    await until(async () => (await inFlight()) === 0, "the count returns to 0");
  });

  describe.each(["api", "frontend", "rlService"] as const)("the Origin check on the %s port", (port) => {
    const OWN = "http://gvfx-frontend.service.consul:3000";
    beforeAll(() => switchTo("open"));

    test("allows a write that has no Origin header, or any of the dashboard's own origins", async () => {
      const headers = [[], ...allowedOrigins(environment).map((origin) => [`Origin: ${origin}`])];
      const statuses = await Promise.all(headers.map((header) => send(gateway[port], "POST /agent/enable", header)));
      expect(new Set(statuses)).toEqual(new Set([200]));
    });

    test.each([
      [["Origin: http://foreign.test"]],
      [["Origin: null"]],
      [["Origin:"]],
      [["Origin: http://rebound.test:3000", "Host: rebound.test:3000"]],
      [["Origin: http://gvfx-frontend.service.consul:3000.foreign.test"]],
      [["Origin: http://gvfx-frontend.service.consul:9090"]],
      [[`Origin: http://foreign.test, ${OWN}`]],
      [["Origin: http://foreign.test", `Origin: ${OWN}`]],
      [["Host: rebound.test:3000"]],
      [["Host: gvfx-api.service.consul.rebound.test"]],
      [
        [
          "Origin: http://foreign.test",
          "Connection: Upgrade",
          "Upgrade: websocket",
          "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
        ],
      ],
    ])("refuses a request with the headers %j with 403", async (headers) => {
      backend.received.length = 0;
      for (const method of ["GET", "OPTIONS", "POST", "PUT", "PATCH", "DELETE"])
        expect(await send(gateway[port], `${method} /agent/enable`, headers)).toBe(403);
      expect(backend.received).toEqual([]);
    });

    test("names gateway.allowedOrigins when it refuses a write, and removes the CORS header from responses to other origins", async () => {
      const from = (origin: string, method: "GET" | "POST") =>
        request(`${gateway[port]}/trades`, { method, headers: { origin } });
      expect(JSON.parse((await from("null", "POST")).text).error).toContain("gateway.allowedOrigins");
      const allowed = async (origin: string) => (await from(origin, "GET")).headers["access-control-allow-origin"];
      expect([await allowed(OWN), await allowed("http://foreign.test")]).toEqual([OWN, undefined]);
      expect((await request(`${gateway[port]}/trades`)).headers["access-control-allow-origin"]).toBeUndefined();
    });
  });

  test("the gateway's exporter refuses a foreign Host, and a browser cannot embed its response", async () => {
    const { path } = METRICS_SCRAPE_TARGETS.find(({ name }) => name === "gateway")!;
    expect(await send(gateway.rlService, `GET ${path}`, ["Host: rebound.test:9101"])).toBe(403);
    const { status, headers } = await request(`${gateway.rlService}${path}`);
    expect([status, headers["cross-origin-resource-policy"]]).toEqual([200, "same-origin"]);
  });

  test("the dashboard's Content-Security-Policy forbids other origins to embed it in a frame", async () => {
    const { headers } = await request(`${gateway.frontend}/controls`);
    expect(headers["content-security-policy"]).toBe("frame-ancestors 'self'");
  });
});
