/**
 * Tests in Chromium what a web page gets from each guarded port, with the real HAProxy on the jobs' configurations and
 * the real Prometheus. The frontend and Convex are doubles. Every name resolves to loopback or not at all.
 */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { frontendJob } from "../../constructs/jobs/app";
import { convexJob } from "../../constructs/jobs/convex";
import { GUARD_CONFIG_PATH } from "../../constructs/jobs/guard-proxy";
import { metricsJob } from "../../constructs/metrics/job";
import type { JobSpec } from "../../constructs/nomad/spec";
import { CHROMIUM_EXECUTABLE, launchChromium } from "../../lab/screenshot/chromium";
import { DoubleProcess, HAS_BUN } from "../data/convex/support/double-process";
import { environment, pinned } from "../jobs/support/example-environment";
import { freePorts } from "../jobs/support/nomad-agent";
import { createWait } from "../support/wait";
import { describeUnless } from "../systems/terraform/support/terraform";
import { LiveGateway } from "./support/live-gateway";

const CONVEX_CONSOLE = "http://console.test:6791";
const FRONTEND = "gvfx-frontend.service.consul:3000";
const JSON_HEADERS = { "content-type": "application/json" };
const METRICS = "gvfx-metrics.service.consul:9090";

/** A double of the frontend. Like the app, it allows any origin. It counts writes, and accepts any WebSocket. */
const FRONTEND_DOUBLE = `let writes = 0;
require("node:http").createServer((request, response) => {
  if (request.method === "POST") writes++;
  response.writeHead(200, { "access-control-allow-origin": "*", "cache-control": "max-age=60", "content-type": "text/html" });
  response.end(request.url === "/writes" ? String(writes) : "private");
}).on("upgrade", ({ headers }, socket) => {
  const key = headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  const accept = require("node:crypto").createHash("sha1").update(key).digest("base64");
  socket.on("error", () => {}).write("HTTP/1.1 101 OK\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\nSec-WebSocket-Accept: " + accept + "\\r\\n\\r\\n");
}).listen(process.env.PORT, "127.0.0.1");`;

interface Target {
  /** Ports of the same program without and with its guard. */
  readonly bare: number;
  readonly guarded: number;
  /** A path whose response contains `text`. */
  readonly read: { readonly path: string; readonly text: string };
  readonly write: () => { readonly path: string; readonly body: string };
  /** Returns a value that changes with each write that the program receives. */
  readonly countWrites: () => Promise<string>;
  readonly socketPath?: string;
  /** The origin of a page that may use the port, and the host by which that page calls it. */
  readonly own: { readonly origin: string; readonly host: string };
}

const until = createWait({ ms: 30_000, everyMs: 50, retryErrors: true });
const get = async (port: number, path: string): Promise<string> =>
  (await fetch(`http://127.0.0.1:${port}${path}`)).text();
const portOf = (url: string): number => Number(new URL(url).port);
const missing =
  ["haproxy", "prometheus"].find((program) => spawnSync(program, ["--version"]).error) ??
  (HAS_BUN ? undefined : "bun") ??
  (CHROMIUM_EXECUTABLE ? undefined : "Chromium");

