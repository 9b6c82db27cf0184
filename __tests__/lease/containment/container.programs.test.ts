/** Tests container containment in new PID namespaces: under an init, as in Docker, and with the wrapper as PID 1. */
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { zombieLeavingScript, detachingFamily, forkingFamily, signalIgnoringScript } from "./support/process-trees";
import {
  AS_NOBODY,
  DEAD_WITHIN_MS,
  describeEachRuntime,
  describeOnLinux,
  TemporaryFolder,
  INIT,
  IN_NEW_NAMESPACE,
  Wrapper,
  type WrapperOptions,
} from "./support/programs";

const folder = new TemporaryFolder();
const REAL_BUNDLE = folder.bundle();
const wrappers: Wrapper[] = [];
function wrapper(options: Omit<WrapperOptions, "kind" | "bundle"> & { bundle?: string }): Wrapper {
  const made = new Wrapper({ bundle: REAL_BUNDLE, ...options, kind: "container" });
  wrappers.push(made);
  return made;
}
afterEach(() => wrappers.splice(0).forEach((w) => w.end()));
afterAll(() => folder.remove());

const CONTAINER_LAYOUTS = [
  { place: "as PID 1", under: IN_NEW_NAMESPACE },
  ...(INIT ? [{ place: "under an init", under: [...IN_NEW_NAMESPACE, INIT, "--"] }] : []),
];

