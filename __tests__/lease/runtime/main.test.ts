/** The assembled lease program in this process, with doubles of the kernel and Consul. The program tests start it. */
import { EventEmitter } from "node:events";
import fs from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LeaseSettings } from "../../../runtime/worker-lease/settings-types";
import { double } from "../../guardian/support/doubles";
import { reload, replace } from "../../support/replace-export";
import { clock, FIRST_CHILD, kernel, useKernelDouble } from "../containment/support/kernel-double";
import { ConsulDouble } from "./support/consul-double";
import { settingsWith } from "./support/program";

useKernelDouble();

let folder: string;
let consul: ConsulDouble;
const servers: http.Server[] = [];
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), "gvfx-lease-main-"));
  consul = new ConsulDouble();
});
afterEach(async () => {
  for (const server of servers.splice(0)) server.close();
  await consul.close();
  fs.rmSync(folder, { recursive: true });
});

/** Waits for real I/O, without advancing the clock. */
async function until(isTrue: () => unknown): Promise<void> {
  for (const end = Date.now() + 15_000; !isTrue() && Date.now() < end;) await new Promise(setImmediate);
  expect(isTrue()).toBeTruthy();
}

async function run(
  changes: Partial<LeaseSettings> = {},
  { program = "/local/lease.mjs", env = {}, stdout = "file" as "file" | "full" | "blocked socket" } = {},
) {
  const [file, tokenFile] = [join(folder, "settings.json"), join(folder, "token")];
  const own = { agents: [(await consul.listen()).url], tokenFile, address: "127.0.0.1" };
  fs.writeFileSync(tokenFile, "token-of-the-test");
  fs.writeFileSync(file, JSON.stringify(settingsWith({ ...own, containment: "container", ...changes })));
  const lines: Record<string, unknown>[] = [];
  const exits: number[] = [];
  const events = new EventEmitter();
  const [{ fstatSync, writeSync }, { createServer }] = [fs, http];
  const kind = { isFIFO: () => false, isSocket: () => stdout === "blocked socket" };
  replace(fs, "fstatSync", (fd: number) => (fd === 1 ? kind : fstatSync(fd)));
  replace(fs, "write", () => undefined);
  replace(fs, "writeSync", (fd: number, bytes: Buffer, ...rest: []) => {
    if (fd !== 1) return writeSync(fd, bytes, ...rest);
    if (stdout === "full") throw Object.assign(new Error("full"), { code: "EAGAIN" });
    lines.push(JSON.parse(String(bytes)));
    return bytes.length;
  });
  replace(http, "createServer", (serve: http.RequestListener) => servers[servers.push(createServer(serve)) - 1]);
  replace(process, "argv", ["bun", program, file, "--", "bun", "worker.ts"]);
  replace(process, "env", { PATH: "/usr/bin", CONSUL_TOKEN: "secret", ...env });
  replace(process, "exit", (code: number) => exits.push(code));
  replace(process, "on", events.on.bind(events));
  replace(process, "removeAllListeners", events.removeAllListeners.bind(events));
  const main = require.resolve("../../../runtime/worker-lease/main");
  await reload<typeof import("../../../runtime/worker-lease/main")>(main).runLeaseProgram(program);
  return { lines, exits, events };
}

test.each([
  ["SIGTERM", { NOMAD_ALLOC_ID: "a1" }, "nomad on server-1 (allocation a1)"],
  ["SIGINT", {}, `nomad on server-1 (PID ${process.pid} of `],
])("runs the worker under the lease, forwards signals, and stops on %s", async (signal, env, holder) => {
  const bun = signal === "SIGTERM" ? "1.3.0" : undefined;
  replace(process.versions, "bun", bun);
  const { lines, exits, events } = await run({}, { env });
  await until(() => kernel.children.length);
  expect(consul.leaseText()).toContain(holder);
  expect(lines[0]).toMatchObject({ event: "started", runtime: bun ? "bun 1.3.0" : `node ${process.versions.node}` });
  expect(kernel.children[0].options.env).toEqual({ PATH: "/usr/bin", ...env });
  expect(kernel.children[0].options.stdio).toHaveLength(3);
  events.emit("warning", new Error("about token-of-the-test"));
  expect(lines.at(-1)).toMatchObject({ event: "runtime", message: "about [token]" });
  const signals = ["SIGHUP", "SIGUSR1", "SIGUSR2", signal];
  for (const name of signals) events.emit(name);
  expect(kernel.signals).toEqual(signals.map((name) => `${name} ${FIRST_CHILD}`));
  kernel.end(FIRST_CHILD, 3);
  await until(() => exits.length);
  expect([exits, consul.sessions.size, kernel.processes.has(process.pid)]).toEqual([[3], 0, true]);
});

test.each(["uncaughtException", "unhandledRejection"])(
  "an %s in the lease program kills the worker and makes the program exit with 70",
  async (event) => {
    const { exits, events } = await run({ fence: "kernel-timer" });
    await until(() => kernel.children.length);
    const [{ options, received }] = kernel.children;
    expect(options.env.BUN_OPTIONS).toBe("--preload=/local/lease.mjs");
    expect(received).toEqual([`${clock.now + 9_020}\n`]);
    events.emit(event, new Error("a bug"));
    await until(() => exits.length);
    expect([exits, kernel.processes.has(FIRST_CHILD)]).toEqual([[70], false]);
  },
);

test("the lease program exits with 75 without starting the worker when the node's public IP address is not on the allowlist", async () => {
  const lookup = await double(() => ({ status: 200, body: "203.0.113.9" }));
  try {
    const { exits, lines } = await run({ egress: { addresses: ["198.51.100.7"], askedAt: [lookup.url] } });
    await until(() => lines.some(({ event }) => event === "phase"));
    clock.tick(1_000);
    await until(() => exits.length);
    expect([exits, kernel.children]).toEqual([[75], []]);
  } finally {
    await lookup.close();
  }
});

test.each<[string, number, () => ReturnType<typeof run>]>([
  ["settings", 64, () => run({ port: -1 })],
  ["cannot-contain", 69, () => (kernel.add(FIRST_CHILD), run())],
  ["cannot-fence", 69, () => run({ fence: "kernel-timer" }, { program: "/a b/lease.mjs" })],
  ["cannot-listen", 69, async () => run({ port: Number(new URL((await consul.listen()).url).port) })],
  ["internal-error", 70, () => (replace(fs, "readdirSync", undefined), run())],
])(
  "after the startup error %s, the lease program exits with %d and does not request the lease",
  async (event, code, start) => {
    const { lines, exits } = await start();
    expect([exits, lines, clock.countTimers()]).toMatchObject([[code], [{ level: "error", event }], 0]);
    expect(typeof lines[0].stack).toBe(code === 70 ? "string" : "undefined");
  },
);

test.each([
  ["full", []],
  ["blocked socket", [`SIGKILL ${process.pid}`]],
] as const)(
  "when stdout cannot be written (%s), the exiting lease program waits half a second to flush its log and then exits anyway",
  async (stdout, signals) => {
    const { exits } = await run({ port: -1 }, { stdout });
    clock.tick(490);
    expect(exits).toEqual([]);
    clock.tick(10);
    expect([exits, kernel.signals]).toEqual([[64], signals]);
  },
);
