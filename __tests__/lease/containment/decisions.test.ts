/** Tests how each containment starts, signals and kills a worker, on a double of the kernel. */
import { createContainment } from "../../../runtime/worker-lease/containment";
import type { WorkerProcessContainment } from "../../../runtime/worker-lease/containment-types";
import { reload, replace } from "../../support/replace-export";
import { recordingLog, type LogLine } from "../runtime/support/program";
import { clock, FIRST_CHILD, kernel, OWN_NAMESPACE, useKernelDouble } from "./support/kernel-double";

useKernelDouble();

const [INIT, WORKER, ORPHAN, FOREIGN] = [100, 101, 102, 103].map((offset) => FIRST_CHILD + offset);
const ENV = { PATH: "/usr/bin" };
let containment: WorkerProcessContainment;
let lines: LogLine[];

function use(kind: Parameters<typeof createContainment>[0]): void {
  beforeEach(() => {
    const recording = recordingLog();
    [containment, lines] = [createContainment(kind, recording), recording.lines];
  });
}
const start = (options?: { channel: boolean }) => containment.start(["bun", "worker.ts"], ENV, options);

/** Starts the kill, and returns a function that advances the clock and tells whether the kill has finished. */
function killAll(): (ms: number) => Promise<boolean> {
  let isDone = false;
  void containment.killAll().then(() => (isDone = true));
  return (ms) => clock.tickAsync(ms).then(() => isDone);
}

/** Asserts that a kill lasts until the stuck process ends, and warns once, after half a second. */
async function expectWaitFor(pid: number, description: string): Promise<void> {
  kernel.processes.get(pid)!.survives = "stuck";
  const isDoneAfter = killAll();
  expect([await isDoneAfter(500), lines]).toEqual([false, []]);
  expect(await isDoneAfter(200)).toBe(false);
  expect(lines).toMatchObject([{ event: "kill-slow", message: `killed but still alive after 500 ms: ${description}` }]);
  kernel.end(pid, null, "SIGKILL");
  expect(await isDoneAfter(20)).toBe(true);
}

describe.each(["container", "host", "process-group"] as const)("the containment %s", (kind) => {
  use(kind);

  test("signals and kills nothing before the first start", async () => {
    containment.signal("SIGTERM");
    expect([await killAll()(0), kernel.signals]).toEqual([true, []]);
  });

  test("starts the command in a new session, and reports its exit code", async () => {
    const { pid, exited, channel } = start();
    const [{ command, options }] = kernel.children;
    expect([pid, channel, command.slice(-2)]).toEqual([FIRST_CHILD, undefined, ["/usr/bin/bun", "worker.ts"]]);
    const input = kind === "container" ? "ignore" : "pipe";
    expect(options).toMatchObject({ env: ENV, detached: true, stdio: [input, "inherit", "inherit"] });
    kernel.end(FIRST_CHILD, 3);
    expect(await exited).toEqual({ code: 3 });
  });

  test("opens a channel to descriptor 3 on request", () => {
    const { channel } = start({ channel: true });
    expect(channel).toBe(kernel.children[0].stdio[3]);
    expect(kernel.children[0].options.stdio[3]).toBe("pipe");
  });

  test("throws if no process can be created, and survives the later error event", () => {
    kernel.canSpawn = false;
    expect(start).toThrow("no process could be created");
    expect(() => kernel.children[0].emit("error", new Error("EAGAIN"))).not.toThrow();
  });

  if (kind !== "process-group")
    test.each<[string, () => unknown]>([
      ["only Linux has PID namespaces", () => replace(process, "platform", "darwin")],
      ["there is no /proc", () => (kernel.self = undefined)],
      ["/proc shows the processes of another PID namespace", () => (kernel.self = "0")],
    ])("starts nothing if %s", (problem, arrange) => {
      arrange();
      expect(containment.problem()).toContain(problem);
      expect(start).toThrow(problem);
      expect(kernel.children).toEqual([]);
    });

  if (kind !== "container")
    test("starts another worker only once the previous one is confirmed dead", async () => {
      start();
      expect(start).toThrow("the previous worker's processes are still alive");
      expect(() => kernel.children[0].stdin.emit("error", new Error("EPIPE"))).not.toThrow();
      expect([await killAll()(20), kernel.children[0].stdin.destroyed]).toEqual([true, true]);
      expect(start().pid).toBe(FIRST_CHILD + 1);
    });
});

