/**
 * Injects faults into Consul, its agent, the token and the lease program. The worker must survive the tolerable faults,
 * and otherwise be dead by its deadline.
 */
import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { describeOnLinux, describeEachRuntime } from "../containment/support/programs";
import { ConsulDouble, type Endpoint, LEASE_KEY } from "./support/consul-double";
import {
  plantDefect,
  FAST_TIMING,
  readUptimeMs,
  SPEED,
  Testbed,
  until,
  type Wrapper,
  type WrapperOptions,
} from "./support/wrapper";

/**
 * Time allowed from a deadline to the worker's last tick: one loop interval, the kill, and delays on a busy machine.
 */
const SLACK_MS = 350;
/** Longer than a worker may keep running without a renewal. */
const PAST_DEADLINE_MS = FAST_TIMING.killAfterMs + 1_000;

let consul: ConsulDouble;
let agent: Endpoint;
let server: Endpoint;
let testbed: Testbed;
beforeEach(async () => {
  consul = new ConsulDouble(SPEED);
  agent = await consul.listen();
  server = await consul.listen();
  testbed = new Testbed();
});
afterEach(async () => {
  await testbed.end();
  await consul.close();
});

describeOnLinux("the lease program under faults", "user namespaces", () => {
  describeEachRuntime((runtime) => {
    async function running(options: Partial<WrapperOptions> = {}): Promise<Wrapper> {
      const w = testbed.wrapper({ runtime, endpoints: [agent, server], ...options });
      await w.waitForPhase("active");
      await until(
        () => testbed.runs().length > 0,
        () => "a tick",
      );
      return w;
    }

    /** Asserts that a single worker has run without interruption, and is still running. */
    async function expectUndisturbed(w: Wrapper): Promise<void> {
      const before = testbed.runs();
      await pause(200);
      expect(testbed.runs()).toHaveLength(1);
      expect(testbed.runs()[0].last).toBeGreaterThan(before[0].last);
      expect(w.phases()).toEqual(["acquiring", "active"]);
    }

    describe("the worker keeps running without interruption", () => {
      test.each<[string, () => void | Promise<void>, string]>([
        ["the local agent is gone", () => agent.refuse(), "switched to Consul at"],
        ["the local agent is silent", () => void (agent.fault = () => "silent"), "switched to Consul at"],
        [
          "the local agent has lost the servers",
          () => void (agent.fault = () => ({ status: 500, body: "No known Consul servers" })),
          "switched to Consul at",
        ],
        [
          "the connections that there are fall silent, and new ones do not",
          () => {
            const old = new Set(
              [agent, server].flatMap(({ requests }) => requests.map(({ connection }) => connection)),
            );
            for (const endpoint of [agent, server])
              endpoint.fault = ({ connection }) => (old.has(connection) ? "silent" : undefined);
          },
          "",
        ],
        [
          "every answer takes 600 ms",
          () => [agent, server].forEach((endpoint) => (endpoint.fault = () => ({ delayMs: 600 }))),
          "",
        ],
        [
          "every second request fails",
          () => {
            let n = 0;
            for (const endpoint of [agent, server]) endpoint.fault = () => ((n += 1) % 2 ? { status: 500 } : undefined);
          },
          "",
        ],
      ])("when %s", async (_, fail, said) => {
        const w = await running();
        await fail();
        await pause(PAST_DEADLINE_MS);
        await expectUndisturbed(w);
        expect(w.output).toContain(said);
      });

      test("when the local Consul agent restarts", async () => {
        const w = await running();
        await agent.refuse();
        await pause(500);
        await agent.open();
        await pause(PAST_DEADLINE_MS);
        await expectUndisturbed(w);
      });

      test("when Consul briefly has no leader", async () => {
        const w = await running();
        consul.leaderless = true;
        await pause(1_200);
        consul.electLeader();
        await pause(PAST_DEADLINE_MS);
        await expectUndisturbed(w);
        expect(w.lines.map(({ event }) => event)).toEqual(expect.arrayContaining(["consul-fails", "consul-answers"]));
      });

      test("when Consul rejects the ACL token and it is replaced before the lease deadline; neither token is logged", async () => {
        const w = await running();
        consul.tokens.clear();
        consul.tokens.add("token-of-tomorrow");
        await until(
          () => w.line("consul-refuses") !== undefined,
          () => "the refusal",
        );
        testbed.writeToken("token-of-tomorrow");
        await pause(PAST_DEADLINE_MS);
        await expectUndisturbed(w);
        expect(w.output).not.toMatch(/token-of/);
      });

      test("when the ACL token loses its permissions, so that Consul hides the keys, and regains them before the lease deadline", async () => {
        const w = await running();
        consul.tokensWithoutRights.add("token-of-the-test");
        await pause(1_000);
        consul.tokensWithoutRights.clear();
        await pause(PAST_DEADLINE_MS);
        await expectUndisturbed(w);
      });
    });

    describe("the worker is killed by its lease deadline", () => {
      /** Injects a fault, and returns the milliseconds from the fault to the worker's last tick. */
      async function measureRunAfterFault(w: Wrapper, fail: () => void | Promise<void>): Promise<number> {
        const cut = readUptimeMs();
        await fail();
        await w.waitForPhase("killing");
        await w.waitForPhase("standby");
        return testbed.runs()[0].last - cut;
      }

      test.each<[string, () => void | Promise<unknown>]>([
        [
          "Consul's connections are silent",
          () => [agent, server].forEach((endpoint) => (endpoint.fault = () => "silent")),
        ],
        ["Consul's connections are refused", () => Promise.all([agent.refuse(), server.refuse()])],
        ["Consul has no leader", () => void (consul.leaderless = true)],
        [
          "every answer comes too late",
          () => [agent, server].forEach((endpoint) => (endpoint.fault = () => ({ delayMs: 5_000 }))),
        ],
        ["the token is refused", () => void consul.tokens.clear()],
      ])("when %s; it is first signalled to stop, and the lease program keeps running", async (_, fail) => {
        const w = await running({ command: testbed.worker("", "trap '' TERM") });
        const ran = await measureRunAfterFault(w, async () => void (await fail()));
        expect(ran).toBeLessThan(FAST_TIMING.killAfterMs + SLACK_MS);
        expect(w.phases().slice(2, 4)).toEqual(["draining", "killing"]);
        expect(JSON.parse((await w.get("/healthz")).text)).toMatchObject({ status: "ok" });
      });

      test("when the lease key is deleted from Consul, and without a graceful stop, because no lock-delay holds back the next worker", async () => {
        const w = await running();
        const ran = await measureRunAfterFault(w, () => consul.delete(LEASE_KEY));
        expect(ran).toBeLessThan(FAST_TIMING.renewEveryMs + SLACK_MS);
        expect(w.phases()[2]).toBe("killing");
      });

      test("when the lease's Consul session is destroyed", async () => {
        const w = await running();
        const ran = await measureRunAfterFault(w, () => consul.end(String(consul.holder()), "destroyed"));
        expect(ran).toBeLessThan(FAST_TIMING.renewEveryMs + SLACK_MS);
      });
    });

    test("after a network partition that outlasts the worker's kill deadline but not the Consul session, the worker restarts without a lock-delay", async () => {
      const w = await running();
      for (const endpoint of [agent, server]) endpoint.fault = () => "silent";
      await w.waitForPhase("standby");
      for (const endpoint of [agent, server]) endpoint.fault = undefined;
      await w.waitForPhase("active", 2);
      expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock", "lock"]);
      await until(
        () => testbed.runs().length === 2,
        () => "a second run",
      );
      expect(testbed.assertSequentialRuns()).toEqual(["a", "a"]);
    });

    describe("when the log pipe is full because its reader hangs", () => {
      /**
       * Makes Consul fail while the log's pipe is full, and returns the milliseconds for which the worker kept running.
       */
      async function measureRunWithFullLog(program?: (text: string) => string): Promise<number> {
        const path = join(testbed.path, "log");
        expect(spawnSync("mkfifo", [path]).status).toBe(0);
        const reader = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
        const stdout = openSync(path, constants.O_WRONLY);
        const filling = testbed.worker("", "head -c 100000 /dev/zero & trap '' TERM");
        const w = testbed.wrapper({ runtime, endpoints: [agent, server], stdout, command: filling, program });
        await until(
          () => testbed.runs().length > 0,
          () => "a tick",
        );
        await pause(500);
        const cut = readUptimeMs();
        for (const endpoint of [agent, server]) endpoint.fault = () => ({ status: 500 });
        await pause(2 * PAST_DEADLINE_MS);
        const [{ last }] = testbed.runs();
        await w.kill();
        for (const fd of [reader, stdout]) closeSync(fd);
        return last - cut;
      }

      test("the worker is still killed by its lease deadline after Consul fails", async () => {
        const ran = await measureRunWithFullLog();
        expect(ran).toBeGreaterThan(1_000);
        expect(ran).toBeLessThan(FAST_TIMING.killAfterMs + SLACK_MS);
      });

      test("a lease program modified to use blocking log writes fails to kill the worker by its lease deadline", async () => {
        expect(
          await measureRunWithFullLog(plantDefect("this.kind = descriptorKind(fd);", 'this.kind = "other";')),
        ).toBeGreaterThan(PAST_DEADLINE_MS);
      });
    });
  });
});
