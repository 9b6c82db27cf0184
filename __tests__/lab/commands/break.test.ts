import { readFileSync, writeFileSync } from "node:fs";
import { Duration } from "../../../contracts/units";
import { FaultInjector } from "../../../scripts/lab/break/fault-injector";
import { ActiveFaults } from "../../../scripts/lab/break/active-faults";
import {
  buildPartitionScript,
  buildBlockNomadPeersScript,
  buildRemoveChainScript,
} from "../../../scripts/lab/break/network";
import { resolveFaultTargets } from "../../../scripts/lab/break/targets";
import { breaker, engine, freshLab, activeFaults, machines, replaceEngine, restarted } from "./support/break-fixture";
import { EngineDouble } from "./support/engine-double";

const network = { name: "gvfx-lab", address: "100.127.0.11", prefixLength: 24, gateway: "100.127.0.1" };

freshLab();

describe("a node that is cut off from one cluster only", () => {
  const scripts = () => engine.calls.filter((call) => call.startsWith("run "));

  test.each([
    ["cut-consul", "GVFX-CUT-CONSUL", "8300:8302", "4646:4648"],
    ["cut-nomad", "GVFX-CUT-NOMAD", "4646:4648", "8300:8302"],
  ] as const)(
    "%s drops that cluster's ports to other machines, and heals by its own chain",
    async (action, chain, dropped, kept) => {
      await breaker().break(action, ["server-2"]);
      expect(scripts()[0]).toContain(`-o "$device" -p tcp --dport ${dropped} -j DROP`);
      expect(scripts()[0]).toContain(`-A ${chain} -s 100.127.0.1 -j RETURN`);
      expect(scripts()[0]).not.toContain(kept);
      expect(activeFaults.read()).toMatchObject([{ fault: action, name: "server-2" }]);
      await breaker().heal();
      expect(scripts()[1]).toContain(`iptables -w -X ${chain}`);
      expect(activeFaults.read()).toEqual([]);
    },
  );

  test.each([
    ["crash-nomad", "nomad"],
    ["crash-consul", "consul"],
  ] as const)("%s: an agent that is killed stays dead until it is healed", async (action, unit) => {
    await breaker().break(action, ["server-2"]);
    expect(engine.calls.at(-1)).toBe(
      `exec gvfx-lab-server-2 sh -c systemctl kill --kill-whom main -s SIGKILL ${unit}; systemctl stop ${unit}`,
    );
    await breaker().heal();
    expect(engine.calls.at(-1)).toBe(`exec gvfx-lab-server-2 systemctl start ${unit}`);
    expect(activeFaults.read()).toEqual([]);
  });
});

