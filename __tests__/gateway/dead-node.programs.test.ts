/**
 * Long calls of the real HAProxy, Bun and Node to a node that dies, freezes or pauses. The replica is a test double.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { buildSync } from "esbuild";
import { haproxyConfig, SERVED_BY_HEADER } from "../../constructs/gateway/haproxy";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { NODE_KEEPALIVE_PRELOAD } from "../../constructs/jobs/tcp-settings";
import { BACKFILL_PATH } from "../../contracts/http";
import { DEAD_NODE_DETECTION_TIMEOUT_MS } from "../../contracts/keepalive";
import { APP_STATUS_DIR_ENV_VARIABLE } from "../../runtime/shared/work-report";
import { environment } from "../jobs/support/example-environment";
import { createWait } from "../support/wait";
import { CAN_LINK_NODES, LinkedNodes, LOCAL, REMOTE, type Program } from "./support/linked-nodes";

const canRun = CAN_LINK_NODES && ["haproxy", "bun"].every((name) => spawnSync(name, ["-v"]).status === 0);
const until = createWait({ ms: 60_000, everyMs: 100 });

/** Double of a replica. It holds every POST, without reading its body, and every WebSocket until SIGUSR2. */
const REPLICA = `const held = [];
require("node:http").createServer().listen(443).on("upgrade", ({ headers }, socket) => {
  const accept = require("node:crypto").hash("sha1", headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11", "base64");
  socket.on("error", () => {}).write(["HTTP/1.1 101 OK", "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Accept: " + accept, "", ""].join("\\r\\n"));
  held.push(() => socket.write("\\x81\\x03200", "latin1"));
  console.log("held");
});
require("node:http").createServer({ requestTimeout: 0 }, (request, response) => {
  if (request.method !== "POST") return response.end();
  held.push(() => request.on("end", () => response.end()).resume());
  console.log("held");
}).listen(8000, () => console.log("listening"));
process.on("SIGUSR2", () => held.forEach((answer) => answer()));`;

const FETCH = `const [url, side, bytes] = process.argv.slice(2);
fetch(url, { method: "POST", headers: { "${SERVED_BY_HEADER}": side }, body: "x".repeat(bytes) })
  .then(({ status }) => status, (error) => error.cause?.code ?? error.code)
  .then((result) => { console.log(String(result)); process.exit(); });`;

/** Double of the app's Postgres client, which sets keepalive in this way. It speaks HTTP, to share the replica. */
const SOCKET = `const socket = require("node:net").connect(8000, "${REMOTE}", () => {
  socket.setKeepAlive(true, 60000).write("POST / HTTP/1.0\\r\\n\\r\\n");
});
socket.on("data", (text) => console.log(String(text).split(" ")[1])).on("error", ({ code }) => console.log(code));`;

/** Double of the worker's market data stream, which only listens. It uses the exchange's port, without TLS. */
const STREAM = `import { startTcpKeepaliveTuning } from "./runtime/app-preload/keepalive";
startTcpKeepaliveTuning(process.argv[2] === "worker");
const end = (result) => { console.log(result); process.exit(); };
Object.assign(new WebSocket("ws://${REMOTE}:443"), { onmessage: ({ data }) => end(data), onclose: () => end("closed") });`;

const CLI = `import { request } from "./scripts/systems/http";
import { Duration } from "./contracts/units";
request(process.argv[2], { method: "POST", body: "x", responseTimeout: Duration.minutes(20) })
  .then(({ status }) => console.log(String(status)), (error) => console.log(error.message));`;

const [GATEWAY, PLANTED_GATEWAY] = [`http://${LOCAL}:8787`, `http://${LOCAL}:18787`];
const DIRECT = `http://${REMOTE}:8000`;
/** More than the socket buffers hold, so that the replica's receive window is full. */
const LARGE_BODY_BYTES = 32 * 2 ** 20;

let folder: string;
const path = (name: string): string => join(folder, name);
const networks: LinkedNodes[] = [];

interface Caller {
  readonly command: readonly string[];
  readonly env?: Record<string, string>;
}

function fetchWith(runtime: readonly string[], base: string, side = "nomad", bytes = 1): Caller {
  return { command: [...runtime, path("fetch.cjs"), base + BACKFILL_PATH, side, String(bytes)] };
}

function listCallers(): Record<string, Caller> {
  const preloaded = {
    BUN_OPTIONS: `--preload=${path("app-preload.mjs")}`,
    [APP_STATUS_DIR_ENV_VARIABLE]: path("work"),
  };
  return {
    "gateway to replica": fetchWith(["bun"], GATEWAY),
    "gateway to legacy": fetchWith(["bun"], GATEWAY, "legacy"),
    API: { ...fetchWith(["bun"], DIRECT), env: preloaded },
    "API's socket": { command: ["bun", path("socket.cjs")], env: preloaded },
    "worker's stream": { command: ["bun", path("stream.cjs"), "worker"] },
    frontend: { ...fetchWith([process.execPath], DIRECT), env: { NODE_OPTIONS: `--require=${path("keepalive.cjs")}` } },
    CLI: { command: [process.execPath, path("cli.cjs"), DIRECT] },
  };
}