describe("in a container", () => {
  use("container");

  test.each<[string, () => unknown]>([
    ["the host's PID namespace", () => kernel.add(process.pid, { namespace: "pid:[4026531836]" })],
    ["PID 1 is sh and our parent is PID 1", () => kernel.add(1, { name: "sh" })],
    ["PID 1 is hidden", () => kernel.processes.delete(1)],
    ["our parent is PID 7", () => replace(process, "ppid", 7)],
    [`already running in this container: ${FOREIGN} cron`, () => kernel.add(FOREIGN, { name: "cron" })],
  ])("nothing is started or killed after the problem: %s", async (problem, arrange) => {
    arrange();
    expect(start).toThrow(problem);
    expect([await killAll()(0), kernel.children, kernel.signals]).toEqual([true, [], []]);
  });

  test.each(["docker-init", "tini", "tini-static", "catatonit", "dumb-init"])("%s is a supported init", (name) => {
    kernel.add(1, { name });
    kernel.add(FOREIGN, { state: "Z" });
    expect(containment.problem()).toBeUndefined();
  });

  test("the lease program may be PID 1 itself", () => {
    kernel.processes.delete(process.pid);
    kernel.add(1, { name: "bun" });
    kernel.self = "1";
    replace(process, "pid", 1);
    replace(process, "ppid", 0);
    expect(containment.problem()).toBeUndefined();
  });

  test("a signal reaches only the worker, and a kill every process but the init and the lease program", async () => {
    start();
    kernel.add(ORPHAN);
    expect(containment.problem()).toBeUndefined();
    containment.signal("SIGTERM");
    expect(await killAll()(0)).toBe(true);
    expect(kernel.signals).toEqual([`SIGTERM ${FIRST_CHILD}`, "SIGKILL -1"]);
  });

  test("a kill waits for a process that is stuck in the kernel", async () => {
    start();
    await expectWaitFor(FIRST_CHILD, `${FIRST_CHILD} bun`);
  });

  test("a process that ends between the scan and its signal does not end the container", async () => {
    start();
    replace(process, "kill", (pid: number, name: string) => {
      if (pid === FIRST_CHILD) kernel.end(pid, 0);
      return pid === -1 || kernel.kill(pid, name);
    });
    expect([await killAll()(2), lines]).toEqual([true, []]);
  });

  test("a process of another user ends the container", async () => {
    start();
    kernel.add(ORPHAN, { name: "sudo", survives: "EPERM" });
    replace(process, "exit", (code: number) => {
      throw new Error(`exit ${code}`);
    });
    await expect(containment.killAll()).rejects.toThrow("exit 137");
    expect(kernel.signals.at(-1)).toBe(`SIGKILL ${process.pid}`);
    expect(lines).toMatchObject([{ event: "kill-refused", message: expect.stringContaining(`${ORPHAN} sudo`) }]);
  });
});

describe("on a Linux host", () => {
  use("host");
  const namespace = "pid:[200]";
  const addInit = (change = {}) =>
    kernel.add(INIT, { name: "sh", parent: FIRST_CHILD, innerPid: 1, namespace, ...change });
  const addWorker = () => kernel.add(WORKER, { parent: INIT, innerPid: 2, namespace });
  const readGate = () => kernel.children[0].stdin.read()?.toString();
  async function startWorker() {
    const started = start();
    addInit();
    addWorker();
    await clock.tickAsync(5);
    return started;
  }

  test("unshare is probed once", () => {
    expect([containment.problem(), containment.problem(), kernel.probes]).toEqual([undefined, undefined, 1]);
  });

  test.each([
    [{ status: 1, stderr: " not permitted\nsecond line" }, "(not permitted)"],
    [{ status: null, stderr: "other", error: new Error("ETIMEDOUT") }, "(ETIMEDOUT)"],
    [{ status: 0 }, "(status 0)"],
  ])("nothing is started if the unshare probe fails with %j", (probe, reason) => {
    kernel.probe = probe;
    expect(start).toThrow(`no PID namespace can be created for the worker ${reason}`);
  });

  test("the worker's start gate opens once the shell is PID 1 of a new namespace", async () => {
    const started = await startWorker();
    expect([readGate(), started.pid, lines]).toEqual(["go\n", WORKER, []]);
  });

  test.each([{ parent: 1 }, { name: "unshare" }, { innerPid: undefined }])(
    "a process with %j is not the namespace's shell, and the start fails after ten seconds",
    async (change) => {
      const { exited } = start();
      addInit(change);
      await clock.tickAsync(9_995);
      expect(lines).toEqual([]);
      await clock.tickAsync(5);
      expect(lines).toMatchObject([{ event: "start-failed", message: expect.stringContaining("did not appear") }]);
      expect([readGate(), await exited]).toEqual([undefined, { code: 137 }]);
    },
  );

  test.each([
    [OWN_NAMESPACE, OWN_NAMESPACE],
    [undefined, "its namespace cannot be read"],
  ])("the gate stays closed if the shell's namespace is %s", async (found, text) => {
    start();
    addInit({ namespace: found });
    await clock.tickAsync(5);
    expect(lines).toMatchObject([{ message: expect.stringContaining(`is not in its own PID namespace (${text})`) }]);
    expect([readGate(), kernel.signals]).toEqual([undefined, [`SIGKILL ${FIRST_CHILD}`]]);
  });

  test("if unshare exits, the gate stays closed, and no timeout is reported", async () => {
    start();
    kernel.end(FIRST_CHILD, 1);
    addInit();
    await clock.tickAsync(11_000);
    expect([kernel.children[0].stdin.destroyed, kernel.children[0].stdin.writableEnded, lines]).toEqual([
      true,
      false,
      [],
    ]);
  });

  test("a kill during the start keeps the gate closed, and waits only for unshare", async () => {
    start();
    addInit();
    kernel.add(FOREIGN, { namespace: undefined });
    await expectWaitFor(FIRST_CHILD, `${FIRST_CHILD} unshare`);
    expect([kernel.children[0].stdin.writableEnded, kernel.signals]).toEqual([false, [`SIGKILL ${FIRST_CHILD}`]]);
  });

  test("a kill closes the gate before unshare has exited", () => {
    start();
    kernel.processes.get(FIRST_CHILD)!.survives = "stuck";
    killAll();
    expect(kernel.children[0].stdin.destroyed).toBe(true);
  });

  test("a signal waits for the worker's process, and reaches no other", async () => {
    start();
    containment.signal("SIGHUP");
    addInit();
    kernel.add(ORPHAN, { parent: INIT, innerPid: 3, namespace });
    kernel.add(FOREIGN, { innerPid: 2 });
    await clock.tickAsync(11_000);
    expect(kernel.signals).toEqual([]);
    addWorker();
    await clock.tickAsync(5);
    containment.signal("SIGTERM");
    expect(kernel.signals).toEqual([`SIGHUP ${WORKER}`, `SIGTERM ${WORKER}`]);
  });

  test.each<[string, () => unknown]>([
    ["has exited", () => kernel.end(WORKER, 0)],
    ["is a zombie", () => kernel.add(WORKER, { state: "Z" })],
    ["has left its PID to another process", () => kernel.add(WORKER, { startedAt: 2 })],
  ])("no signal is sent if the worker %s", async (_, arrange) => {
    await startWorker();
    arrange();
    containment.signal("SIGTERM");
    expect(kernel.signals).toEqual([]);
  });

  test("a kill also signals PID 1, and waits for the namespace's live processes only", async () => {
    await startWorker();
    kernel.add(ORPHAN, { namespace, state: "Z" });
    kernel.add(FOREIGN);
    await expectWaitFor(WORKER, `${WORKER} bun`);
    expect(kernel.signals).toEqual([`SIGKILL ${FIRST_CHILD}`, `SIGKILL ${INIT}`]);
  });
});

