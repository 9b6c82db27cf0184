import { readFileSync, writeFileSync } from "node:fs";
import { Duration } from "../../../contracts/units";
import { FaultInjector } from "../../../lab/commands/break/fault-injector";
import { ActiveFaults } from "../../../lab/commands/break/active-faults";
import {
  buildPartitionScript,
  buildBlockNomadPeersScript,
  buildRemoveChainScript,
} from "../../../lab/commands/break/network";
import { resolveFaultTargets } from "../../../lab/commands/break/targets";
import { breaker, engine, freshLab, activeFaults, machines, replaceEngine, restarted } from "./support/break-fixture";
import { EngineDouble } from "./support/engine-double";

const network = { name: "gvfx-lab", address: "100.127.0.11", prefixLength: 24, gateway: "100.127.0.1" };

freshLab();

describe("faults that cut a node off from only Consul or only Nomad", () => {
  const scripts = () => engine.calls.filter((call) => call.startsWith("run "));

  test.each([
    ["cut-consul", "GVFX-CUT-CONSUL", "8300:8302", "4646:4648"],
    ["cut-nomad", "GVFX-CUT-NOMAD", "4646:4648", "8300:8302"],
  ] as const)(
    "the fault %s drops only that cluster's ports in a dedicated iptables chain, and healing deletes the chain",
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
  ] as const)(
    "the fault %s kills the agent and stops its systemd unit, and healing starts the unit again",
    async (action, unit) => {
      await breaker().break(action, ["server-2"]);
      expect(engine.calls.at(-1)).toBe(
        `exec gvfx-lab-server-2 sh -c systemctl kill --kill-whom main -s SIGKILL ${unit}; systemctl stop ${unit}`,
      );
      await breaker().heal();
      expect(engine.calls.at(-1)).toBe(`exec gvfx-lab-server-2 systemctl start ${unit}`);
      expect(activeFaults.read()).toEqual([]);
    },
  );
});