describe("machines", () => {
  test("are those of the environment, with their containers and ports", () => {
    expect(machines.map(({ name }) => name)).toEqual([
      "server-1",
      "server-2",
      "witness",
      "consul-1",
      "consul-2",
      "consul-3",
      "openbao",
      "registry",
      "exchange",
      "legacy",
      "device",
      "operator",
      "guest",
      "control",
    ]);
    expect(machines[0]).toMatchObject({ container: "gvfx-lab-server-1", address: "100.127.0.11", role: "node" });
    expect(machines[0].published).toContainEqual({ port: 4646, on: 14646 });
  });

  test.each([
    ["stop", "stop", "start"],
    ["kill", "kill", "start"],
    ["pause", "pause", "unpause"],
  ] as const)(
    "%s is recorded in the ledger, and healed by the opposite engine command",
    async (action, verb, opposite) => {
      await breaker().break(action, ["openbao"]);
      expect(engine.calls).toContain(`${verb} gvfx-lab-openbao`);
      expect(activeFaults.read()).toMatchObject([{ fault: action, name: "openbao", container: "gvfx-lab-openbao" }]);
      await breaker().heal();
      expect(engine.calls).toContain(`${opposite} gvfx-lab-openbao`);
      expect(activeFaults.read()).toEqual([]);
    },
  );

  test("repeating a break or a heal changes nothing", async () => {
    await breaker().break("pause", ["openbao"]);
    const messages: string[] = [];
    expect(await breaker().break("pause", ["openbao"], {}, (line) => messages.push(line))).toEqual([]);
    expect(messages).toEqual([expect.stringMatching(/^openbao: paused: /)]);
    await breaker().heal();
    const before = engine.calls.length;
    expect(await breaker().heal()).toEqual([]);
    expect(engine.calls).toHaveLength(before);
  });

  test("a fault that was repaired manually is injected again, and recorded once", async () => {
    await breaker().break("pause", ["openbao"]);
    engine.set("gvfx-lab-openbao", { paused: false });
    await breaker().break("pause", ["openbao"]);
    expect(engine.calls.filter((call) => call === "pause gvfx-lab-openbao")).toHaveLength(2);
    expect(activeFaults.read()).toHaveLength(1);
  });

  test("a machine that was started or removed by hand heals without a command", async () => {
    await breaker().break("stop", ["openbao", "device"]);
    engine.set("gvfx-lab-openbao", { running: true });
    engine.remove("gvfx-lab-device");
    await breaker().heal();
    expect(engine.calls.filter((call) => call.startsWith("start"))).toEqual([]);
    expect(activeFaults.read()).toEqual([]);
  });

  test("only the faults that the engine accepted are recorded", async () => {
    engine.answers.set("stop gvfx-lab-consul-2", { status: 1, output: "", stderr: "no space left" });
    await expect(breaker().break("stop", ["consul"])).rejects.toThrow(
      /^consul-2: stopped .*: no space left\n.* lab heal$/,
    );
    expect(activeFaults.read().map(({ name }) => name)).toEqual(["consul-1", "consul-3"]);
  });

  test("what cannot be healed stays recorded", async () => {
    await breaker().break("stop", ["openbao"]);
    engine.answers.set("start", { status: 1, output: "", stderr: "port is allocated" });
    await expect(breaker().heal()).rejects.toThrow(/ lab heal\n.*port is allocated/);
    expect(activeFaults.read()).toHaveLength(1);
  });

  test("consul means all three servers; one can be healed alone, and healing the group heals the rest", async () => {
    await breaker().break("stop", ["consul"]);
    expect(activeFaults.read().map(({ name, group }) => [name, group])).toEqual([
      ["consul-1", "consul"],
      ["consul-2", "consul"],
      ["consul-3", "consul"],
    ]);
    await breaker().heal({ names: ["consul-2"] });
    expect(activeFaults.read().map(({ name }) => name)).toEqual(["consul-1", "consul-3"]);
    await breaker().heal({ names: ["consul"] });
    expect(activeFaults.read()).toEqual([]);
  });

  test("a restart leaves no entry in the ledger", async () => {
    expect(await breaker().break("restart", ["exchange"])).toEqual([]);
    expect(engine.calls).toContain("restart gvfx-lab-exchange");
  });

  test("a machine is started before its network is healed, and a stopped one has no network to heal", async () => {
    await breaker().break("partition", ["server-1"]);
    await breaker().break("pause", ["server-1"]);
    engine.calls.length = 0;
    await breaker().heal();
    expect(engine.calls.findIndex((call) => call.startsWith("unpause"))).toBeLessThan(
      engine.calls.findIndex((call) => call.startsWith("run")),
    );
    await breaker().break("partition", ["server-1"]);
    engine.set("gvfx-lab-server-1", { running: false });
    engine.calls.length = 0;
    await breaker().heal();
    expect(engine.calls.some((call) => call.startsWith("run"))).toBe(false);
  });
});

