/** The guarded tasks in Docker, with real HAProxy, Prometheus and postgres_exporter, and a stand-in for Convex. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { request, type IncomingMessage, type OutgoingHttpHeaders } from "node:http";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { convexJob } from "../../constructs/jobs/convex";
import { metricsJob } from "../../constructs/metrics/job";
import { METRICS_IMAGES, TESTED_TAGS } from "../../contracts/images";
import { describeUnless } from "../systems/terraform/support/terraform";
import { environment, pinned } from "./support/example-environment";
import { waitFor } from "./support/nomad-agent";
import { docker, TaskContainer } from "./support/task-container";

const HAPROXY = `haproxy:${TESTED_TAGS.haproxy}`;
const DASHBOARD = "http://localhost:6791";
const BROWSER = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64)" };
const MIB = Buffer.alloc(1024 ** 2);

/** A stand-in for Convex, which like Convex allows any origin. It listens once /tmp/ready exists. */
const STAND_IN = `
process.on("SIGINT", () => process.exit(7));
while (!(await Bun.file("/tmp/ready").exists())) await Bun.sleep(50);
let calls = 0;
for (const port of [3210, 3211])
  Bun.serve({
    hostname: process.argv[process.argv.indexOf("--interface") + 1],
    port,
    maxRequestBodySize: 2 ** 32,
    websocket: { message() {}, open: (socket) => socket.send("hello") },
    async fetch(request, server) {
      const { pathname } = new URL(request.url);
      if (pathname === "/calls") return new Response(String(calls));
      calls++;
      if (server.upgrade(request)) return;
      if (pathname === "/export") return new Response(new Uint8Array(64 * 2 ** 20));
      let bytes = 0;
      for await (const chunk of request.body ?? []) bytes += chunk.length;
      return new Response(String(bytes), { headers: { "access-control-allow-origin": "*" } });
    },
  });
`;

async function send(port: number, path: string, headers: OutgoingHttpHeaders = {}, body?: Iterable<Buffer>) {
  const sent = request({ host: "127.0.0.1", port, path, headers, method: body ? "POST" : "GET", agent: false });
  Readable.from(body ?? []).pipe(sent);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const cors = response.headers["access-control-allow-origin"];
  return { status: response.statusCode, cors, text: await text(response) };
}

const refusal = (field: string) => ({ status: 403, cors: undefined, text: expect.stringContaining(field) });
const awaitAnswer = (port: number, path: string) => waitFor(path, async () => (await send(port, path)).status === 200);
/** Returns the ports on which a container listens beyond its loopback. */
const listOpenPorts = ({ id }: TaskContainer): number[] =>
  [...docker("exec", id, "sh", "-c", "cat /proc/net/tcp*").matchAll(/: (\w+):(\w+) 0+:0000 0A /g)]
    .filter(([, address]) => address !== "0100007F")
    .map(([, , port]) => parseInt(port, 16))
    .sort();

const dockerMissing = spawnSync("docker", ["info"]).status === 0 ? undefined : "no Docker";