function writePrograms(): void {
  const config = haproxyConfig(environment)
    .replaceAll(/server legacy \S+/g, `server legacy ${REMOTE}:8000`)
    .replaceAll(/server-template \S+ \S+ \S+/g, `server replica ${REMOTE}:8000`)
    .replace("${GVFX_DNS}", "127.0.0.1")
    .replace("maxconn 4096", "maxconn 64")
    .replaceAll("/local/", `${folder}/`);
  const files = {
    "haproxy.cfg": config,
    "planted.cfg": config.replace("option srvtcpka", "").replaceAll("bind :", "bind :1").replace(":9999", ":9998"),
    "switches.map": "traffic nomad\nsections open\ntrading open\n",
    "replica.cjs": REPLICA,
    "fetch.cjs": FETCH,
    "socket.cjs": SOCKET,
    "keepalive.cjs": NODE_KEEPALIVE_PRELOAD,
    "app-preload.mjs": readRuntimeProgram("app-preload.mjs"),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path(name), text);
  for (const [name, contents] of Object.entries({ "cli.cjs": CLI, "stream.cjs": STREAM })) {
    const stdin = { contents, resolveDir: join(__dirname, "../..") };
    buildSync({ stdin, bundle: true, platform: "node", outfile: path(name) });
  }
}

/** Starts a replica, the gateways and the callers, and returns once the replica holds every call. */
async function startCalls(callers: Record<string, Caller>) {
  const nodes = new LinkedNodes();
  networks.push(nodes);
  await nodes.create();
  const replica = nodes.start("remote", [process.execPath, path("replica.cjs")]);
  await until(() => replica.output.includes("listening"), "the replica listens");
  const [gateway] = ["haproxy.cfg", "planted.cfg"].map((file) => nodes.start("local", ["haproxy", "-f", path(file)]));
  await until(() => nodes.run("local", "ss -Htln").match(/:1?8787 /g)?.length === 2, "the gateways listen");
  const calls = Object.entries(callers).map(([name, { command, env }]): [string, Program] => [
    name,
    nodes.start("local", command, env),
  ]);
  await until(() => replica.output.match(/held/g)?.length === calls.length, "the replica holds every call");
  const readResults = (): Record<string, string> =>
    Object.fromEntries(calls.map(([name, { output, endedAt }]) => [name, endedAt ? output.trim() : "waiting"]));
  const finish = async (): Promise<Record<string, string>> => {
    replica.child.kill("SIGUSR2");
    await until(() => calls.every(([, { endedAt }]) => endedAt), "every call ends");
    return readResults();
  };
  return { nodes, replica, gateway, calls, readResults, finish };
}

const allSucceed = (callers: object) => Object.fromEntries(Object.keys(callers).map((name) => [name, "200"]));

(canRun ? describe : describe.skip)(
  `a long call${canRun ? "" : " (skipped: needs haproxy, bun and namespaces)"}`,
  () => {
    beforeAll(() => {
      folder = mkdtempSync(join(tmpdir(), "gvfx-dead-node-"));
      writePrograms();
    });
    afterEach(() => networks.splice(0).forEach((nodes) => nodes.destroy()));
    afterAll(() => rmSync(folder, { recursive: true }));

    test("a call to a dead node fails within 30 s; without the platform's keepalive, it keeps waiting", async () => {
      const { nodes, calls, readResults } = await startCalls({
        ...listCallers(),
        "planted gateway": fetchWith(["bun"], PLANTED_GATEWAY),
        "planted Bun": fetchWith(["bun"], DIRECT),
        "planted Node": fetchWith([process.execPath], DIRECT),
        "planted stream": { command: ["bun", path("stream.cjs")] },
      });
      nodes.silence();
      const diedAt = performance.now();
      await pause(DEAD_NODE_DETECTION_TIMEOUT_MS);
      const seconds = calls.flatMap(([name, { endedAt }]) =>
        endedAt ? `${name}: ${((endedAt - diedAt) / 1_000).toFixed(1)} s` : [],
      );
      console.info(seconds.join(", "));
      expect(readResults()).toEqual({
        "gateway to replica": "502",
        "gateway to legacy": "502",
        API: expect.stringMatching(/^E[A-Z]+$/),
        "API's socket": expect.stringMatching(/^E[A-Z]+$/),
        "worker's stream": "closed",
        frontend: "ETIMEDOUT",
        CLI: expect.stringContaining("ETIMEDOUT"),
        "planted gateway": "waiting",
        "planted Bun": "waiting",
        "planted Node": "waiting",
        "planted stream": "waiting",
      });
      // An earlier end would also cut calls during a pause of the tailnet.
      expect(Math.min(...calls.map(([, { endedAt = Infinity }]) => endedAt - diedAt))).toBeGreaterThan(17_000);
    }, 120_000);

    test("a request to a frozen replica survives a failed health check, a full TCP receive window and the gateway's drain", async () => {
      const callers = { ...listCallers(), upload: fetchWith(["bun"], GATEWAY, "nomad", LARGE_BODY_BYTES) };
      const { nodes, replica, gateway, finish } = await startCalls(callers);
      replica.child.kill("SIGSTOP");
      await until(() => gateway.output.includes("api_nomad/replica is DOWN"), "the health check fails");
      gateway.child.kill("SIGUSR1");
      await pause(DEAD_NODE_DETECTION_TIMEOUT_MS + 5_000);
      expect(nodes.run("local", `ss -Hton dst ${REMOTE}`)).toContain("persist");
      replica.child.kill("SIGCONT");
      expect(await finish()).toEqual(allSucceed(callers));
    }, 120_000);

    test("a call survives network pauses of 8 s, including one that drops Node's first keepalive probes", async () => {
      const { nodes, finish } = await startCalls(listCallers());
      for (let pauses = 0; pauses < 2; pauses++) {
        nodes.silence();
        await pause(8_000);
        nodes.restore();
        await pause(4_000);
      }
      expect(await finish()).toEqual(allSucceed(listCallers()));
    }, 120_000);
  },
);