describeOnLinux("containment in a container", "root", () => {
  if (!INIT) test.skip("under an init (skipped: neither tini nor docker-init is installed)", () => undefined);

  describeEachRuntime((runtime) => {
    describe.each(CONTAINER_LAYOUTS)("with the lease program running $place", ({ under }) => {
      test.each([
        ["detached", detachingFamily],
        ["forking", forkingFamily],
      ] as const)("killAll kills %s children, and resolves once they are dead", async (_, family) => {
        const { command, count } = family(folder);
        const w = wrapper({ runtime, under, command: [command] }).send("start");
        await w.waitForProcesses(count);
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
        await w.waitForProcesses(count);
        const { ms, left } = await w.killAndMeasure(DEAD_WITHIN_MS);
        expect(left).toEqual([]);
        expect(ms).toBeLessThan(DEAD_WITHIN_MS);
      });

      test("killAll treats zombie processes as dead, and resolves even if they are never reaped", async () => {
        const w = wrapper({ runtime, under, command: [zombieLeavingScript(folder)] }).send("start");
        await w.waitForProcesses(6);
        await w.send("kill").waitForMessage("dead");
        const zombies = spawnSync("ps", ["-o", "stat=", "--ppid", String(w.pid())], { encoding: "utf8" }).stdout;
        // Neither runtime reaps adopted orphans, so there are zombies that could be mistaken for live processes.
        if (under === IN_NEW_NAMESPACE) expect(zombies).toContain("Z");
        expect(w.livePids()).toEqual([]);
      });

      test("forwards signals to the command, and reports its exit", async () => {
        const heeds = folder.script("heeds", "trap 'exit 3' TERM\nsleep 1000 & wait");
        const w = wrapper({ runtime, under, command: [heeds] }).send("start");
        await w.waitForProcesses(2);
        expect(await w.send("SIGTERM").waitForMessage("exited")).toMatchObject({ exited: 3 });
        const killed = wrapper({ runtime, under, command: ["sh", "-c", "kill -USR1 $$"] }).send("start");
        expect(await killed.waitForMessage("exited")).toMatchObject({ exited: 138 });
      });

      test("the worker can be started again after killAll has killed all of its processes", async () => {
        const w = wrapper({ runtime, under, command: [signalIgnoringScript(folder)] }).send("start");
        await w.waitForProcesses(1);
        await w.send("kill").waitForMessage("dead");
        w.send("start");
        await w.waitForProcesses(1);
        w.messages.length = 0;
        await w.send("kill").waitForMessage("dead");
        expect(w.livePids()).toEqual([]);
      });
    });
  });

  const runtime = process.execPath;

  test("refuses to start a worker command that does not exist", async () => {
    const w = wrapper({ runtime, under: IN_NEW_NAMESPACE, command: ["no-such-program"] }).send("start");
    expect((await w.waitForMessage("refused")).refused).toMatch(
      /^no-such-program cannot be started: no executable file of that name in PATH \(/,
    );
  });

  test("refuses to start the worker in the host's PID namespace", async () => {
    const w = wrapper({ runtime, command: ["true"] }).send("start");
    expect((await w.waitForMessage("problem")).problem).toMatch(/host's PID namespace|PID 1 is /);
    expect((await w.waitForMessage("refused")).refused).toMatch(/Nothing is started.*init = true/s);
  });

  test("refuses to start the worker if PID 1 is a shell, which could let the worker outlive the lease program", async () => {
    const w = wrapper({ runtime, under: [...IN_NEW_NAMESPACE, "sh", "-c", '"$@"; exit $?', "sh"], command: ["true"] });
    expect((await w.waitForMessage("problem")).problem).toContain(
      "PID 1 is sh and our parent is PID 1: the worker could outlive this program",
    );
  });

  /** Returns whether a process that was in the namespace before the wrapper survives a start and a kill. */
  async function sparesExistingProcess(bundle: string): Promise<boolean> {
    const w = wrapper({
      runtime,
      bundle,
      under: [...IN_NEW_NAMESPACE, "sh", "-c", 'GVFX_MARK=$GVFX_MARK_OF_CHILDREN sleep 1000 & exec "$@"', "sh"],
      command: ["sleep", "1000"],
    });
    await w.waitForProcesses(1);
    const [foreignDevice] = w.livePids();
    await w.send("start", "kill").waitForMessage("dead");
    return w.livePids().includes(foreignDevice);
  }
  test("killAll spares processes that were already in the PID namespace before the lease program started", async () => {
    expect(await sparesExistingProcess(REAL_BUNDLE)).toBe(true);
    expect(
      await sparesExistingProcess(
        folder.bundleWithDefects("containment-container.ts", [
          "return foreignProcesses.length === 0 ?",
          "return true ?",
        ]),
      ),
    ).toBe(false);
  });

  /** Returns whether all processes are really dead once killAll has resolved. */
  async function killsAll(bundle: string): Promise<boolean> {
    const { command, count } = detachingFamily(folder);
    const w = wrapper({ runtime, bundle, under: IN_NEW_NAMESPACE, command: [command] }).send("start");
    await w.waitForProcesses(count);
    await w.send("kill").waitForMessage("dead");
    return w.livePids().length === 0;
  }
  test("killAll kills the worker's detached processes, whereas a deliberately broken build that kills only the worker leaves them alive", async () => {
    expect(await killsAll(REAL_BUNDLE)).toBe(true);
    expect(
      await killsAll(
        folder.bundleWithDefects(
          "containment-container.ts",
          ['process.kill(-1, "SIGKILL");', 'started.child.kill("SIGKILL");'],
          ["const left = listOtherProcesses();", "const left = listOtherProcesses().slice(0, 0);"],
        ),
      ),
    ).toBe(false);
  });

  test("a deliberately broken build that counts zombie processes as alive never finishes killAll", async () => {
    const w = wrapper({
      runtime,
      bundle: folder.bundleWithDefects("containment-processes.ts", [
        '(state !== "Z" && state !== "X") || threads > 1',
        'state !== "X"',
      ]),
      under: IN_NEW_NAMESPACE,
      command: [zombieLeavingScript(folder)],
    }).send("start");
    await w.waitForProcesses(6);
    expect((await w.send("kill").waitForMessage("message")).message).toMatch(/^killed but still alive after 500 ms: /);
    expect(w.messages.some((said) => "dead" in said)).toBe(false);
  });

  (INIT ? test : test.skip)("exits to stop the container when it lacks permission to kill a process", async () => {
    const setuid = join(folder.path, "become-root");
    copyFileSync("/usr/bin/setpriv", setuid);
    chmodSync(setuid, 0o4755);
    const w = wrapper({
      runtime,
      under: [...IN_NEW_NAMESPACE, INIT as string, "--", ...AS_NOBODY],
      command: [setuid, "--reuid", "0", "--regid", "0", "--clear-groups", "sleep", "1000"],
    }).send("start");
    await w.waitForProcesses(1);
    expect((await w.send("kill").waitForMessage("message")).message).toMatch(
      /belongs to another user .* exiting, so that the kernel/,
    );
    expect(await w.ended).toBe(137);
    expect(w.livePids()).toEqual([]);
  });
});
