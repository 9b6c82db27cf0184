import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duration } from "../../../contracts/units";
import { FaultInjector } from "../../../lab/commands/break/fault-injector";
import { ActiveFaults } from "../../../lab/commands/break/active-faults";
import { LabDockerClient } from "../../../lab/systems/docker";
import type { LabMachineDefinition } from "../../../lab/systems/machines";
import { request } from "../../../scripts/systems/http";
import { createWait } from "../../support/wait";

/** The node image, which has iptables and tc. Here it runs only a Python file server. */
const IMAGE = "gvfx-lab/node:lab";
const PREFIX = `gvfx-try-${process.pid}`;
const hasImage = spawnSync("docker", ["image", "inspect", IMAGE], { stdio: "ignore" }).status === 0;
const describeWithEngine = hasImage ? describe : describe.skip;
const docker = (...args: string[]) =>
  execFileSync("docker", args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();

describeWithEngine(`breaking real containers (needs a container engine with the image ${IMAGE})`, () => {
  const names = ["server-1", "server-2", "witness"] as const;
  let folder: string;
  let machines: LabMachineDefinition[];
  let breaker: FaultInjector;
  const ports = new Map<string, string>();

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-try-"));
    docker("network", "create", PREFIX);
    machines = names.map((name) => {
      const container = `${PREFIX}-${name}`;
      // 4647 is a Nomad server port, and 8080 represents all other ports.
      docker(
        "run",
        "--detach",
        "--init",
        "--name",
        container,
        "--network",
        PREFIX,
        "--publish",
        "127.0.0.1::8080",
        "--entrypoint",
        "sh",
        IMAGE,
        "-c",
        "mkdir /empty; cd /empty; python3 -m http.server 4647 & exec python3 -m http.server 8080",
      );
      ports.set(name, docker("port", container, "8080/tcp"));
      return {
        name,
        container,
        address: docker(
          "inspect",
          "--format",
          `{{(index .NetworkSettings.Networks "${PREFIX}").IPAddress}}`,
          container,
        ),
        role: name === "witness" ? "witness" : "node",
        published: [],
      };
    });
    breaker = new FaultInjector({
      engine: new LabDockerClient(),
      machines,
      network: PREFIX,
      toolImage: IMAGE,
      jobs: undefined,
      activeFaults: new ActiveFaults(join(folder, "broken.json")),
    });
  });
  afterAll(() => {
    for (const { container } of machines ?? []) docker("rm", "--force", "--volumes", container);
    docker("network", "rm", PREFIX);
    rmSync(folder, { recursive: true, force: true });
  });
  afterEach(() => breaker.heal());

  /** Returns whether one machine gets a response from another. */
  const reaches = (from: string, to: string, port: number): boolean =>
    spawnSync("docker", [
      "exec",
      `${PREFIX}-${from}`,
      "curl",
      "--silent",
      "--output",
      "/dev/null",
      "--max-time",
      "2",
      `http://${machines.find(({ name }) => name === to)!.address}:${port}/`,
    ]).status === 0;
  /** Returns whether the operator gets a response through the published port. */
  const operatorReaches = (name: string): Promise<boolean> =>
    request(`http://${ports.get(name)}/`, {
      connectTimeout: Duration.seconds(2),
      responseTimeout: Duration.seconds(2),
    }).then(
      ({ status }) => status === 200,
      () => false,
    );
  const until = createWait({ ms: 20_000, everyMs: 200 });

  beforeAll(() =>
    until(
      async () =>
        (await Promise.all(names.map(operatorReaches))).every(Boolean) && reaches("server-1", "server-2", 4647),
      "every machine is reachable",
    ),
  );

  test("a partitioned machine is reachable only by itself and the operator, until it is healed", async () => {
    await breaker.break("partition", ["server-1"]);
    expect([reaches("server-1", "server-2", 8080), reaches("server-2", "server-1", 8080)]).toEqual([false, false]);
    expect([
      reaches("server-1", "server-1", 8080),
      reaches("server-2", "witness", 8080),
      await operatorReaches("server-1"),
    ]).toEqual([true, true, true]);
    await breaker.heal();
    expect([reaches("server-1", "server-2", 8080), reaches("server-2", "server-1", 8080)]).toEqual([true, true]);
    expect(
      docker(
        "run",
        "--rm",
        "--network",
        `container:${PREFIX}-server-1`,
        "--cap-add",
        "NET_ADMIN",
        "--entrypoint",
        "iptables",
        IMAGE,
        "-S",
      ),
    ).toBe("-P INPUT ACCEPT\n-P FORWARD ACCEPT\n-P OUTPUT ACCEPT");
  });

  test("partitioning nomad-servers blocks Nomad's server port between the servers, and leaves other ports reachable", async () => {
    await breaker.break("partition", ["nomad-servers"]);
    for (const from of names) {
      for (const to of names)
        expect([from, to, reaches(from, to, 4647), reaches(from, to, 8080)]).toEqual([from, to, from === to, true]);
    }
    await breaker.heal({ names: ["nomad-servers"] });
    expect(reaches("server-1", "witness", 4647)).toBe(true);
  });

  test("healing a machine's full network partition leaves its separate nomad-servers partition in place", async () => {
    await breaker.break("partition", ["server-1"]);
    await breaker.break("partition", ["nomad-servers"]);
    await breaker.heal({ entries: breaker.activeFaults.read().filter(({ fault }) => fault === "partition") });
    expect([reaches("server-1", "server-2", 8080), reaches("server-1", "server-2", 4647)]).toEqual([true, false]);
  });

  test("a paused machine does not respond, and later resumes where it was", async () => {
    const [before] = await new LabDockerClient().inspect([`${PREFIX}-server-2`]);
    await breaker.break("pause", ["server-2"]);
    expect([reaches("server-1", "server-2", 8080), await operatorReaches("server-2")]).toEqual([false, false]);
    await breaker.heal();
    expect([reaches("server-1", "server-2", 8080), await operatorReaches("server-2")]).toEqual([true, true]);
    expect((await new LabDockerClient().inspect([`${PREFIX}-server-2`]))[0].startedAt).toBe(before.startedAt);
  });

  test("a machine that is partitioned and then paused is healed of both faults", async () => {
    await breaker.break("partition", ["server-2"]);
    await breaker.break("pause", ["server-2"]);
    await breaker.heal();
    expect(reaches("server-1", "server-2", 8080)).toBe(true);
    expect(breaker.activeFaults.read()).toEqual([]);
  });

  test("a killed machine stays down until it is healed, and restarting a partitioned machine removes the partition", async () => {
    await breaker.break("kill", ["server-2"]);
    expect((await new LabDockerClient().inspect([`${PREFIX}-server-2`]))[0].running).toBe(false);
    await breaker.heal();
    ports.set("server-2", docker("port", `${PREFIX}-server-2`, "8080/tcp"));
    await until(() => operatorReaches("server-2"), "the operator reaches server-2");
    await breaker.break("partition", ["server-2"]);
    await breaker.break("restart", ["server-2"]);
    await until(() => reaches("server-1", "server-2", 8080), "server-1 reaches server-2");
    await breaker.heal();
    expect(breaker.activeFaults.read()).toEqual([]);
  });

  test("the slow fault adds the requested network delay, or fails with an error that names the missing sch_netem kernel module", async () => {
    const timed = (): number =>
      Number(
        docker(
          "exec",
          `${PREFIX}-server-1`,
          "curl",
          "--silent",
          "--output",
          "/dev/null",
          "--write-out",
          "%{time_connect}",
          `http://${machines[1].address}:8080/`,
        ),
      ) * 1_000;
    const outcome = await breaker.break("slow", ["server-2"], { delay: Duration.ms(300) }).then(
      () => "slow",
      (error: Error) => error.message,
    );
    if (outcome !== "slow") {
      expect(outcome).toContain("sch_netem");
      expect(breaker.activeFaults.read()).toEqual([]);
      return;
    }
    expect(timed()).toBeGreaterThan(290);
    await breaker.heal();
    expect(timed()).toBeLessThan(290);
  });

  test("injecting a fault into a container that does not exist fails, and the error says to run npm run lab", async () => {
    const absent = new FaultInjector({
      engine: new LabDockerClient(),
      machines: [{ ...machines[0], container: `${PREFIX}-none` }],
      network: PREFIX,
      toolImage: IMAGE,
      jobs: undefined,
      activeFaults: breaker.activeFaults,
    });
    await expect(absent.break("partition", ["server-1"])).rejects.toThrow("npm run lab");
  });
});
