/** Tests the bundled program's command line, worker lifecycle, exit codes, signals and HTTP endpoints. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { spawnSync } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { describeOnLinux, INIT, IN_NEW_NAMESPACE, describeEachRuntime } from "../containment/support/programs";
import { ConsulDouble, type Endpoint } from "./support/consul-double";
import { BUNDLE, plantDefect, SPEED, Testbed, until, type WrapperOptions } from "./support/wrapper";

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

describeOnLinux("the lease program", "user namespaces", () => {
  describeEachRuntime((runtime) => {
    const wrapper = (options: Partial<WrapperOptions> = {}) =>
      testbed.wrapper({ runtime, endpoints: [agent], ...options });

    test("runs the worker while it holds the lease; on a stop, releases the lease and exits with the worker's code", async () => {
      const w = wrapper();
      await w.waitForPhase("active");
      await until(
        () => testbed.runs().length === 1,
        () => "a tick",
      );
      expect(consul.leaseText()).toMatch(/^nomad on server-1 \(PID \d+ of /);
      expect(await w.signal("SIGTERM").ended).toBe(7);
      expect(w.phases()).toEqual(["acquiring", "active", "draining", "killing", "releasing", "destroying", "done"]);
      // The lock is released before the session is destroyed, so no lock-delay follows.
      expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock"]);
      expect(consul.sessions.size).toBe(0);
      expect(w.output).not.toMatch(/token-of/);
    });

    test("reuses its connection to Consul while requests succeed, and reconnects after a failure", async () => {
      const w = wrapper();
      await w.waitForPhase("active");
      await until(
        () => agent.requests.length > 12,
        () => "a dozen requests",
      );
      const connections = () => new Set(agent.requests.map(({ connection }) => connection));
      expect(connections().size).toBe(1);
      const before = connections();
      let failures = 0;
      agent.fault = () => ((failures += 1) === 1 ? { status: 500 } : undefined);
      await until(
        () => failures > 4,
        () => "more requests",
      );
      const { connection } = agent.requests[agent.requests.length - 1];
      expect(before.has(connection)).toBe(false);
      expect(connections().size).toBe(2);
    });

    test.each<[string, string[], number]>([
      ["by itself", ["sh", "-c", "sleep 0.2; exit 3"], 3],
      ["by a signal", ["sh", "-c", "kill -KILL $$"], 137],
      ["well", ["true"], 0],
    ])("exits with the code of a worker that ended %s", async (_, command, code) => {
      const w = wrapper({ command });
      expect(await w.ended).toBe(code);
      expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock"]);
    });

    test("exits with 0 when stopped in standby, without starting a worker", async () => {
      consul.set("gvfx/worker-owner", "legacy");
      const w = wrapper();
      await until(
        () => agent.requests.length > 2,
        () => "some looks",
      );
      expect(await w.signal("SIGINT").ended).toBe(0);
      expect(testbed.runs()).toEqual([]);
    });

    test("kills a worker that ignores SIGTERM when its grace period ends", async () => {
      const w = wrapper({ command: testbed.worker("", "trap '' TERM") });
      await w.waitForPhase("active");
      await until(
        () => testbed.runs().length === 1,
        () => "a tick",
      );
      const stopped = performance.now();
      expect(await w.signal("SIGTERM").ended).toBe(137);
      expect(performance.now() - stopped).toBeGreaterThan(1_900);
      expect(performance.now() - stopped).toBeLessThan(4_000);
    });

    test("kills a worker's remaining processes before it releases the lease", async () => {
      const left = testbed.worker("", "trap '' TERM HUP");
      const w = wrapper({ command: ["sh", "-c", `setsid ${left.join(" ")} & sleep 0.5`] });
      expect(await w.ended).toBe(0);
      const [run] = testbed.runs();
      expect(run.last).toBeGreaterThan(run.first);
      await pause(200);
      expect(testbed.runs()).toEqual([run]);
    });

    test("forwards SIGHUP, SIGUSR1 and SIGUSR2 to the worker", async () => {
      const w = wrapper({
        command: testbed.worker("", "trap 'echo got HUP' HUP; trap 'echo got USR1' USR1; trap 'echo got USR2' USR2"),
      });
      await w.waitForPhase("active");
      await until(
        () => testbed.runs().length === 1,
        () => "a tick",
      );
      for (const name of ["HUP", "USR1", "USR2"] as const) {
        w.signal(`SIG${name}`);
        await until(
          () => w.output.includes(`got ${name}`),
          () => `got ${name}; it said\n${w.output}`,
        );
      }
      expect(w.phases().at(-1)).toBe("active");
    });

    test("does not pass the Consul token to the worker, and passes the worker's stdout and stderr through", async () => {
      const w = wrapper({ command: ["sh", "-c", 'echo "token=$CONSUL_HTTP_TOKEN name=$NAME"; echo said >&2'] });
      await w.ended;
      expect(w.output).toContain("token= name=a\n");
      expect(w.output).toContain("said\n");
    });

    test("reports its health and state in standby and while active, with the worker's metrics", async () => {
      const metrics = createServer((_, res) => res.end("worker_orders_total 9\n"));
      await new Promise<void>((resolve) => metrics.listen(0, "127.0.0.1", resolve));
      consul.set("gvfx/worker-owner", "legacy");
      const w = wrapper({
        settings: { childMetricsUrl: `http://127.0.0.1:${(metrics.address() as AddressInfo).port}/metrics` },
      });
      await until(
        () => agent.requests.length > 1,
        () => "a look",
      );
      await pause(50);
      expect(await w.get("/healthz")).toMatchObject({ status: 200, text: '{"status":"ok","detail":"standby"}\n' });
      expect(JSON.parse((await w.get("/state")).text)).toMatchObject({
        phase: "standby",
        reason: "the owner is legacy",
        session: null,
        childPid: null,
        owner: "nomad",
        node: "server-1",
        version: expect.stringMatching(/^[0-9a-f]{12}$/),
      });
      consul.set("gvfx/worker-owner", "nomad");
      await w.waitForPhase("active");
      await until(
        () => testbed.runs().length === 1,
        () => "a tick",
      );
      expect((await w.get("/healthz")).status).toBe(200);
      const state = JSON.parse((await w.get("/state")).text) as {
        session: string;
        remainingMs: number;
        childPid: number;
      };
      expect(state.session).toBe(consul.holder());
      expect(state.remainingMs).toBeGreaterThan(1_500);
      expect(w.processTree()).toContain(state.childPid);
      const { text } = await w.get("/metrics");
      expect(text).toContain('gvfx_worker_lease_phase{phase="active"} 1\n');
      expect(text).toContain("gvfx_worker_lease_child_metrics_up 1\nworker_orders_total 9\n");
      metrics.closeAllConnections();
      metrics.close();
    });

    test("exits with 126 and leaves the lease free if the command does not exist", async () => {
      const w = wrapper({ command: ["no-such-program"] });
      expect(await w.ended).toBe(126);
      expect(w.line("start-failed")?.message).toMatch(
        /no-such-program cannot be started: no executable file of that name in PATH/,
      );
      expect(consul.holder()).toBeUndefined();
    });

    test("logs all invalid settings at once, and exits with 64", () => {
      const { status, stdout } = spawnSync(runtime, [BUNDLE, "/nowhere.json"], { encoding: "utf8" });
      expect(status).toBe(64);
      expect(
        stdout
          .trimEnd()
          .split("\n")
          .map((line) => (JSON.parse(line) as { message: string }).message),
      ).toEqual([
        expect.stringMatching(/no worker command/),
        expect.stringMatching(/nowhere.json cannot be read as JSON/),
      ]);
    });

    test("exits with 69 if its port is in use, before any request or worker start", async () => {
      const w = wrapper({ settings: { port: Number(new URL(agent.url).port) } });
      expect(await w.ended).toBe(69);
      expect(w.line("cannot-listen")?.message).toMatch(/EADDRINUSE/);
      expect(agent.requests).toEqual([]);
    });

    test("an internal error kills the worker, and the program then exits with 70", async () => {
      const w = wrapper({
        program: plantDefect(
          "this.tickedAt = at;",
          'this.tickedAt = at; if (this.state.phase === "active" && this.counts.renewed > 2) throw new Error("planted");',
        ),
      });
      expect(await w.ended).toBe(70);
      const { length } = testbed.runs();
      expect(length).toBe(1);
      const [{ last }] = testbed.runs();
      await pause(200);
      expect(testbed.runs()[0].last).toBe(last);
      expect(w.line("internal-error")?.message).toMatch(/planted/);
    });
  });
});

describeOnLinux("the lease program in a container", "root", () => {
  describeEachRuntime((runtime) => {
    const inits = INIT
      ? ([
          ["PID 1", []],
          ["below an init", [INIT, "--"]],
        ] as const)
      : ([["PID 1", []]] as const);
    test.each(inits)(
      "running as %s, the lease program kills every process in the container except init on a stop, and exits with the worker's code",
      async (_, init) => {
        const left = testbed.worker("", "trap '' TERM HUP");
        const w = testbed.wrapper({
          runtime,
          endpoints: [agent],
          under: [...IN_NEW_NAMESPACE, ...init],
          settings: { containment: "container" },
          command: ["sh", "-c", `setsid ${left.join(" ")} & trap 'exit 5' TERM; while :; do sleep 0.05; done`],
        });
        await w.waitForPhase("active");
        await until(
          () => testbed.runs().length === 1,
          () => "a tick",
        );
        expect(consul.holder()).toBeDefined();
        process.kill(w.program(), "SIGTERM");
        expect(await w.ended).toBe(5);
        const [run] = testbed.runs();
        await pause(200);
        expect(testbed.runs()).toEqual([run]);
        expect(consul.holders.map(({ how }) => how)).toEqual(["lock", "unlock"]);
      },
    );
  });
});