describeUnless(dockerMissing, "Convex behind the guard proxy", () => {
  const env = {
    ...environment,
    dataPlane: { ...environment.dataPlane, convexAllowedOrigins: [DASHBOARD] },
    dataMove: { ...environment.dataMove, convexUrl: "http://convex.example.com:3210" },
  };
  const convex = new TaskContainer(convexJob(env, pinned), "convex");
  const { ports } = convex;
  const UPGRADE = {
    connection: "Upgrade",
    upgrade: "websocket",
    "sec-websocket-version": "13",
    "sec-websocket-key": Buffer.alloc(16).toString("base64"),
  };

  beforeAll(
    () =>
      convex.start(HAPROXY, "oven/bun:1-debian", {
        "/convex/run_backend.sh": '#!/bin/sh\nexec bun /convex/main.js "$@"',
        "/convex/main.js": STAND_IN,
      }),
    300_000,
  );
  afterAll(() => convex.remove(HAPROXY), 60_000);

  test("no port is open before the program listens, and then only HAProxy's", async () => {
    await waitFor("the program", () => docker("top", convex.id).includes("bun /convex/main.js"));
    expect(listOpenPorts(convex)).toEqual([]);
    docker("exec", convex.id, "touch", "/tmp/ready");
    await awaitAnswer(ports.api, "/version");
    expect(listOpenPorts(convex)).toEqual([13_210, 13_211]);
  }, 120_000);

  test.each([
    ["a foreign page", { origin: "https://evil.example" }],
    ["the frontend's page", { origin: "http://gvfx-frontend.service.consul:3000" }],
    ["a sandboxed page", { origin: "null" }],
    ["a rebound name", { host: "evil.example:3210" }],
    ["a link or an image", BROWSER],
    ["a link on a lookalike page", { ...BROWSER, referer: `${DASHBOARD}0/` }],
    ["a foreign WebSocket", { ...UPGRADE, origin: "https://evil.example" }],
  ])("%s is refused on both ports, and reaches nothing", async (_, headers) => {
    const before = await send(ports.api, "/calls");
    for (const port of [ports.api, ports.site])
      expect(await send(port, "/api/query", headers)).toEqual(refusal("dataPlane.convexAllowedOrigins"));
    expect(await send(ports.api, "/calls")).toEqual(before);
  });

  test.each([
    { host: "gvfx-convex.service.consul:3210" },
    { host: "convex.example.com:3210" },
    { host: `${env.dataPlane.node}:3210` },
    { host: "localhost:8000" },
    { ...BROWSER, referer: `${DASHBOARD}/` },
  ])("a request with %j passes", async (headers) => {
    expect(await send(ports.api, "/version", headers)).toMatchObject({ status: 200, cors: undefined });
  });

  test("a listed page can read responses", async () => {
    const response = await send(ports.api, "/api/query", { ...BROWSER, origin: DASHBOARD }, [MIB]);
    expect(response).toMatchObject({ status: 200, cors: DASHBOARD });
  });

  test("large uploads and downloads pass whole", async () => {
    expect((await send(ports.api, "/import", {}, Array(256).fill(MIB))).text).toBe(String(256 * MIB.length));
    expect((await send(ports.api, "/export")).text.length).toBe(64 * MIB.length);
  }, 120_000);

  test("a WebSocket carries messages", async () => {
    const sent = request({ host: "127.0.0.1", port: ports.api, path: "/api/1.0.0/sync", headers: UPGRADE }).end();
    const [, socket, head] = await once(sent, "upgrade");
    expect(String(head.length > 0 ? head : await once(socket, "data"))).toContain("hello");
    socket.destroy();
  });

  test("a killed HAProxy restarts, and the program keeps running", async () => {
    const before = await send(ports.api, "/calls");
    const kill = 'kill -KILL "$(grep -lx loader /proc/[0-9]*/comm | cut -d/ -f3)"';
    docker("exec", convex.id, "sh", "-c", kill);
    await waitFor("the report", () => spawnSync("docker", ["logs", convex.id]).stderr.includes("status 137"));
    await awaitAnswer(ports.api, "/calls");
    expect(await send(ports.api, "/calls")).toEqual(before);
  }, 120_000);

  test("the program receives the stop signal, and decides the exit status", () => {
    docker("stop", "--time=60", convex.id);
    expect(docker("wait", convex.id)).toBe("7");
  }, 120_000);
});

describeUnless(dockerMissing, "the metrics job behind the guard proxy", () => {
  const job = metricsJob(environment, pinned);
  const prometheus = new TaskContainer(job, "prometheus");
  const exporter = new TaskContainer(job, "postgres");

  beforeAll(async () => {
    const image = (role: keyof typeof METRICS_IMAGES) => `${environment.images[role]}:${METRICS_IMAGES[role].tag}`;
    // Without a configuration or a database URL, neither program connects to anything.
    await prometheus.start(HAPROXY, image("prometheus"), { "/local/prometheus.json": "{}" });
    await exporter.start(HAPROXY, image("postgresExporter"));
    await awaitAnswer(prometheus.ports.screen, "/-/ready");
    await awaitAnswer(exporter.ports.postgres, "/");
  }, 300_000);
  afterAll(() => [prometheus, exporter].forEach((it) => it.remove(HAPROXY)), 60_000);

  test("only HAProxy's ports are open", () => {
    expect([prometheus, exporter].map(listOpenPorts)).toEqual([[19_090], [19_187]]);
  }, 60_000);

  test("the metrics page opens in a browser and can query, and no other page can", async () => {
    const { screen } = prometheus.ports;
    const host = "gvfx-metrics.service.consul:9090";
    const query = (headers: object) => send(screen, "/api/v1/query?query=1", { ...BROWSER, ...headers }, []);
    expect(await send(screen, "/user/", { ...BROWSER, host })).toMatchObject({ status: 200 });
    expect(await query({ host, origin: `http://${host}` })).toMatchObject({ status: 200 });
    expect(await query({ host, origin: "https://evil.example" })).toEqual(refusal("gateway.allowedOrigins"));
    expect(await query({ host: "evil.example:9090" })).toEqual(refusal("gateway.allowedOrigins"));
  });

  test("the exporter answers Prometheus, and no browser", async () => {
    const { postgres } = exporter.ports;
    expect(await send(postgres, "/metrics", { host: "7f000001.addr.dc1.consul:20000" })).toMatchObject({ status: 200 });
    expect(await send(postgres, "/metrics", { host: "evil.example" })).toMatchObject({ status: 403 });
    expect(await send(postgres, "/metrics", BROWSER)).toMatchObject({ status: 403 });
  });
});
