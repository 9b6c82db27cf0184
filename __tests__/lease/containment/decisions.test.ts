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

describe.each(["container", "host", "process-group"] as const)("worker process containment of the kind %s", (kind) => {
  use(kind);

  test("signal and killAll send no signal before a worker has been started", async () => {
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

  test("with the channel option, start returns a pipe that is connected to the worker's file descriptor 3", () => {
    const { channel } = start({ channel: true });
    expect(channel).toBe(kernel.children[0].stdio[3]);
    expect(kernel.children[0].options.stdio[3]).toBe("pipe");
  });

  test("start throws if spawning fails, and the child process's later error event does not crash the lease program", () => {
    kernel.canSpawn = false;
    expect(start).toThrow("no process could be created");
    expect(() => kernel.children[0].emit("error", new Error("EAGAIN"))).not.toThrow();
  });

  if (kind !== "process-group")
    test.each<[string, () => unknown]>([
      ["only Linux has PID namespaces", () => replace(process, "platform", "darwin")],
      ["there is no /proc", () => (kernel.self = undefined)],
      ["/proc shows the processes of another PID namespace", () => (kernel.self = "0")],
    ])(
      "on a system without usable PID namespaces, start spawns no process and throws an error that says '%s'",
      (problem, arrange) => {
        arrange();
        expect(containment.problem()).toContain(problem);
        expect(start).toThrow(problem);
        expect(kernel.children).toEqual([]);
      },
    );

  if (kind !== "container")
    test("starts another worker only once the previous one is confirmed dead", async () => {
      start();
      expect(start).toThrow("the previous worker's processes are still alive");
      expect(() => kernel.children[0].stdin.emit("error", new Error("EPIPE"))).not.toThrow();
      expect([await killAll()(20), kernel.children[0].stdin.destroyed]).toEqual([true, true]);
      expect(start().pid).toBe(FIRST_CHILD + 1);
    });
});

describe("worker containment in a container", () => {
  use("container");

  test.each<[string, () => unknown]>([
    ["the host's PID namespace", () => kernel.add(process.pid, { namespace: "pid:[4026531836]" })],
    ["PID 1 is sh and our parent is PID 1", () => kernel.add(1, { name: "sh" })],
    ["PID 1 is hidden", () => kernel.processes.delete(1)],
    ["our parent is PID 7", () => replace(process, "ppid", 7)],
    [`already running in this container: ${FOREIGN} cron`, () => kernel.add(FOREIGN, { name: "cron" })],
  ])(
    "start throws, and no process is spawned or signalled, when the container is unsuitable (problem: %s)",
    async (problem, arrange) => {
      arrange();
      expect(start).toThrow(problem);
      expect([await killAll()(0), kernel.children, kernel.signals]).toEqual([true, [], []]);
    },
  );

  test.each(["docker-init", "tini", "tini-static", "catatonit", "dumb-init"])(
    "%s is accepted as the container's init process",
    (name) => {
      kernel.add(1, { name });
      kernel.add(FOREIGN, { state: "Z" });
      expect(containment.problem()).toBeUndefined();
    },
  );

  test("the lease program may be PID 1 itself", () => {
    kernel.processes.delete(process.pid);
    kernel.add(1, { name: "bun" });
    kernel.self = "1";
    replace(process, "pid", 1);
    replace(process, "ppid", 0);
    expect(containment.problem()).toBeUndefined();
  });

  test("signal reaches only the worker, whereas killAll kills every process except the init and the lease program", async () => {
    start();
    kernel.add(ORPHAN);
    expect(containment.problem()).toBeUndefined();
    containment.signal("SIGTERM");
    expect(await killAll()(0)).toBe(true);
    expect(kernel.signals).toEqual([`SIGTERM ${FIRST_CHILD}`, "SIGKILL -1"]);
  });

  test("killAll waits for a process that is stuck in the kernel, and logs a warning after 500 ms", async () => {
    start();
    await expectWaitFor(FIRST_CHILD, `${FIRST_CHILD} bun`);
  });

  test("killAll finishes normally if a process exits between being listed and being signalled", async () => {
    start();
    replace(process, "kill", (pid: number, name: string) => {
      if (pid === FIRST_CHILD) kernel.end(pid, 0);
      return pid === -1 || kernel.kill(pid, name);
    });
    expect([await killAll()(2), lines]).toEqual([true, []]);
  });

  test("if killAll lacks permission to kill another user's process, the lease program exits with 137 to stop the container", async () => {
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

describe("worker containment on a Linux host", () => {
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

  test("the check that unshare works runs only once, and its result is cached", () => {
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

  test("the worker is allowed to start once the shell that launches it is PID 1 of a new PID namespace", async () => {
    const started = await startWorker();
    expect([readGate(), started.pid, lines]).toEqual(["go\n", WORKER, []]);
  });

  test.each([{ parent: 1 }, { name: "unshare" }, { innerPid: undefined }])(
    "a process with %j is not mistaken for the shell that launches the worker, so the start times out after ten seconds",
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
  ])(
    "the worker is not started if the PID namespace of the shell that launches it is the host's own or unreadable (%s)",
    async (found, text) => {
      start();
      addInit({ namespace: found });
      await clock.tickAsync(5);
      expect(lines).toMatchObject([{ message: expect.stringContaining(`is not in its own PID namespace (${text})`) }]);
      expect([readGate(), kernel.signals]).toEqual([undefined, [`SIGKILL ${FIRST_CHILD}`]]);
    },
  );

  test("if unshare exits during startup, the worker is never started, and no start timeout is logged", async () => {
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

  test("killAll during startup keeps the worker from starting, and waits only for the unshare process to exit", async () => {
    start();
    addInit();
    kernel.add(FOREIGN, { namespace: undefined });
    await expectWaitFor(FIRST_CHILD, `${FIRST_CHILD} unshare`);
    expect([kernel.children[0].stdin.writableEnded, kernel.signals]).toEqual([false, [`SIGKILL ${FIRST_CHILD}`]]);
  });

  test("killAll during startup closes the launching shell's stdin at once, so the worker cannot start while unshare is still exiting", () => {
    start();
    kernel.processes.get(FIRST_CHILD)!.survives = "stuck";
    killAll();
    expect(kernel.children[0].stdin.destroyed).toBe(true);
  });

  test("a signal sent before the worker's process exists is delivered once it appears, and to no other process", async () => {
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

  test("killAll kills unshare and the namespace's PID 1, and waits only for non-zombie processes in that namespace", async () => {
    await startWorker();
    kernel.add(ORPHAN, { namespace, state: "Z" });
    kernel.add(FOREIGN);
    await expectWaitFor(WORKER, `${WORKER} bun`);
    expect(kernel.signals).toEqual([`SIGKILL ${FIRST_CHILD}`, `SIGKILL ${INIT}`]);
  });
});

describe("worker containment in a process group", () => {
  use("process-group");
  const readMark = () => `WORKER_LEASE_RUN=${kernel.children[0].options.env.WORKER_LEASE_RUN}`;

  test.each([
    [{ status: 0, stdout: "7 7 R ps WORKER_LEASE_RUN=probe" }, undefined],
    [{ status: 0, stdout: "7 7 R ps" }, expect.stringContaining("does not show processes with their environments")],
    [{ status: 1, stdout: "WORKER_LEASE_RUN=probe" }, expect.stringContaining("does not show processes")],
  ])(
    "the containment is usable only if a trial run of ps exits 0 and shows environment variables (ps result: %j)",
    (probe, problem) => {
      kernel.probe = probe;
      expect(containment.problem()).toEqual(problem);
    },
  );

  test.each([
    ["linux", "e"],
    ["darwin", "-E"],
  ])("on %s, ps is run with the option %s to show the environment variables of processes", (platform, option) => {
    replace(process, "platform", platform);
    const path = require.resolve("../../../runtime/worker-lease/containment-group");
    const group = reload<typeof import("../../../runtime/worker-lease/containment-group")>(path);
    expect(group.createProcessGroupContainment(() => undefined).problem()).toContain(` args= ${option} does not show`);
  });

  test("killAll kills the process group, then any process outside it that has this worker's WORKER_LEASE_RUN value, and no other", async () => {
    start();
    kernel.add(ORPHAN, { environment: `A=1 ${readMark()}` });
    kernel.add(WORKER, { group: FIRST_CHILD, state: "Z+", survives: "stuck" });
    kernel.add(FOREIGN, { environment: "WORKER_LEASE_RUN=another" });
    containment.signal("SIGTERM");
    expect(await killAll()(20)).toBe(true);
    expect(kernel.signals).toEqual([`SIGTERM ${FIRST_CHILD}`, `SIGKILL -${FIRST_CHILD}`, `SIGKILL ${ORPHAN}`]);
  });

  test("killAll waits for a process in the worker's process group even if that process has cleared its environment variables", async () => {
    start();
    await expectWaitFor(FIRST_CHILD, String(FIRST_CHILD));
  });

  test("killAll keeps waiting while the ps output is evidently incomplete because it omits the lease program itself", async () => {
    start();
    kernel.filterListing = () => "1 1 S init\n";
    const isDoneAfter = killAll();
    expect(await isDoneAfter(600)).toBe(false);
    expect(lines).toMatchObject([{ message: expect.stringContaining("it does not list this process") }]);
    kernel.filterListing = (listing) => listing;
    expect(await isDoneAfter(20)).toBe(true);
  });

  test("a late-finishing killAll for the previous worker does not make the newly started worker count as dead", async () => {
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
