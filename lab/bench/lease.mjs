#!/usr/bin/env node
/**
 * Measures the idle cost of the worker's lease program against a real Consul: CPU as a share of one core, and resident
 * memory, under each runtime on PATH. With Bun, also measures what the fence adds to the worker's own process.
 *
 *   node lab/bench/lease.mjs [SECONDS per case, default 30]
 *
 * Needs Linux with /proc, consul on PATH, and an otherwise idle machine: under load, the same work takes up to twice
 * as long. Exit codes: 0 within the target, 1 above the target, 2 could not measure.
 */
import { spawn, spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { bundleFile } from "../../constructs/jobs/runtime-bundle.cjs";

/** Target for the lease program's steady-state CPU and memory use. */
const GOAL = { cpuPercent: 1, rssMiB: 64 };
/**
 * Warm-up time before measuring, in which the JavaScript runtime compiles the code and its heap settles. Resource use
 * is a third lower after 30 s than at startup.
 */
const WARM_UP_MS = 20_000;
const READY_TIMEOUT_MS = 30_000;
const BUNDLE = bundleFile(fileURLToPath(new URL("../..", import.meta.url)), "worker-lease");
const TOKEN = "5b1a4a3f-6c0f-4d6c-9b37-1f3f5e0d7a11";
const KEYS = { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" };
/** The worker lease's timings, as configured in production. */
const TIMING = {
  ttlMs: 10_000,
  lockDelayMs: 12_000,
  renewEveryMs: 1_000,
  requestTimeoutMs: 3_000,
  terminateAfterMs: 8_000,
  killAfterMs: 9_000,
  stopGraceMs: 20_000,
};

const isOnPath = (command) => spawnSync(command, ["--version"], { stdio: "ignore" }).error?.code !== "ENOENT";

async function findFreePorts(count) {
  const servers = await Promise.all(
    Array.from(
      { length: count },
      () =>
        new Promise((resolve) => {
          const server = createServer().listen(0, "127.0.0.1", () => resolve(server));
        }),
    ),
  );
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

/**
 * Polls until `holds` returns true, and throws after `READY_TIMEOUT_MS`.
 * @param {() => Promise<boolean>} holds
 * @param {string} what the awaited condition, for the error message
 */
async function waitUntil(holds, what) {
  for (const end = performance.now() + READY_TIMEOUT_MS; !(await holds().catch(() => false)); await sleep(200))
    if (performance.now() > end) throw new Error(`timed out after ${READY_TIMEOUT_MS / 1000} s waiting for ${what}`);
}

/**
 * Starts one in-memory Consul server, with an HTTP port (like a local agent) and an HTTPS port (like a remote server).
 */
async function startConsul(folder) {
  for (const args of [
    ["tls", "ca", "create"],
    ["tls", "cert", "create", "-server", "-additional-ipaddress", "127.0.0.1"],
  ]) {
    const made = spawnSync("consul", args, { cwd: folder, encoding: "utf8" });
    if (made.status !== 0) throw new Error(`consul ${args.join(" ")}: ${made.stderr}`);
  }
  const [http, https, server, serf, wan] = await findFreePorts(5);
  const file = (name) => join(folder, name);
  writeFileSync(
    file("consul.json"),
    JSON.stringify({
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, agent: TOKEN } },
      ports: { http, https, server, serf_lan: serf, serf_wan: wan, dns: -1, grpc: -1, grpc_tls: -1 },
      tls: {
        defaults: {
          ca_file: file("consul-agent-ca.pem"),
          cert_file: file("dc1-server-consul-0.pem"),
          key_file: file("dc1-server-consul-0-key.pem"),
        },
      },
      node_name: "server-1",
      bind_addr: "127.0.0.1",
    }),
  );
  const process = spawn("consul", ["agent", "-dev", "-config-file", file("consul.json")], { stdio: "ignore" });
  const put = (path, body) =>
    fetch(`http://127.0.0.1:${http}${path}`, { method: "PUT", headers: { "x-consul-token": TOKEN }, body });
  await waitUntil(async () => (await put(`/v1/kv/${KEYS.owner}`, "nomad")).ok, "a Consul that takes writes");
  return {
    process,
    plain: `http://127.0.0.1:${http}`,
    tls: `https://127.0.0.1:${https}`,
    ca: file("consul-agent-ca.pem"),
    owner: (value) => put(`/v1/kv/${KEYS.owner}`, value),
  };
}

/** Returns the CPU time of a process, summed over its threads, in milliseconds. */
function cpuMs(pid) {
  return readdirSync(`/proc/${pid}/task`).reduce(
    (sum, thread) => sum + Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8").split(" ")[0]) / 1e6,
    0,
  );
}
const readProcStatusMiB = (pid, field) =>
  Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;

/** A worker that does nothing. */
const IDLE_WORKER_COMMAND = ["sleep", "1000000"];
const IDLE_BUN_WORKER_COMMAND = ["bun", "-e", "setInterval(() => {}, 1_000_000)"];

/**
 * Measures the CPU and peak memory use of the lease program, or of its worker if `ofWorker` is set.
 * @returns {Promise<{ cpuPercent: number, rssMiB: number, anonMiB: number }>}
 */
async function measureResourceUse(
  command,
  { folder, consul, settings, phase, ms, worker = IDLE_WORKER_COMMAND, ofWorker = false },
) {
  const file = join(folder, "settings.json");
  writeFileSync(
    file,
    JSON.stringify({
      owner: "nomad",
      keys: KEYS,
      node: "server-1",
      agents: [],
      servers: [],
      tokenFile: join(folder, "token"),
      address: "127.0.0.1",
      port: 0,
      containment: "host",
      fence: "none",
      timing: TIMING,
      ...settings,
    }),
  );
  await consul.owner(phase === "active" ? "nomad" : "nobody");
  const lease = spawn(command[0], [...command.slice(1), BUNDLE, file, "--", ...worker], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const ended = new Promise((resolve) => lease.once("exit", resolve));
  let output = "";
  let pid = lease.pid;
  lease.stdout.on("data", (chunk) => (output += chunk));
  try {
    await waitUntil(async () => {
      const port = /"port":(\d+)/.exec(output)?.[1];
      const state = await (await fetch(`http://127.0.0.1:${port}/state`)).json();
      if (ofWorker) pid = state.childPid;
      return state.phase === phase && state.reason !== "starting";
    }, `a lease in phase ${phase}`);
    await sleep(WARM_UP_MS);
    const [start, before] = [performance.now(), cpuMs(pid)];
    let rssMiB = 0;
    let anonMiB = 0;
    while (performance.now() - start < ms) {
      await sleep(1_000);
      rssMiB = Math.max(rssMiB, readProcStatusMiB(pid, "VmRSS"));
      anonMiB = Math.max(anonMiB, readProcStatusMiB(pid, "RssAnon"));
    }
    return { cpuPercent: ((cpuMs(pid) - before) / (performance.now() - start)) * 100, rssMiB, anonMiB };
  } catch (error) {
    throw new Error(`${error.message}; it said\n${output}`);
  } finally {
    lease.kill("SIGTERM");
    await ended;
  }
}

async function main() {
  const seconds = Number(process.argv[2] ?? 30);
  if (!(seconds >= 1)) throw new Error(`the duration per case must be at least 1 second, not ${process.argv[2]}`);
  if (!isOnPath("consul")) throw new Error("this benchmark starts a Consul server; add consul to PATH");
  const runtimes = [
    ["node", ["node"]],
    ["bun", ["bun"]],
    ["bun --smol", ["bun", "--smol"]],
  ].filter(([, [program]]) => isOnPath(program));
  const folder = mkdtempSync(join(tmpdir(), "gvfx-lease-cost-"));
  chmodSync(folder, 0o700);
  writeFileSync(join(folder, "token"), TOKEN);
  let consul;
  try {
    consul = await startConsul(folder);
    const ways = [
      ["local agent", { agents: [consul.plain] }],
      ["server with TLS", { servers: [consul.tls], caFile: consul.ca }],
    ];
    let beyond = false;
    console.log(
      `| runtime | Consul | phase | CPU, % of a core | RSS, MiB | of it not shared |\n|---|---|---|---|---|---|`,
    );
    for (const [runtime, command] of runtimes) {
      for (const [way, settings] of ways) {
        for (const phase of ["standby", "active"]) {
          const { cpuPercent, rssMiB, anonMiB } = await measureResourceUse(command, {
            folder,
            consul,
            settings,
            phase,
            ms: seconds * 1_000,
          });
          beyond ||= cpuPercent >= GOAL.cpuPercent || rssMiB >= GOAL.rssMiB;
          console.log(
            `| ${runtime} | ${way} | ${phase} | ${cpuPercent.toFixed(2)} | ${rssMiB.toFixed(1)} | ${anonMiB.toFixed(1)} |`,
          );
        }
      }
    }
    if (isOnPath("bun")) {
      const of = (fence) =>
        measureResourceUse(["bun"], {
          folder,
          consul,
          settings: { servers: [consul.tls], caFile: consul.ca, fence },
          phase: "active",
          ms: seconds * 1_000,
          worker: IDLE_BUN_WORKER_COMMAND,
          ofWorker: true,
        });
      const [without, fenced] = [await of("none"), await of("kernel-timer")];
      const [cpu, rss, anon] = ["cpuPercent", "rssMiB", "anonMiB"].map((key) => fenced[key] - without[key]);
      console.log(
        `| bun | the fence, in the worker | active | ${cpu.toFixed(2)} | ${rss.toFixed(1)} | ${anon.toFixed(1)} |`,
      );
    }
    console.log(
      `\n${beyond ? "BEYOND" : "within"} the goal of ${GOAL.cpuPercent} % of a core and ${GOAL.rssMiB} MiB; ${seconds} s a case`,
    );
    return beyond ? 1 : 0;
  } finally {
    consul?.process.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  }
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`lease-cost: ${error.message}`);
  process.exitCode = 2;
}