describe("the network", () => {
  test("is partitioned from a helper container in the same namespace, with the node's tools", async () => {
    await breaker().break("partition", ["consul-1"]);
    const run = engine.calls.find((call) => call.startsWith("run"))!;
    expect(run).toContain(
      "--network container:gvfx-lab-consul-1 --cap-add NET_ADMIN --entrypoint sh gvfx-lab/tailnet-node:lab",
    );
    expect(run).toContain("GVFX-PARTITION");
  });

  test("with a tailnet, a machine is cut off on the container network and an agent on the tailnet; the operator keeps access", async () => {
    const operator = { tailnet: "100.127.0.81", container: "198.18.127.81" };
    const onTailnet = new FaultInjector({
      engine,
      machines,
      network: "gvfx-lab",
      toolImage: "node",
      jobs: undefined,
      activeFaults,
      operator,
    });
    await onTailnet.break("partition", ["server-2"]);
    await onTailnet.break("cut-consul", ["server-2"]);
    const [partition, cut] = engine.calls.filter((call) => call.startsWith("run"));
    expect(partition).toContain(`-s ${operator.container} -j RETURN`);
    expect(partition).not.toContain(operator.tailnet);
    expect(cut).toContain("address show to 100.127.0.12/32");
    expect(cut).toContain(`-s ${operator.tailnet} -j RETURN`);
  });

  test("of a container that shares another container's network is looked up on that container", async () => {
    engine.set("gvfx-lab-consul-1", { networks: [], networkOf: "gvfx-lab-consul-2" });
    await breaker().break("partition", ["consul-1"]);
    const { address } = (await engine.inspect(["gvfx-lab-consul-2"]))[0].networks[0];
    expect(engine.calls.find((call) => call.startsWith("run"))).toContain(`-s ${address}/24 -j DROP`);
  });

  test("of a partitioned machine admits the gateway before anything is dropped", () => {
    const rules = buildPartitionScript(network)
      .split("\n")
      .filter((line) => line.includes(" -A "));
    expect(rules).toEqual([
      "iptables -w -A GVFX-PARTITION -s 100.127.0.1 -j RETURN",
      "iptables -w -A GVFX-PARTITION -d 100.127.0.1 -j RETURN",
      'iptables -w -A GVFX-PARTITION -i "$device" -s 100.127.0.11/24 -j DROP',
      'iptables -w -A GVFX-PARTITION -o "$device" -d 100.127.0.11/24 -j DROP',
    ]);
  });

  test("of the Nomad servers is partitioned only on their own ports, and only between them", async () => {
    await breaker().break("partition", ["nomad-servers"]);
    expect(activeFaults.read().map(({ fault, name, group }) => [fault, name, group])).toEqual([
      ["quorum", "server-1", "nomad-servers"],
      ["quorum", "server-2", "nomad-servers"],
      ["quorum", "witness", "nomad-servers"],
    ]);
    const rules = buildBlockNomadPeersScript(network, ["100.127.0.12", "100.127.0.13"])
      .split("\n")
      .filter((line) => line.includes(" -A "));
    expect(rules).toHaveLength(16);
    for (const rule of rules)
      expect(rule).toMatch(/-[sd] 100\.127\.0\.1[23] -p (tcp|udp) --[sd]port 4647:4648 -j DROP$/);
    await breaker().heal({ names: ["nomad-servers"] });
    expect(activeFaults.read()).toEqual([]);
    expect(engine.calls.filter((call) => call.includes(buildRemoveChainScript("GVFX-QUORUM")))).toHaveLength(3);
  });

  test("can be slowed only if the kernel supports it, and the error gives a fix", async () => {
    engine.answers.set("run", { status: 1, output: "", stderr: "gvfx: no netem" });
    await expect(breaker().break("slow", ["openbao"], { delay: Duration.ms(50) })).rejects.toThrow(
      /sch_netem.*modprobe/s,
    );
    expect(engine.calls.some((call) => call.includes("netem delay 50ms"))).toBe(true);
    expect(activeFaults.read()).toEqual([]);
  });

  test("needs the node's image, and says how to build it", async () => {
    engine.answers.set("run", {
      status: 125,
      output: "",
      stderr: "docker: Error response from daemon: No such image: gvfx-lab/node:lab.",
    });
    await expect(breaker().break("partition", ["openbao"])).rejects.toThrow("node scripts/lab/images.mjs node");
  });
});