describe("in a process group", () => {
  use("process-group");
  const readMark = () => `WORKER_LEASE_RUN=${kernel.children[0].options.env.WORKER_LEASE_RUN}`;

  test.each([
    [{ status: 0, stdout: "7 7 R ps WORKER_LEASE_RUN=probe" }, undefined],
    [{ status: 0, stdout: "7 7 R ps" }, expect.stringContaining("does not show processes with their environments")],
    [{ status: 1, stdout: "WORKER_LEASE_RUN=probe" }, expect.stringContaining("does not show processes")],
  ])("ps must succeed and show environments: %j", (probe, problem) => {
    kernel.probe = probe;
    expect(containment.problem()).toEqual(problem);
  });

  test.each([
    ["linux", "e"],
    ["darwin", "-E"],
  ])("on %s, ps shows environments with %s", (platform, option) => {
    replace(process, "platform", platform);
    const path = require.resolve("../../../runtime/worker-lease/containment-group");
    const group = reload<typeof import("../../../runtime/worker-lease/containment-group")>(path);
    expect(group.createProcessGroupContainment(() => undefined).problem()).toContain(` args= ${option} does not show`);
  });

  test("a kill reaches the group first, then a marked process that left it, and no other", async () => {
    start();
    kernel.add(ORPHAN, { environment: `A=1 ${readMark()}` });
    kernel.add(WORKER, { group: FIRST_CHILD, state: "Z+", survives: "stuck" });
    kernel.add(FOREIGN, { environment: "WORKER_LEASE_RUN=another" });
    containment.signal("SIGTERM");
    expect(await killAll()(20)).toBe(true);
    expect(kernel.signals).toEqual([`SIGTERM ${FIRST_CHILD}`, `SIGKILL -${FIRST_CHILD}`, `SIGKILL ${ORPHAN}`]);
  });

  test("a kill waits for a member of the group that has cleared its environment", async () => {
    start();
    await expectWaitFor(FIRST_CHILD, String(FIRST_CHILD));
  });

  test("a kill is not confirmed by a ps listing that lacks the lease program itself", async () => {
    start();
    kernel.filterListing = () => "1 1 S init\n";
    const isDoneAfter = killAll();
    expect(await isDoneAfter(600)).toBe(false);
    expect(lines).toMatchObject([{ message: expect.stringContaining("unknown (ps does not list this process)") }]);
    kernel.filterListing = (listing) => listing;
    expect(await isDoneAfter(20)).toBe(true);
  });

  test("a kill that finishes late does not clear the record of the next worker", async () => {
    start();
    kernel.processes.get(FIRST_CHILD)!.survives = "stuck";
    const isFirstDoneAfter = killAll();
    await clock.tickAsync(1);
    kernel.end(FIRST_CHILD, 0);
    await containment.killAll();
    start();
    expect(await isFirstDoneAfter(20)).toBe(true);
    expect(start).toThrow("still alive");
  });
});
