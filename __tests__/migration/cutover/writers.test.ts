/** Tests finding workers in a machine's process list. The real script runs here, on processes that the tests start. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseWorkerList, buildListWorkersScript } from "../../../migration/cutover/adapters/worker-list";
import { MACOS_PATH } from "../support/macos-tools";

describe("on this machine", () => {
  let folder: string;
  let exchange: Server;
  const running: ChildProcess[] = [];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-writers-"));
    mkdirSync(join(folder, "jobs"));
    // A fake worker that opens the given number of connections to the given port, reports that, and keeps running.
    writeFileSync(
      join(folder, "jobs/worker.ts"),
      `const net = require("node:net"); let left = Number(process.argv[3]); for (let n = left; n > 0; ` +
        `n--) net.connect(Number(process.argv[2]), "127.0.0.1", () => { if (--left === 0) console.log("there"); ` +
        `}); if (left === 0) console.log("there"); setInterval(() => {}, 1000);`,
    );
    exchange = createServer((socket) => socket.on("error", () => socket.destroy())).listen(0, "127.0.0.1");
    await new Promise((resolve) => exchange.once("listening", resolve));
  });
  // Each child leads a process group, so the processes that its shell started are killed with it.
  afterEach(() => running.splice(0).forEach((child) => process.kill(-child.pid!, "SIGKILL")));
  afterAll(async () => {
    await new Promise((resolve) => exchange.close(resolve));
    rmSync(folder, { recursive: true });
  });

  async function worker(
    sockets: number,
    { allocation, before = [] }: { readonly allocation?: string; readonly before?: readonly string[] } = {},
  ): Promise<number> {
    const [command, ...args] = [
      ...before,
      process.execPath,
      join(folder, "jobs/worker.ts"),
      String((exchange.address() as AddressInfo).port),
      String(sockets),
    ];
    const child = spawn(command, args, {
      stdio: ["ignore", "pipe", "inherit"],
      detached: true,
      env: { PATH: process.env.PATH, ...(allocation ? { NOMAD_ALLOC_ID: allocation } : {}) },
    });
    running.push(child);
    await new Promise((resolve) => child.stdout!.once("data", resolve));
    return child.pid!;
  }
  /** Returns only the workers that these tests started. Others may be running on this machine. */
  function seen(hosts: readonly string[] = ["127.0.0.1"]) {
    const { stdout, status } = spawnSync("sh", ["-s"], {
      input: buildListWorkersScript(hosts),
      encoding: "utf8",
      env: { ...process.env, PATH: MACOS_PATH },
    });
    expect(status).toBe(0);
    const pids = new Set(running.map(({ pid }) => pid));
    const parents = new Map([...stdout.matchAll(/^process (\d+) (\d+)$/gm)].map(([, pid, parent]) => [pid, parent]));
    const lines = stdout
      .split("\n")
      .filter(
        (line) =>
          !line.startsWith("worker") ||
          [line.split(" ")[1], parents.get(line.split(" ")[1])].some((pid) => pids.has(Number(pid))),
      );
    return parseWorkerList(lines, "here");
  }

  test("finds a legacy worker and a Nomad worker, and counts only their connections to the exchange", async () => {
    const pid = await worker(2);
    await worker(1, { allocation: "8a3f0000-0000-4000-8000-000000000000" });
    expect(seen()).toEqual(
      expect.arrayContaining([
        { side: "legacy", where: `here, process ${pid}`, exchangeSockets: 2 },
        { side: "nomad", where: "here, allocation 8a3f0000", exchangeSockets: 1 },
      ]),
    );
    expect(seen()).toHaveLength(2);
    expect(seen(["192.0.2.1"]).map(({ exchangeSockets }) => exchangeSockets)).toEqual([0, 0]);
  });

  test("the shell or lease program that started a worker does not count as a second worker", async () => {
    await worker(1, { before: ["sh", "-c", '"$@"; exit $?', "worker-lease"] });
    expect(seen().map(({ exchangeSockets }) => exchangeSockets)).toEqual([1]);
  });

  test("finds no worker when none runs, even if another program has the worker's source file on its command line", () => {
    const editor = spawn("tail", ["-f", join(folder, "jobs/worker.ts")], { stdio: "ignore", detached: true });
    running.push(editor);
    expect(seen()).toEqual([]);
  });
});

test("parsing an empty or partial process list throws, instead of reporting that no worker runs", () => {
  expect(() => parseWorkerList([], "server-1")).toThrow(/server-1 lists no processes/);
  expect(() => parseWorkerList(["process 10 1"], "server-1")).toThrow(/only some/);
});

test("a worker's unreadable environment is an error, and its unreadable connection count is reported as unknown", () => {
  expect(() => parseWorkerList(["process 1 0", "worker 10 ? 0"], "server-1")).toThrow(/process 10.*environment/);
  expect(parseWorkerList(["process 1 0", "worker 10 - ?"], "legacy")[0].exchangeSockets).toBeUndefined();
});

test("a worker's descendant processes at any depth count as the same worker, and their exchange connections are added up", () => {
  expect(
    parseWorkerList(
      ["process 1 0", "process 10 1", "process 11 10", "process 12 11", "worker 10 - 1", "worker 12 - 2"],
      "legacy",
    ),
  ).toEqual([{ side: "legacy", where: "legacy, process 10", exchangeSockets: 3 }]);
});
