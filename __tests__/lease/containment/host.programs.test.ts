/** Tests host containment as root and as another user, with namespaces that the host's util-linux creates. */
import { setTimeout as sleep } from "node:timers/promises";
import { detachingFamily, forkingFamily, signalIgnoringScript } from "./support/process-trees";
import {
  AS_NOBODY,
  DEAD_WITHIN_MS,
  describeOnLinux,
  TemporaryFolder,
  SURVIVAL_THRESHOLD_MS,
  describeEachRuntime,
  until,
  Wrapper,
  type WrapperOptions,
} from "./support/programs";

const folder = new TemporaryFolder();
const REAL_BUNDLE = folder.bundle();
const wrappers: Wrapper[] = [];
function wrapper(options: Omit<WrapperOptions, "kind" | "bundle"> & { bundle?: string }): Wrapper {
  const made = new Wrapper({ bundle: REAL_BUNDLE, ...options, kind: "host" });
  wrappers.push(made);
  return made;
}
afterEach(() => wrappers.splice(0).forEach((w) => w.end()));
afterAll(() => folder.remove());

/** Processes that the containment adds to the command's: unshare, and the namespace's PID 1. */
const CONTAINMENT_PROCESS_COUNT = 2;

const USERS = [
  ...(process.geteuid?.() === 0 ? [{ user: "root", needs: "root" as const, under: [] as string[] }] : []),
  { user: "another user", needs: "user namespaces" as const, under: process.geteuid?.() === 0 ? AS_NOBODY : [] },
];

