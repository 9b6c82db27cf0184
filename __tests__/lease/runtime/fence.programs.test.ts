/**
 * Tests the fence in a real Bun worker: the kernel kills the worker at its deadline, even while the lease program is
 * stopped.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { BUN, describeEachRuntime, describeOnLinux } from "../containment/support/programs";
import { ConsulDouble, type Endpoint } from "./support/consul-double";
import {
  plantDefect,
  FAST_TIMING,
  signalAll,
  readUptimeMs,
  SPEED,
  Testbed,
  until,
  type Wrapper,
  type WrapperOptions,
} from "./support/wrapper";

/** Time allowed from a deadline to the worker's last tick: the fence's rounding, and delays on a busy machine. */
const SLACK_MS = 100;
const FENCED = { fence: "kernel-timer" } as const;

let consul: ConsulDouble;
let agent: Endpoint;
let testbed: Testbed;
beforeEach(async () => {
  consul = new ConsulDouble(SPEED);
  agent = await consul.listen();
  testbed = new Testbed();
});
afterEach(async () => {
  await testbed.end();
  await consul.close();
});

/**
 * Returns the command of a Bun worker that writes a tick about every 20 ms.
 * @param body code to run at startup, after the first tick
 */
function bunWorker(body = ""): string[] {
  const file = join(testbed.path, "worker.mjs");
  writeFileSync(
    file,
    `
    import { appendFileSync, readFileSync } from "node:fs";
    const run = crypto.randomUUID();
    const tick = () => appendFileSync(${JSON.stringify(join(testbed.path, "ticks"))}, \`\${process.env.NAME} \${run} \${readFileSync("/proc/uptime", "utf8").split(" ")[0]}\\n\`);
    process.on("SIGTERM", () => process.exit(7));
    tick();
    setInterval(tick, 20);
    ${body}`,
  );
  return [BUN!, "run", file];
}

const describeWithBun = BUN
  ? describeOnLinux
  : (name: string, _: string, body: () => void) => describe.skip(`${name} (skipped: bun is not on PATH)`, body);