describeUnless(missing && `no ${missing}`, "a web page in Chromium", () => {
  const children: ChildProcess[] = [];
  let folder: string;
  let convex: DoubleProcess;
  let gateway: LiveGateway;
  let browser: Browser;
  let targets: Record<string, Target>;

  function start(command: string, args: readonly string[], env = {}): void {
    children.push(spawn(command, args, { cwd: folder, stdio: "ignore", env: { PATH: process.env.PATH, ...env } }));
  }

  /** Starts the HAProxy of a job's first task, with one of its listeners on `port` and its program on `programPort`. */
  function startProxy({ id, group }: JobSpec, port: number, programPort: number): void {
    const { data } = group.tasks[0].templates!.find(({ destination }) => destination === GUARD_CONFIG_PATH)!;
    const config = data
      .split(/^(?=listen )/m, 2)
      .join("")
      .replace(/bind :\d+/, `bind 127.0.0.1:${port}`)
      .replace(/server program \S+/, `server program 127.0.0.1:${programPort}`);
    writeFileSync(join(folder, id), config);
    start("haproxy", ["-db", "-f", id]);
  }

  /** Starts the frontend's double with the environment and the preloads of the frontend's task. */
  function startReplica(port: number): void {
    const [{ env = {}, templates = [] }] = frontendJob(environment, pinned).group.tasks;
    for (const { destination, data } of templates)
      if (/^local\/[\w-]+\.[cm]js$/.test(destination)) writeFileSync(destination.replace("local", folder), data);
    const NODE_OPTIONS = env.NODE_OPTIONS.replaceAll("/local", folder);
    start(process.execPath, ["frontend.cjs"], { ...env, NODE_OPTIONS, PORT: port });
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-browser-"));
    convex = await new DoubleProcess("private-instance").start();
    const [frontend, replica, prometheus, metricsProxy, convexProxy, dnsPort] = await freePorts(6);
    writeFileSync(join(folder, "frontend.cjs"), FRONTEND_DOUBLE);
    writeFileSync(join(folder, "prometheus.yml"), "{}");
    start(process.execPath, ["frontend.cjs"], { PORT: frontend });
    startReplica(replica);
    start("prometheus", [`--web.listen-address=127.0.0.1:${prometheus}`]);
    startProxy(metricsJob(environment, pinned), metricsProxy, prometheus);
    const dataPlane = { ...environment.dataPlane, convexAllowedOrigins: [CONVEX_CONSOLE] };
    startProxy(convexJob({ ...environment, dataPlane }, pinned), convexProxy, portOf(convex.address));
    gateway = await LiveGateway.start({ dnsPort, legacyPort: frontend, traffic: "legacy" });

    const frontendTarget = (guarded: number, host: string, counters: readonly number[]): Target => ({
      bare: frontend,
      guarded,
      read: { path: "/controls", text: "private" },
      write: () => ({ path: "/api/backend/ideas", body: "{}" }),
      countWrites: async () => String(await Promise.all(counters.map((port) => get(port, "/writes")))),
      socketPath: "/",
      own: { origin: `http://${FRONTEND}`, host },
    });
    let tickers = 0;
    const call = (name: string, args: object): string =>
      JSON.stringify({ path: `bingx_tickers:${name}`, args, format: "json" });
    targets = {
      "the gateway": frontendTarget(portOf(gateway.frontend), FRONTEND, [frontend]),
      "a frontend replica": frontendTarget(replica, `127.0.0.1:${replica}`, [frontend, replica]),
      Convex: {
        bare: portOf(convex.address),
        guarded: convexProxy,
        read: { path: "/instance_name", text: "private-instance" },
        write: () => ({
          path: "/api/mutation",
          body: call("upsertBatch", { rows: [{ pair: "A", captured_at: new Date(++tickers), last_price: 1 }] }),
        }),
        countWrites: async () =>
          (
            await fetch(`${convex.address}/api/query`, {
              method: "POST",
              headers: JSON_HEADERS,
              body: call("latestTime", { pair: "A" }),
            })
          ).text(),
        socketPath: "/api/1.0.0/sync",
        own: { origin: CONVEX_CONSOLE, host: `gvfx-convex.service.consul:${convexProxy}` },
      },
      "the metrics page": {
        bare: prometheus,
        guarded: metricsProxy,
        read: { path: "/api/v1/query?query=42", text: '"42"' },
        // Prometheus has no route that writes, so count a POST that reaches it.
        write: () => ({ path: "/api/v1/format_query?query=up", body: "" }),
        countWrites: async () =>
          String((await get(prometheus, "/metrics")).match(/^prometheus_http_requests_total.*format_query.*/gm)),
        own: { origin: `http://${METRICS}`, host: METRICS },
      },
    };
    for (const { guarded, read } of Object.values(targets))
      await until(async () => (await get(guarded, read.path)).includes(read.text), `port ${guarded} serves`);
    const rules = [
      `MAP ${FRONTEND} 127.0.0.1:${portOf(gateway.frontend)}`,
      `MAP ${METRICS} 127.0.0.1:${metricsProxy}`,
      "MAP *.test 127.0.0.1, MAP *.consul 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ];
    browser = await launchChromium([
      `--host-resolver-rules=${rules.join(", ")}`,
      "--no-proxy-server",
      // Chromium protects loopback, which stands in here for a node's address. Other browsers do not.
      "--disable-features=LocalNetworkAccessChecks,BlockInsecurePrivateNetworkRequests",
    ]);
  }, 120_000);

  afterAll(async () => {
    await browser?.close();
    await Promise.all([
      gateway?.stop(),
      convex.close(),
      ...children.map((it) => it.kill("SIGKILL") && once(it, "exit")),
    ]);
    rmSync(folder, { recursive: true });
  });

  /** Opens a page that the origin's owner has served. Its requests then reach loopback, as after DNS rebinding. */
  async function openPage(origin: string): Promise<Page> {
    const page = await browser.newPage();
    await page.route("**/*", (route) => route.fulfill({ contentType: "text/html", body: "<body>" }));
    await page.goto(origin);
    await page.unrouteAll({ behavior: "wait" });
    return page;
  }

  /** Returns the ways in which a page on `origin` can use a target at `host`. */
  async function tryFrom(origin: string, host: string, target: Target): Promise<string[]> {
    const page = await openPage(origin);
    const before = await target.countWrites();
    const { read, socketPath } = target;
    const ways = await page.evaluate<string[]>(`(async ({ host, read, write, headers, socketPath }) => {
      const send = (path, options) => fetch("http://" + host + path, options).then((it) => it.text(), () => "");
      const direct = await send(read.path, { cache: "no-store" });
      await send(read.path, { mode: "no-cors" });
      const cached = await send(read.path, { cache: "force-cache" });
      for (const mode of ["cors", "no-cors"]) await send(write.path, { method: "POST", mode, headers, body: write.body });
      const isOpen = socketPath && (await new Promise((resolve) =>
        Object.assign(new WebSocket("ws://" + host + socketPath), { onopen: () => resolve(true), onerror: () => resolve(false) })));
      return [(direct + cached).includes(read.text) && "read", isOpen && "socket"].filter(Boolean);
    })(${JSON.stringify({ host, read, write: target.write(), headers: JSON_HEADERS, socketPath })})`);
    if ((await target.countWrites()) !== before) ways.push("write");
    await page.close();
    return ways;
  }

  describe.each(["the gateway", "a frontend replica", "Convex", "the metrics page"])("calling %s", (name) => {
    const everything = (): string[] => ["read", ...(targets[name].socketPath ? ["socket"] : []), "write"];

    test.each<[string, (port: number) => [origin: string, host: string]]>([
      ["on a foreign origin, by the node's address", (port) => ["http://foreign.test", `127.0.0.1:${port}`]],
      ["on a foreign origin, by a Consul name", (port) => ["http://foreign.test", `server-1.node.consul:${port}`]],
      ["under a rebound name", (port) => [`http://rebound.test:${port}`, `rebound.test:${port}`]],
    ])(
      "%s gets nothing, and everything without the guard",
      async (_, locate) => {
        const target = targets[name];
        expect(await tryFrom(...locate(target.bare), target)).toEqual(everything());
        expect(await tryFrom(...locate(target.guarded), target)).toEqual([]);
      },
      60_000,
    );

    test("on an accepted origin gets everything", async () => {
      const { origin, host } = targets[name].own;
      expect(await tryFrom(origin, host, targets[name])).toEqual(everything());
    }, 60_000);

    test("on a foreign origin can frame it only without the guard", async () => {
      const { bare, guarded, read } = targets[name];
      const isFramed = async (port: number): Promise<boolean> => {
        const page = await openPage("http://foreign.test");
        await page.setContent(`<iframe src="http://127.0.0.1:${port}${read.path}"></iframe>`);
        const content = await page.frames()[1].content();
        await page.close();
        return content.includes(read.text);
      };
      expect([await isFramed(bare), await isFramed(guarded)]).toEqual([true, false]);
    }, 60_000);

    test("under a rebound name is told the field that allows the name", async () => {
      const page = await browser.newPage();
      const response = await page.goto(`http://rebound.test:${targets[name].guarded}/`);
      const field = name === "Convex" ? "dataPlane.convexAllowedOrigins" : "gateway.allowedOrigins";
      expect([response!.status(), await response!.text()]).toEqual([403, expect.stringContaining(field)]);
      await page.close();
    }, 60_000);
  });
});