describe("lab machines as fault targets", () => {
  test("the list has every machine of the lab environment, with its container name, address and published ports", () => {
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
    "the fault %s is recorded as active, and healing runs the opposite Docker command and removes the record",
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

  test("a recorded fault that was repaired by hand can be injected again, and is not recorded twice", async () => {
    await breaker().break("pause", ["openbao"]);
    engine.set("gvfx-lab-openbao", { paused: false });
    await breaker().break("pause", ["openbao"]);
    expect(engine.calls.filter((call) => call === "pause gvfx-lab-openbao")).toHaveLength(2);
    expect(activeFaults.read()).toHaveLength(1);
  });

  test("healing a stopped machine that was already started or removed by hand clears its fault record without running docker start", async () => {
    await breaker().break("stop", ["openbao", "device"]);
    engine.set("gvfx-lab-openbao", { running: true });
    engine.remove("gvfx-lab-device");
    await breaker().heal();
    expect(engine.calls.filter((call) => call.startsWith("start"))).toEqual([]);
    expect(activeFaults.read()).toEqual([]);
  });

  test("when Docker fails to stop one machine of a group, only the other machines are recorded as having the fault", async () => {
    engine.answers.set("stop gvfx-lab-consul-2", { status: 1, output: "", stderr: "no space left" });
    await expect(breaker().break("stop", ["consul"])).rejects.toThrow(
      /^consul-2: stopped .*: no space left\n.* lab heal$/,
    );
    expect(activeFaults.read().map(({ name }) => name)).toEqual(["consul-1", "consul-3"]);
  });

  test("a fault stays recorded as active when the Docker command that heals it fails", async () => {
    await breaker().break("stop", ["openbao"]);
    engine.answers.set("start", { status: 1, output: "", stderr: "port is allocated" });
    await expect(breaker().heal()).rejects.toThrow(/ lab heal\n.*port is allocated/);
    expect(activeFaults.read()).toHaveLength(1);
  });

  test("the target consul stops all three Consul servers; one can be healed by name, and healing consul heals the rest", async () => {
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

  test("restarting a machine runs docker restart and records no active fault", async () => {
    expect(await breaker().break("restart", ["exchange"])).toEqual([]);
    expect(engine.calls).toContain("restart gvfx-lab-exchange");
  });

  test("healing unpauses a machine before it removes its partition, and skips the partition's removal on a stopped machine", async () => {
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

describe("network faults", () => {
  test("a partition is applied by a helper container that runs the node image in the target's network namespace", async () => {
    await breaker().break("partition", ["consul-1"]);
    const run = engine.calls.find((call) => call.startsWith("run"))!;
    expect(run).toContain(
      "--network container:gvfx-lab-consul-1 --cap-add NET_ADMIN --entrypoint sh gvfx-lab/tailnet-node:lab",
    );
    expect(run).toContain("GVFX-PARTITION");
  });

  test("with a tailnet, partition filters the Docker network and cut-consul filters the tailnet, and both exempt the operator's address", async () => {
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

  test("partitioning a container that shares another container's network namespace uses the other container's address", async () => {
    engine.set("gvfx-lab-consul-1", { networks: [], networkOf: "gvfx-lab-consul-2" });
    await breaker().break("partition", ["consul-1"]);
    const { address } = (await engine.inspect(["gvfx-lab-consul-2"]))[0].networks[0];
    expect(engine.calls.find((call) => call.startsWith("run"))).toContain(`-s ${address}/24 -j DROP`);
  });

  test("a partition's iptables rules allow the Docker network's gateway before they drop the rest of the subnet", () => {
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

  test("partitioning nomad-servers drops only traffic between the servers on ports 4647 and 4648, and healing removes the rules", async () => {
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

  test("the slow fault fails on a kernel without sch_netem, suggests modprobe, and is not recorded as active", async () => {
    engine.answers.set("run", { status: 69, output: "", stderr: "" });
    await expect(breaker().break("slow", ["openbao"], { delay: Duration.ms(50) })).rejects.toThrow(
      /sch_netem.*modprobe/s,
    );
    expect(engine.calls.some((call) => call.includes("netem delay 50ms"))).toBe(true);
    expect(activeFaults.read()).toEqual([]);
  });

  test("a partition fails if the lab's node image is missing, and the error gives the command that builds it", async () => {
    engine.answers.set("run", {
      status: 125,
      output: "",
      stderr: "docker: Error response from daemon: No such image: gvfx-lab/node:lab.",
    });
    await expect(breaker().break("partition", ["openbao"])).rejects.toThrow("node lab/commands/images.mjs node");
  });
});

describe("Nomad jobs as fault targets", () => {
  test("killing a job runs docker kill inside each node, on the job's running tasks only", async () => {
    await breaker().break("kill", ["api"]);
    expect(engine.inside("gvfx-lab-server-1").calls).toEqual(["kill api-aaaaaaaa-1"]);
    expect(engine.inside("gvfx-lab-server-2").calls).toEqual(["kill api-bbbbbbbb-2"]);
    expect(activeFaults.read()).toEqual([]);
  });

  test("restarting a job restarts each of its allocations through Nomad", async () => {
    await breaker().break("restart", ["gvfx-api"]);
    expect(restarted).toEqual(["aaaaaaaa-1", "bbbbbbbb-2"]);
  });

  test.each(["relay-only", "small-packets", "expire-key", "untag"] as const)(
    "the tailnet fault %s is refused for a job, and the job's containers are left untouched",
    async (action) => {
      await expect(breaker().break(action, ["gvfx-api"])).rejects.toThrow(action);
      expect([engine.inside("gvfx-lab-server-1").calls, activeFaults.read()]).toEqual([[], []]);
    },
  );

  test("pausing a job records a fault for each of its containers, and healing the job unpauses them", async () => {
    await breaker().break("pause", ["gvfx-api"]);
    expect(activeFaults.read().map(({ fault, within }) => [fault, within])).toEqual([
      ["task-pause", "gvfx-lab-server-1"],
      ["task-pause", "gvfx-lab-server-2"],
    ]);
    await breaker().heal({ names: ["api"] });
    expect(engine.inside("gvfx-lab-server-2").calls).toContain("unpause api-bbbbbbbb-2");
    expect(activeFaults.read()).toEqual([]);
  });

  test("targeting a job before Nomad is deployed fails, and the error says to run npm run lab", async () => {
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

test("a fault target that is named twice, through a group or a short name, is resolved only once", () => {
  expect(resolveFaultTargets(["consul", "consul-1", "gvfx-api", "api"], machines).map(({ name }) => name)).toEqual([
    "consul-1",
    "consul-2",
    "consul-3",
    "gvfx-api",
  ]);
});

describe("the file that records active faults", () => {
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

  test("causes an error with a fix when its content is invalid, instead of being treated as empty", () => {
    writeFileSync(activeFaults.file, "{}");
    expect(() => activeFaults.read()).toThrow(/broken\.json .*lab down && npm run lab$/);
  });

  test("records a fault before the Docker command that injects it runs", async () => {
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

describe("a docker pause that fails with 'unable to freeze'", () => {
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
