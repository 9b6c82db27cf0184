/** Runs the bundled program against a real Consul with ACLs, to confirm the behaviour that the test double assumes. */
import { setTimeout as pause } from "node:timers/promises";
import { describeOnLinux, describeEachRuntime } from "../containment/support/programs";
import { OWNER_KEY } from "./support/consul-double";
import { TIMING } from "./support/program";
import { CONSUL_SKIP_REASON, LEASE_RULES, RealConsul } from "./support/real-consul";
import { FAST_TIMING, Testbed, until, type Wrapper } from "./support/wrapper";

(CONSUL_SKIP_REASON ? describe.skip : describe)(`against a real Consul${CONSUL_SKIP_REASON}`, () => {
  const consul = new RealConsul();
  let testbed: Testbed;
  beforeAll(() => consul.start());
  afterAll(() => consul.stop());
  beforeEach(async () => {
    testbed = new Testbed();
    testbed.writeToken(await consul.createToken(LEASE_RULES));
    await consul.request("PUT", `/v1/kv/${OWNER_KEY}`, "nomad");
  });
  afterEach(async () => {
    await testbed.end();
    await consul.resetLease();
  });

  const runsOf = (name: string) => testbed.runs().filter((run) => run.name === name);

  describeOnLinux("the lease program", "user namespaces", () => {
    describeEachRuntime((runtime) => {
      const start = (name: string, settings = {}): Wrapper =>
        testbed.wrapper({ runtime, endpoints: [consul], name, settings });
      const waitForWorker = (name: string, times = 1) =>
        until(
          () => runsOf(name).length === times,
          () => `a worker of ${name}; there were ${JSON.stringify(testbed.runs())}`,
          60_000,
        );

      test("acquires the lease, hands it to a standby without a lock-delay, and leaves no Consul session behind", async () => {
        const a = start("a");
        await waitForWorker("a");
        expect((await consul.readLease())?.Session).toBe(
          (JSON.parse((await a.get("/state")).text) as { session: string }).session,
        );
        const b = start("b");
        await until(
          () => b.line("started") !== undefined,
          () => "b",
        );
        await pause(500);
        expect(JSON.parse((await b.get("/state")).text)).toMatchObject({
          phase: "standby",
          reason: expect.stringContaining("the lease is held by session"),
        });
        expect(await a.signal("SIGTERM").ended).toBe(7);
        await waitForWorker("b");
        expect(testbed.assertSequentialRuns()).toEqual(["a", "b"]);
        expect(b.output).not.toContain("due to lock delay");
        expect(await b.signal("SIGTERM").ended).toBe(7);
        expect((await consul.readLease())?.Session).toBeUndefined();
        expect(await consul.json<unknown[]>("GET", "/v1/session/list")).toEqual([]);
      });

      test("destroying the session stops the worker, and all contenders wait for the lock-delay", async () => {
        const a = start("a", { timing: { ...FAST_TIMING, lockDelayMs: 4_000 } });
        await waitForWorker("a");
        const { Session } = (await consul.readLease()) ?? {};
        await consul.request("PUT", `/v1/session/destroy/${Session}`);
        await a.waitForPhase("standby");
        await waitForWorker("a", 2);
        const [first, second] = testbed.runs();
        expect(second.first - first.last).toBeGreaterThan(3_000);
        // During the lock-delay, each refusal is logged with Consul's reason.
        expect(a.output).toContain("due to lock delay");
      });

      test("the lease program keeps its worker running while its Consul token is briefly invalid or lacks permissions", async () => {
        const a = start("a", { timing: TIMING });
        await waitForWorker("a");
        const before = await consul.createToken(LEASE_RULES);
        for (const token of [await consul.createToken(""), "00000000-0000-0000-0000-00000000dead", "anonymous"]) {
          testbed.writeToken(token);
          await pause(1_500);
        }
        testbed.writeToken(before);
        await until(
          () => a.line("consul-answers") !== undefined,
          () => `it is well again; it said\n${a.output}`,
        );
        expect(a.phases()).toEqual(["acquiring", "active"]);
        expect(a.line("consul-refuses")?.message).toContain("session write on node server-1");
        expect(a.output).not.toContain(before);
      });

      test("when the owner key changes, the holder stops its worker without exiting, and the new owner's worker starts only afterwards", async () => {
        const a = start("a");
        await waitForWorker("a");
        await consul.request("PUT", `/v1/kv/${OWNER_KEY}`, "legacy");
        start("b", { owner: "legacy" });
        await waitForWorker("b");
        expect(testbed.assertSequentialRuns()).toEqual(["a", "b"]);
        expect(a.process.exitCode).toBeNull();
      });
    });
  });
});
