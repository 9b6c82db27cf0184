/** Stopped, hung and partitioned machines: what keeps running, what moves, and how long that takes. */
import { NOMAD_SERVER_SERVICE, nomadApiName } from "../../contracts/identity";
import { JOBS } from "../../contracts/services";
import { request } from "../../scripts/systems/http";
import type { LeaseStatus } from "../../scripts/worker/assess";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  allocations,
  requestConsul,
  environment,
  eventually,
  gvfxLab,
  gvfxLease,
  inMachine,
  lab,
  labMissing,
  nomadJson,
  running,
} from "./support/lab-fixture";
import { expectOneWorkerDuring } from "./support/worker-ticks";

const SECOND_GATEWAY = "http://127.0.0.1:28787/health";

const says = (what: string, since: number) =>
  process.stderr.write(`${what}: ${((Date.now() - since) / 1_000).toFixed(1)} s\n`);
const healthy = () => eventually(180, async () => void (await gvfxLab("status")));

const testWithTailnet = lab.tailnet ? test : test.skip;

describeUnless(labMissing(), "failures", () => {
  afterEach(async () => {
    await gvfxLab("heal");
    await healthy();
  }, 240_000);

  test("a node is killed: the other node serves its requests, the worker moves, and everything is healthy once it returns", async () => {
    const [worker] = await running(JOBS.worker);
    // The data node's jobs cannot move, so the test kills the other node.
    const lost = "server-2";
    const survivor = SECOND_GATEWAY.replace("28787", "18787");
    const began = Date.now();
    await expectOneWorkerDuring(async () => {
      await gvfxLab("break", "kill", lost);
      await eventually(30, async () => expect((await request(survivor)).status).toBe(200));
      if (worker.NodeName === lost) {
        await eventually(90, async () =>
          expect((await running(JOBS.worker)).map((a) => a.NodeName)).toEqual(["server-1"]),
        );
        says("the worker's allocation runs on the other node after its node was killed", began);
        // The lost worker's session must expire first, and then its lock-delay.
        await eventually(45, async () =>
          expect(await gvfxLease<LeaseStatus>("status")).toMatchObject({
            exit: 0,
            holder: { side: "nomad", worker: { node: "server-1", phase: "active" } },
          }),
        );
        says("the worker has the lease there and runs again", began);
      }
      await eventually(120, async () =>
        expect((await running(JOBS.api)).filter((a) => a.NodeName === "server-1").length).toBeGreaterThanOrEqual(1),
      );
      await gvfxLab("heal");
      await healthy();
    });
    says("all well after a killed node came back", began);
    expect(
      (await nomadJson<{ Name: string; Status: string }[]>("/v1/nodes"))
        .filter((n) => n.Name.startsWith("server-"))
        .map((n) => n.Status),
    ).toEqual(["ready", "ready"]);
  }, 300_000);

  test("a node that hangs for ten seconds keeps its Postgres, MinIO and Convex allocations", async () => {
    const stateful = [JOBS.postgres, JOBS.objectstore, JOBS.convex];
    const ids = async () =>
      (await Promise.all(stateful.map((job) => running(job))))
        .flat()
        .map((a) => a.ID)
        .sort();
    const before = await ids();
    await expectOneWorkerDuring(async () => {
      await gvfxLab("break", "pause", "server-1", "--for", "10s");
      await healthy();
    });
    expect(await ids()).toEqual(before);
  }, 300_000);

  test("a node is partitioned: the scheduler notices, and nothing runs twice after the partition heals", async () => {
    await expectOneWorkerDuring(async () => {
      await gvfxLab("break", "partition", "server-2");
      await eventually(60, async () =>
        expect(
          (await nomadJson<{ Name: string; Status: string }[]>("/v1/nodes")).find((n) => n.Name === "server-2")?.Status,
        ).not.toBe("ready"),
      );
      await gvfxLab("heal");
      await healthy();
    });
    expect(await running(JOBS.worker)).toHaveLength(1);
    expect(await running(JOBS.api)).toHaveLength(2);
  }, 300_000);

  test("Nomad has no leader: Consul reports its servers unhealthy, and still resolves the host of the signing keys", async () => {
    const servers = [...environment.nodes, environment.witness];
    const leader = await nomadJson<string>("/v1/status/leader");
    const followers = servers.filter(({ tailnetAddress }) => !leader.startsWith(`${tailnetAddress}:`));
    const signalFollowers = (signal: string) =>
      Promise.all(
        followers.map(({ name }) => inMachine(name, "systemctl", "kill", "--kill-who=main", "-s", signal, "nomad")),
      );
    await expectOneWorkerDuring(async () => {
      try {
        await signalFollowers("STOP");
        await eventually(40, async () => {
          const healthy = await requestConsul(`/v1/health/service/${NOMAD_SERVER_SERVICE}?tag=http&passing`);
          expect(JSON.parse(healthy.text)).toEqual([]);
        });
        const { output } = await inMachine("consul-1", "getent", "ahosts", nomadApiName(environment.consul.domain));
        for (const { tailnetAddress } of servers) expect(output).toContain(tailnetAddress);
      } finally {
        await signalFollowers("CONT");
      }
      await healthy();
    });
  }, 300_000);

  test("after a node's container restarts, its SSH, Docker, Consul, Nomad and gateway run again", async () => {
    const began = Date.now();
    await gvfxLab("break", "restart", "server-2");
    await eventually(120, async () => {
      expect(
        (await inMachine("server-2", "systemctl", "is-active", "ssh", "docker", "consul", "nomad")).output
          .trim()
          .split("\n"),
      ).toEqual(["active", "active", "active", "active"]);
      expect(
        (await allocations(JOBS.gateway)).filter((a) => a.NodeName === "server-2" && a.ClientStatus === "running"),
      ).toHaveLength(1);
      expect((await request(SECOND_GATEWAY)).status).toBe(200);
    });
    says("a restarted node serves", began);
    await healthy();
  }, 300_000);

  testWithTailnet(
    "the tailnet's control server is down: members keep working, and a node that boots meanwhile has its address and its peers",
    async () => {
      await gvfxLab("break", "stop", "control");
      expect((await request(SECOND_GATEWAY)).status).toBe(200);
      await gvfxLab("break", "restart", "server-2");
      await eventually(60, async () => {
        expect((await inMachine("server-2", "tailscale", "ip", "-4")).output.trim()).toBe("100.127.0.12");
        expect((await inMachine("server-2", "tailscale", "status")).output).toContain("100.127.0.11");
        expect((await inMachine("server-2", "systemctl", "is-active", "nomad")).output.trim()).toBe("active");
      });
      // The control server is also the lab's relay, and peers need a relay to find a restarted member.
      const began = Date.now();
      await gvfxLab("heal");
      await healthy();
      says("all well after the control server is back", began);
    },
    300_000,
  );
});