describe.each(USERS)("as $user", ({ needs, under }) => {
  describeOnLinux("containment on a host", needs, () => {
    describeEachRuntime((runtime) => {
      test.each([
        ["detached", detachingFamily],
        ["forking", forkingFamily],
      ] as const)("killAll kills %s children, and resolves once they are dead", async (_, family) => {
        const { command, count } = family(folder);
        const w = wrapper({ runtime, under, command: [command] }).send("start");
        await w.waitForProcesses(count + CONTAINMENT_PROCESS_COUNT);
        const { dead } = await w.send("kill").waitForMessage("dead");
        expect(w.livePids()).toEqual([]);
        expect(dead).toBeLessThan(DEAD_WITHIN_MS);
        expect(await w.waitForMessage("exited")).toMatchObject({ exited: 137 });
      });

      test.each([
        ["detached", detachingFamily],
        ["forking", forkingFamily],
      ] as const)("killing the lease program also kills the worker's %s child processes", async (_, family) => {
        const { command, count } = family(folder);
        const w = wrapper({ runtime, under, command: [command] }).send("start");
        await w.waitForProcesses(count + CONTAINMENT_PROCESS_COUNT);
        // A parent-death signal is tied to the spawning thread. Check that none fires while the wrapper is healthy.
        await sleep(500);
        expect(w.livePids().length).toBeGreaterThan(count / 2);
        const { ms, left } = await w.killAndMeasure(DEAD_WITHIN_MS);
        expect(left).toEqual([]);
        expect(ms).toBeLessThan(DEAD_WITHIN_MS);
      });

      test("killing the lease program at any moment while it starts the worker leaves no worker process alive", async () => {
        const outlived = async (delay: number) => {
          const command = signalIgnoringScript(folder);
          const w = wrapper({ runtime, under, command: [command] });
          await w.waitForMessage("problem");
          w.send("start");
          await sleep(delay);
          return (await w.isOutlivedBy(command)) && delay;
        };
        for (const delays of [
          [0, 4, 8, 12],
          [16, 20, 25, 30],
          [40, 60, 80, 100],
        ])
          expect((await Promise.all(delays.map(outlived))).filter((delay) => delay !== false)).toEqual([]);
      });

      test("when the command exits, its remaining processes are killed, and its exit code is reported", async () => {
        const { command } = detachingFamily(folder);
        const w = wrapper({ runtime, under, command: ["sh", "-c", `${command} & sleep 0.3; exit 7`] }).send("start");
        expect(await w.waitForMessage("exited")).toMatchObject({ exited: 7 });
        expect(w.livePids()).toEqual([]);
      });

      test("killing unshare or the namespace's PID 1 kills the worker, and the lease program reports a non-zero exit", async () => {
        for (const between of [0, 1]) {
          const w = wrapper({ runtime, under, command: [signalIgnoringScript(folder)] }).send("start");
          await w.waitForProcesses(1 + CONTAINMENT_PROCESS_COUNT);
          // Sorted PIDs are in start order: unshare, the namespace's PID 1, the command.
          process.kill(w.livePids().sort((a, b) => a - b)[between], "SIGKILL");
          expect((await w.waitForMessage("exited")).exited).not.toBe(0);
          await w.send("kill").waitForMessage("dead");
          expect(w.livePids()).toEqual([]);
        }
      });

      test("SIGTERM is forwarded to the worker, and ends it whether or not it has a signal handler", async () => {
        const heeds = folder.script("heeds", "trap 'exit 3' TERM\nsleep 1000 & wait");
        const w = wrapper({ runtime, under, command: [heeds] }).send("start");
        await w.waitForProcesses(2 + CONTAINMENT_PROCESS_COUNT);
        await sleep(100);
        expect(await w.send("SIGTERM").waitForMessage("exited")).toMatchObject({ exited: 3 });
        const plain = wrapper({ runtime, under, command: ["sleep", "1000"] }).send("start");
        await plain.waitForProcesses(1 + CONTAINMENT_PROCESS_COUNT);
        await sleep(100);
        const end = await plain.send("SIGTERM").waitForMessage("exited");
        expect(end).toMatchObject({ exited: 143 });
      });

      test("a signal that arrives before the command has started is delivered later", async () => {
        const w = wrapper({ runtime, under, command: ["sleep", "1000"] }).send("start", "SIGTERM");
        expect(await w.waitForMessage("exited")).toMatchObject({ exited: 143 });
      });

      test("a second start is refused while the previous worker's processes are alive, and succeeds after they are killed", async () => {
        const w = wrapper({ runtime, under, command: [signalIgnoringScript(folder)] }).send("start");
        await w.waitForProcesses(1 + CONTAINMENT_PROCESS_COUNT);
        expect((await w.send("start").waitForMessage("refused")).refused).toMatch(/processes are still alive/);
        await w.send("kill").waitForMessage("dead");
        w.send("start");
        await w.waitForProcesses(1 + CONTAINMENT_PROCESS_COUNT);
        w.messages.length = 0;
        await w.send("kill").waitForMessage("dead");
        expect(w.livePids()).toEqual([]);
      });
    });

    const runtime = process.execPath;

    /** Returns whether all worker processes die when the wrapper is killed. */
    async function workerDiesWithWrapper(bundle: string): Promise<boolean> {
      const { command, count } = detachingFamily(folder);
      const w = wrapper({ runtime, under, bundle, command: [command] }).send("start");
      await w.waitForProcesses(count);
      return (await w.killAndMeasure(SURVIVAL_THRESHOLD_MS)).left.length === 0;
    }
    test("the worker dies with the lease program, but survives in deliberately broken builds that omit --pdeathsig or --kill-child", async () => {
      expect(await workerDiesWithWrapper(REAL_BUNDLE)).toBe(true);
      expect(
        await workerDiesWithWrapper(
          folder.bundleWithDefects("containment-namespace.ts", ['"--pdeathsig", "KILL"', '"--pdeathsig", "clear"']),
        ),
      ).toBe(false);
      expect(
        await workerDiesWithWrapper(
          folder.bundleWithDefects("containment-namespace.ts", [', "--kill-child=KILL"', ""]),
        ),
      ).toBe(false);
    });

    /**
     * Returns whether the command stays unstarted if the wrapper dies before a slowed setpriv sets the parent-death
     * signal.
     */
    async function preventsLateStart(bundle: string): Promise<boolean> {
      folder.script("setpriv", `sleep 1\nexec /usr/bin/setpriv "$@"`);
      const command = signalIgnoringScript(folder);
      const w = wrapper({ runtime, under, bundle, path: folder.path, command: [command] });
      await w.waitForMessage("problem");
      w.send("start");
      await until(() => w.livePids().length > 0, "setpriv is starting");
      return !(await w.isOutlivedBy(command));
    }
    test("the worker does not start if the lease program dies before setpriv has set the parent-death signal", async () => {
      expect(await preventsLateStart(REAL_BUNDLE)).toBe(true);
      expect(
        await preventsLateStart(
          folder.bundleWithDefects(
            "containment-host.ts",
            ['[ "$word" = ${GATE_OPEN_WORD} ]', "true"],
            ["read -r word &&", "read -r word;"],
          ),
        ),
      ).toBe(false);
    });

    test("refuses to start a worker command that does not exist", async () => {
      const w = wrapper({ runtime, under, command: ["no-such-program"] }).send("start");
      expect((await w.waitForMessage("refused")).refused).toMatch(
        /^no-such-program cannot be started: no executable file of that name in PATH \(/,
      );
    });
  });
});

describeOnLinux("containment on a host", "root", () => {
  const runtime = process.execPath;

  test("a worker that switches to another user still dies when the lease program is killed", async () => {
    const w = wrapper({ runtime, command: [...AS_NOBODY, detachingFamily(folder).command] }).send("start");
    await w.waitForProcesses(detachingFamily(folder).count + CONTAINMENT_PROCESS_COUNT);
    expect((await w.killAndMeasure(DEAD_WITHIN_MS)).left).toEqual([]);
  });

  test("in a deliberately broken build that runs the worker as the namespace's PID 1, a worker that switches user outlives the lease program", async () => {
    const bundle = folder.bundleWithDefects("containment-host.ts", [
      '{ "$@" </dev/null 2>&9 9>&-; } 9>&2 2>/dev/null; exit $?',
      'exec "$@" </dev/null',
    ]);
    const w = wrapper({ runtime, bundle, command: [...AS_NOBODY, signalIgnoringScript(folder)] }).send("start");
    await w.waitForProcesses(3);
    expect((await w.killAndMeasure(SURVIVAL_THRESHOLD_MS)).left).not.toEqual([]);
  });
});