describeWithBun("the fence", "user namespaces", () => {
  describeEachRuntime((runtime) => {
    async function running(options: Partial<WrapperOptions> = {}): Promise<Wrapper> {
      const w = testbed.wrapper({
        runtime,
        endpoints: [agent],
        settings: FENCED,
        ...options,
        command: options.command ?? bunWorker(),
      });
      await until(
        () => testbed.runs().length > 0,
        () => `a tick; it said\n${w.output}`,
      );
      return w;
    }
    const state = async (w: Wrapper) =>
      JSON.parse((await w.get("/state")).text) as {
        readonly phase: string;
        readonly fence: string;
        readonly childPid: number;
      };
    /** Returns the PIDs below the lease program, so that they can be stopped and resumed separately from it. */
    const descendants = (w: Wrapper) => w.processTree().filter((pid) => pid !== w.pid);

    test("the kernel kill timer (fence) is already armed when the worker's code starts to run", async () => {
      const w = await running();
      expect(await state(w)).toMatchObject({ phase: "active", fence: "armed" });
      expect((await w.get("/metrics")).text).toContain("gvfx_worker_lease_fence_armed 1\n");
      expect(w.line("fence-armed")).toBeDefined();
    });

    test("a worker paused past its lease deadline never runs again, even while the lease program is paused too; a new worker starts later", async () => {
      const w = await running();
      const frozenAt = readUptimeMs();
      signalAll([w.pid, ...descendants(w)], "SIGSTOP");
      await pause(FAST_TIMING.killAfterMs + 1_000);
      signalAll(descendants(w), "SIGCONT");
      await pause(1_000);
      expect(testbed.runs()).toHaveLength(1);
      expect(testbed.runs()[0].last).toBeLessThanOrEqual(frozenAt + SLACK_MS);
      w.signal("SIGCONT");
      await until(
        () => testbed.runs().length === 2,
        () => `another run; it said\n${w.output}`,
      );
      expect(testbed.assertSequentialRuns()).toEqual(["a", "a"]);
      expect(w.process.exitCode).toBeNull();
    });

    test("with the kill timer (fence) disabled, a paused worker that resumes while the lease program is still paused runs past its deadline", async () => {
      const w = await running({ settings: { fence: "none" } });
      const frozenAt = readUptimeMs();
      signalAll([w.pid, ...descendants(w)], "SIGSTOP");
      await pause(FAST_TIMING.killAfterMs + 1_000);
      signalAll(descendants(w), "SIGCONT");
      await until(
        () => testbed.runs()[0].last > frozenAt + FAST_TIMING.killAfterMs,
        () => "a tick past the deadline",
      );
    });

    test("if the kill timer is modified to count CPU time instead of time since boot, a paused worker runs past its lease deadline", async () => {
      const w = await running({ program: plantDefect("CLOCK_BOOTTIME = 7", "CLOCK_BOOTTIME = 2") });
      // The planted clock, CLOCK_PROCESS_CPUTIME_ID, does not advance while the process is stopped.
      const frozenAt = readUptimeMs();
      signalAll([w.pid, ...descendants(w)], "SIGSTOP");
      await pause(FAST_TIMING.killAfterMs + 1_000);
      signalAll(descendants(w), "SIGCONT");
      await until(
        () => testbed.runs()[0].last > frozenAt + FAST_TIMING.killAfterMs,
        () => "a tick past the deadline",
      );
    });

    test("the kernel timer kills the worker at its lease deadline when the lease program hangs and the worker keeps running", async () => {
      const w = await running();
      await pause(FAST_TIMING.renewEveryMs * 2);
      const hungAt = readUptimeMs();
      w.signal("SIGSTOP");
      await pause(FAST_TIMING.killAfterMs + 1_000);
      const [run] = testbed.runs();
      expect(run.last).toBeLessThanOrEqual(hungAt + FAST_TIMING.killAfterMs + SLACK_MS);
      expect(run.last).toBeGreaterThan(
        hungAt + FAST_TIMING.killAfterMs - 2 * FAST_TIMING.renewEveryMs - FAST_TIMING.requestTimeoutMs,
      );
    });

    test("a worker that blocks its event loop for longer than the lease deadline is not killed while the lease is being renewed", async () => {
      const w = await running({
        command: bunWorker(
          `const end = performance.now() + ${FAST_TIMING.killAfterMs * 2}; while (performance.now() < end); tick();`,
        ),
      });
      await pause(FAST_TIMING.killAfterMs * 2 + 1_000);
      expect(await state(w)).toMatchObject({ phase: "active", fence: "armed" });
      expect(testbed.runs()).toHaveLength(1);
      expect(w.phases()).toEqual(["acquiring", "active"]);
    });

    test("a fenced worker's arguments, signals and exit code work as usual, and its child processes do not inherit the kill timer's settings", async () => {
      const seen = join(testbed.path, "seen");
      const w = await running({
        command: bunWorker(`
        const { spawnSync } = await import("node:child_process");
        const { writeFileSync } = await import("node:fs");
        const { Worker } = await import("node:worker_threads");
        const thread = await new Promise((said) => new Worker("require('node:worker_threads').parentPort.postMessage('hello')", { eval: true }).once("message", said));
        const child = spawnSync(process.execPath, ["-e", "console.log(JSON.stringify({ options: \
process.env.BUN_OPTIONS ?? null, fence: process.env.WORKER_LEASE_FENCE ?? null }))"]);
        writeFileSync(${JSON.stringify(seen)}, JSON.stringify({ thread, child: JSON.parse(String(child.stdout)), arguments: process.argv.slice(2) }));
        writeFileSync(${JSON.stringify(`${seen}.done`)}, "");`).concat("one", "two"),
      });
      await until(
        () => existsSync(`${seen}.done`),
        () => `what was seen; it said\n${w.output}`,
      );
      expect(JSON.parse(readFileSync(seen, "utf8"))).toEqual({
        thread: "hello",
        child: { options: null, fence: null },
        arguments: ["one", "two"],
      });
      w.signal("SIGTERM");
      expect(await w.ended).toBe(7);
    });

    test("when a fenced worker exits by itself, the lease program exits with the worker's exit code", async () => {
      const w = await running({ command: bunWorker("setTimeout(() => process.exit(3), 300);") });
      expect(await w.ended).toBe(3);
    });

    test("when the worker never arms its kill timer (fence), the lease program reports a failed start and exits with 126", async () => {
      const w = testbed.wrapper({
        runtime,
        endpoints: [agent],
        settings: FENCED,
        program: plantDefect("ARMING_TIMEOUT_MS = 3e4", "ARMING_TIMEOUT_MS = 500"),
      });
      expect(await w.ended).toBe(126);
      expect(w.line("start-failed")?.message).toContain("Bun 1.2.21 and later do");
    });
  });
});
