/**
 * Runs two lease programs on one lease. The workers' ticks must show no overlap, and only a limited gap between
 * workers.
 */
import { setTimeout as pause } from "node:timers/promises";
import { describeOnLinux, describeEachRuntime } from "../containment/support/programs";
import { ConsulDouble, type Endpoint, LEASE_KEY, OWNER_KEY } from "./support/consul-double";
import { FAST_TIMING, signalAll, readUptimeMs, SPEED, Testbed, until, type Wrapper } from "./support/wrapper";

/** Time from the last renewal until a takeover is possible: session expiry at twice the TTL, plus the lock-delay. */
const TAKE_OVER_MS = (2 * FAST_TIMING.ttlMs + FAST_TIMING.lockDelayMs) / SPEED;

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

/** Returns the milliseconds between the end of each worker and the start of the next. */
const gaps = () =>
  testbed
    .runs()
    .slice(1)
    .map((run, i) => run.first - testbed.runs()[i].last);
const runsOf = (name: string) => testbed.runs().filter((run) => run.name === name);

describeOnLinux("two lease programs", "user namespaces", () => {
  describeEachRuntime((runtime) => {
    /** Starts two lease programs, and waits until `a` is active and `b` is in standby. */
    async function pair({ command }: { command?: string[] } = {}): Promise<{ a: Wrapper; b: Wrapper }> {
      const a = testbed.wrapper({ runtime, endpoints: [agent], name: "a", command });
      await a.waitForPhase("active");
      await until(
        () => runsOf("a").length === 1,
        () => "a tick of a",
      );
      const b = testbed.wrapper({ runtime, endpoints: [agent], name: "b" });
      await until(
        () => b.line("started") !== undefined,
        () => "b",
      );
      await pause(300);
      expect(runsOf("b")).toEqual([]);
      return { a, b };
    }

    const waitForWorker = (name: string, times = 1) =>
      until(
        () => runsOf(name).length === times,
        () => `a worker of ${name}; there were ${JSON.stringify(testbed.runs())}`,
      );

    test("after SIGTERM to the lease holder, the standby takes over the lease and starts its worker without a Consul lock-delay", async () => {
      const { a } = await pair();
      expect(await a.signal("SIGTERM").ended).toBe(7);
      await waitForWorker("b");
      expect(testbed.assertSequentialRuns()).toEqual(["a", "b"]);
      expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock", "lock"]);
    });

    test("changing the owner key moves the worker from Nomad to legacy and back without overlap, and both lease programs keep running", async () => {
      const nomad = testbed.wrapper({ runtime, endpoints: [agent], name: "nomad" });
      const legacy = testbed.wrapper({ runtime, endpoints: [agent], name: "legacy", settings: { owner: "legacy" } });
      await waitForWorker("nomad");
      consul.set(OWNER_KEY, "legacy");
      await waitForWorker("legacy");
      consul.set(OWNER_KEY, "nomad");
      await waitForWorker("nomad", 2);
      expect(testbed.assertSequentialRuns()).toEqual(["nomad", "legacy", "nomad"]);
      expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock", "lock", "unlock", "lock"]);
      for (const { process } of [nomad, legacy]) expect(process.exitCode).toBeNull();
    });

    test("setting the owner key to nobody stops the running worker, and the standby starts none", async () => {
      const { a, b } = await pair();
      consul.set(OWNER_KEY, "nobody");
      await a.waitForPhase("standby");
      await pause(500);
      expect(testbed.assertSequentialRuns()).toEqual(["a"]);
      expect(JSON.parse((await b.get("/state")).text)).toMatchObject({
        phase: "standby",
        reason: "the owner is nobody",
      });
    });

    test("SIGKILL of the holder also kills its worker, and the standby takes over after session expiry and the lock-delay", async () => {
      const { a } = await pair({ command: testbed.worker("", "trap '' TERM HUP") });
      const killed = readUptimeMs();
      a.signal("SIGKILL");
      await a.ended;
      await waitForWorker("b");
      expect(testbed.assertSequentialRuns()).toEqual(["a", "b"]);
      expect(runsOf("a")[0].last - killed).toBeLessThan(250);
      expect(gaps()[0]).toBeGreaterThan(TAKE_OVER_MS - FAST_TIMING.renewEveryMs - 100);
    });

    test("the worker of a holder that is cut off from Consul is dead before the other worker starts", async () => {
      const server = await consul.listen();
      const a = testbed.wrapper({
        runtime,
        endpoints: [agent],
        name: "a",
        command: testbed.worker("", "trap '' TERM"),
      });
      await waitForWorker("a");
      testbed.wrapper({ runtime, endpoints: [server], name: "b" });
      agent.fault = () => "silent";
      await a.waitForPhase("standby");
      await waitForWorker("b");
      expect(testbed.assertSequentialRuns()).toEqual(["a", "b"]);
    });

    test("deleting the lease key causes no lock-delay, so two workers may overlap, but only until the old holder's next renewal", async () => {
      await pair();
      consul.delete(LEASE_KEY);
      await until(
        () => testbed.runs().length > 1,
        () => "the next worker",
      );
      const [first, second] = testbed.runs();
      expect(first.last - second.first).toBeLessThan(FAST_TIMING.renewEveryMs + 250);
    });

    test("a paused lease holder that resumes after the standby has taken over kills its own worker within 250 ms", async () => {
      const { a } = await pair();
      const family = a.processTree();
      signalAll(family, "SIGSTOP");
      await waitForWorker("b");
      await pause(200);
      const resumed = readUptimeMs();
      // Resume the worker before the lease program, which is the worst case.
      signalAll([...family].reverse(), "SIGCONT");
      await a.waitForPhase("standby");
      // A brief run after the resume is unavoidable without a fence. The target is under 250 ms.
      expect(runsOf("a")[0].last - resumed).toBeLessThan(250);
      process.stdout.write(
        `${runtime}: a worker that was paused past its lease ran for ${Math.round(Math.max(0, runsOf("a")[0].last - resumed))} ms after it was resumed\n`,
      );
      expect(runsOf("a")).toHaveLength(1);
    });
  });
});
