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
      ] as const)("killing the wrapper also kills %s children", async (_, family) => {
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

      test("killing the wrapper at any moment of a start leaves no process", async () => {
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

      test("killing a process between the wrapper and the command kills the command, and the wrapper reports it", async () => {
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

      test("signals reach the command at the reported PID, even if it has no handlers", async () => {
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

      test("can start again only after all processes are dead", async () => {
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
    test("without either of the two parent-death signals, the worker survives", async () => {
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
    test("the command does not start if the wrapper dies before the parent-death signals are set", async () => {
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

    test("refuses a command that does not exist", async () => {
      const w = wrapper({ runtime, under, command: ["no-such-program"] }).send("start");
      expect((await w.waitForMessage("refused")).refused).toMatch(
        /^no-such-program cannot be started: no executable file of that name in PATH \(/,
      );
    });
  });
});

describeOnLinux("containment on a host", "root", () => {
  const runtime = process.execPath;

  test("a command that switches user still dies with the wrapper", async () => {
    const w = wrapper({ runtime, command: [...AS_NOBODY, detachingFamily(folder).command] }).send("start");
    await w.waitForProcesses(detachingFamily(folder).count + CONTAINMENT_PROCESS_COUNT);
    expect((await w.killAndMeasure(DEAD_WITHIN_MS)).left).toEqual([]);
  });

  test("a command that runs as the namespace's PID 1 loses its parent-death signal when it switches user", async () => {
    const bundle = folder.bundleWithDefects("containment-host.ts", [
      '{ "$@" </dev/null 2>&9 9>&-; } 9>&2 2>/dev/null; exit $?',
      'exec "$@" </dev/null',
    ]);
    const w = wrapper({ runtime, bundle, command: [...AS_NOBODY, signalIgnoringScript(folder)] }).send("start");
    await w.waitForProcesses(3);
    expect((await w.killAndMeasure(SURVIVAL_THRESHOLD_MS)).left).not.toEqual([]);
  });
});
