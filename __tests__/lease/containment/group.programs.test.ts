/** Tests process-group containment, which is meant for macOS but also runs on Linux. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { TemporaryFolder } from "./support/programs";

const folder = new TemporaryFolder();
afterAll(() => folder.remove());

/** A worker script that prints three PIDs: its own, a child's, and that of a child in a separate session. */
const WORKER = `const { spawn } = require("node:child_process");
const start = (detached) => spawn("sleep", ["60"], { detached, stdio: "ignore" }).pid;
process.on("SIGTERM", () => process.exit(7));
console.log(process.pid, start(false), start(true));`;
/** A stand-in for the lease program. It starts the worker, and stops or kills it on a command from stdin. */
const HOLDER = `import { createContainment } from ${JSON.stringify(folder.bundle())};
const group = createContainment("process-group", { log() {} });
if (group.problem()) throw new Error(group.problem());
const { exited } = group.start([process.execPath, "-e", ${JSON.stringify(WORKER)}], process.env);
process.stdin.once("data", async (line) => {
  if (String(line) === "stop") { group.signal("SIGTERM"); await exited; }
  await group.killAll();
  process.exit((await exited).code);
});`;

const isAlive = (pid: number): boolean =>
  /^[^Z]/.test(String(spawnSync("ps", ["-o", "stat=", "-p", `${pid}`]).stdout).trim());

let holder: ChildProcess;
let pids: number[];
beforeEach(async () => {
  holder = spawn(process.execPath, ["--input-type=module", "-e", HOLDER], {
    stdio: ["pipe", "pipe", "inherit"],
    env: { PATH: process.env.PATH },
  });
  const [line] = (await once(createInterface({ input: holder.stdout! }), "line")) as [string];
  pids = line.split(" ").map(Number);
  expect(pids.map(isAlive)).toEqual([true, true, true]);
});
afterEach(() => {
  holder.kill("SIGKILL");
  for (const pid of pids.filter(isAlive)) process.kill(pid, "SIGKILL");
});

test.each([
  ["stop", 7],
  ["kill", 137],
])(
  "after a %s of the worker, none of its processes is alive, including a child that left its process group",
  async (order, code) => {
    holder.stdin!.write(order);
    expect(await once(holder, "exit")).toEqual([code, null]);
    expect(pids.filter(isAlive)).toEqual([]);
  },
);

test("the watchdog process that kills the group does not show the worker's command line in ps, so it is not mistaken for a second worker", () => {
  const group = String(spawnSync("ps", ["-A", "-ww", "-o", "pgid=", "-o", "args="]).stdout)
    .split("\n")
    .filter((line) => Number.parseInt(line, 10) === pids[0]);
  expect(group).toHaveLength(3);
  expect(group.filter((line) => line.includes("child_process"))).toHaveLength(1);
});

test("the worker's process group is killed when the lease program dies from SIGKILL", async () => {
  holder.kill("SIGKILL");
  const group = pids.slice(0, 2);
  for (let left = 100; left > 0 && group.some(isAlive); left--) await sleep(50);
  expect(group.filter(isAlive)).toEqual([]);
});