describe("jobs", () => {
  test("are killed in their nodes' engines: running tasks only", async () => {
    await breaker().break("kill", ["api"]);
    expect(engine.inside("gvfx-lab-server-1").calls).toEqual(["kill api-aaaaaaaa-1"]);
    expect(engine.inside("gvfx-lab-server-2").calls).toEqual(["kill api-bbbbbbbb-2"]);
    expect(activeFaults.read()).toEqual([]);
  });

  test("are restarted through Nomad, allocation by allocation", async () => {
    await breaker().break("restart", ["gvfx-api"]);
    expect(restarted).toEqual(["aaaaaaaa-1", "bbbbbbbb-2"]);
  });

  test.each(["relay-only", "small-packets", "expire-key", "untag"] as const)(
    "reject the tailnet fault %s, and are not paused instead",
    async (action) => {
      await expect(breaker().break(action, ["gvfx-api"])).rejects.toThrow(action);
      expect([engine.inside("gvfx-lab-server-1").calls, activeFaults.read()]).toEqual([[], []]);
    },
  );

  test("stay paused until they are healed", async () => {
    await breaker().break("pause", ["gvfx-api"]);
    expect(activeFaults.read().map(({ fault, within }) => [fault, within])).toEqual([
      ["task-pause", "gvfx-lab-server-1"],
      ["task-pause", "gvfx-lab-server-2"],
    ]);
    await breaker().heal({ names: ["api"] });
    expect(engine.inside("gvfx-lab-server-2").calls).toContain("unpause api-bbbbbbbb-2");
    expect(activeFaults.read()).toEqual([]);
  });

  test("are not found before Nomad is deployed", async () => {
    const before = new FaultInjector({
      engine,
      machines,
      network: "gvfx-lab",
      toolImage: "x",
      jobs: undefined,
      activeFaults,
    });
    await expect(before.break("kill", ["gvfx-worker"])).rejects.toThrow(/ gvfx-worker .*: npm run lab$/);
  });
});

test("names that are given twice count once", () => {
  expect(resolveFaultTargets(["consul", "consul-1", "gvfx-api", "api"], machines).map(({ name }) => name)).toEqual([
    "consul-1",
    "consul-2",
    "consul-3",
    "gvfx-api",
  ]);
});

describe("the ledger", () => {
  test("accepts changes from several concurrent writers", async () => {
    const entry = (n: number) => ({
      fault: "stop" as const,
      name: `m-${n}`,
      container: `c-${n}`,
      since: new Date().toISOString(),
    });
    await Promise.all(Array.from({ length: 20 }, (_, n) => new ActiveFaults(activeFaults.file).add([entry(n)])));
    expect(activeFaults.read()).toHaveLength(20);
  });

  test("is not treated as empty when it is unreadable", () => {
    writeFileSync(activeFaults.file, "{}");
    expect(() => activeFaults.read()).toThrow(/broken\.json .*lab down && npm run lab$/);
  });

  test("is written before anything is broken", async () => {
    let seen = "";
    const watched = new (class extends EngineDouble {
      override async call(args: readonly string[]) {
        if (args[0] === "stop") seen = readFileSync(activeFaults.file, "utf8");
        return super.call(args);
      }
    })(machines.map(({ container }) => container));
    replaceEngine(watched);
    await breaker().break("stop", ["device"]);
    expect(seen).toContain("gvfx-lab-device");
  });
});

describe("a pause that the kernel refuses for a moment", () => {
  /** Returns an engine double that refuses the first `times` pauses with `stderr`. */
  function refusing(times: number, stderr: string): EngineDouble {
    let left = times;
    return new (class extends EngineDouble {
      override async call(args: readonly string[]) {
        if (args[0] === "pause" && left-- > 0) return { status: 1, output: "", stderr };
        return super.call(args);
      }
    })(machines.map(({ container }) => container));
  }
  const FROZEN =
    "Error response from daemon: Cannot pause container 6080: OCI runtime pause failed: unable to freeze: unknown";

  test("is retried", async () => {
    replaceEngine(refusing(2, FROZEN));
    await breaker().break("pause", ["device"]);
    expect(activeFaults.read().map(({ fault }) => fault)).toEqual(["pause"]);
  });

  test("is not retried indefinitely, or after a different error", async () => {
    replaceEngine(refusing(9, FROZEN));
    await expect(breaker().break("pause", ["device"])).rejects.toThrow("unable to freeze");
    const other = refusing(1, "Error: No such container: gvfx-lab-device");
    replaceEngine(other);
    await expect(breaker().break("pause", ["device"])).rejects.toThrow("No such container");
  });
});
