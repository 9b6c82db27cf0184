/**
 * The exchange accepts orders from only two addresses. The worker and the API use the witness as their exit node, and
 * another one once the witness is down. The lab's worker places one order a second, so every gap shows.
 */
import { EGRESS_NETWORK, JOBS } from "../../contracts/services";
import { loadEnvironment } from "../../environments/load";
import { LAB_PUBLIC_HOSTNAME } from "../../lab/environments/schema";
import type { Order } from "../../lab/doubles/exchange/orders";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  requestNomad,
  environment,
  eventually,
  gvfxLab,
  inMachine,
  inTask,
  lab,
  labMissing,
  namespace,
  running,
} from "./support/lab-fixture";
import { expectAlert } from "./support/received-alerts";
import { expectOneWorkerDuring } from "./support/worker-ticks";

const WITH_EGRESS = "lab-with-egress";
const [WITNESS, EXIT, OWN] = ["198.18.127.13", "198.18.127.14", /^198\.18\.127\.1[12]$/];
/** The longest time without a worker that the platform guarantees. */
const LONGEST_GAP_S = 45;

interface Orders {
  readonly refusedBySource: Readonly<Record<string, number>>;
  readonly duplicates: readonly unknown[];
  readonly orders: readonly Order[];
}

const EXCHANGE = `http://127.0.0.1:${lab.published.find(({ machine, port }) => machine === "exchange" && port === 8080)!.on}`;
const orders = async (): Promise<Orders> => JSON.parse((await request(`${EXCHANGE}/lab/orders`)).text) as Orders;

const bring = (name: string) =>
  run(process.execPath, ["scripts/gvfx.mjs", "lab", "up"], { env: { GVFX_ENV: name, CI: "true" } });

/** Waits until the exchange accepts a new order from `source`. */
async function ordersComeFrom(source: string | RegExp, within = LONGEST_GAP_S): Promise<void> {
  const since = (await orders()).orders.at(-1)?.at ?? 0;
  await eventually(within, async () => {
    const last = (await orders()).orders.at(-1);
    expect(last?.at).toBeGreaterThan(since);
    expect(last).toMatchObject({ source: expect.stringMatching(source), code: 0 });
  });
}

/** Waits until the worker's allocation has left a node. */
async function awaitWorkerOutside(node: string): Promise<void> {
  let nodes: string[] = [];
  await eventually(LONGEST_GAP_S, async () => {
    nodes = (await running(JOBS.worker)).map(({ NodeName }) => NodeName);
    expect(nodes).not.toEqual([]);
    expect(nodes).not.toContain(node);
  });
  expect(nodes).toHaveLength(1);
}

const missing = labMissing() ?? (lab.tailnet ? undefined : "the lab has no tailnet");

describeUnless(missing, "an exchange with an IP allowlist", () => {
  beforeAll(async () => {
    await bring(WITH_EGRESS);
    await ordersComeFrom(WITNESS);
    // Clears the refusals that the previous workers caused meanwhile.
    await request(`${EXCHANGE}/lab/reset`, { method: "POST" });
  }, 600_000);
  afterEach(async () => {
    await gvfxLab("heal");
    await eventually(180, async () => void (await gvfxLab("status")));
  }, 240_000);
  afterAll(async () => {
    await bring("lab");
    loadEnvironment("lab");
  }, 600_000);
  /** Asserts that no order was refused or came twice, and that no gap exceeded the guarantee. */
  const allWereTaken = async () => {
    const { refusedBySource, duplicates, orders: taken } = await orders();
    expect({ refusedBySource, duplicates }).toEqual({ refusedBySource: {}, duplicates: [] });
    expect(taken.filter(({ code }) => code !== 0)).toEqual([]);
    const pauses = taken.slice(1).map(({ at }, i) => at - taken[i].at);
    expect(Math.max(...pauses)).toBeLessThan(LONGEST_GAP_S * 1_000);
  };

  test("the worker and the API reach the exchange through the witness as exit node, while other traffic uses the node's own public address", async () => {
    await ordersComeFrom(WITNESS);
    const ask = [
      "bun",
      "-e",
      `console.log(await (await fetch("http://${lab.exchange.publicAddress}:8080/ip")).text())`,
    ];
    expect((await inTask(JOBS.api, "api", ...ask)).output.trim()).toBe(WITNESS);
    expect((await inTask(JOBS.rlService, "rl-service", ...ask)).output.trim()).toMatch(OWN);
    expect((await inMachine("server-1", "curl", "-s", `http://${lab.exchange.publicAddress}:8080/ip`)).output).toMatch(
      OWN,
    );
  });

  const shell = async (node: string, script: string) => (await inMachine(node, "sh", "-ec", script)).output.trim();
  const PUBLIC_IP = `http://${lab.exchange.publicAddress}:8080/ip`;
  const [{ name: NODE, tailnetAddress: NODE_ADDRESS }] = environment.nodes;
  /** Sends a request from an API container, which is in the egress network. */
  const fromEgressNetwork = (url: string) =>
    shell(
      NODE,
      `pid=$(docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=^api- | head -n 1))
      nsenter -n -t $pid curl -sf -m 3 -o /dev/null ${url} && echo reached || echo blocked`,
    );

  test("a container on the egress Docker network reaches a published port of its own node under Docker 29's iptables rules", async () => {
    // Docker 29 also translates and accepts traffic from its bridges. These rules make an older engine do the same.
    const port = environment.ports.convex;
    const rules = (verb: string) =>
      `target=$(iptables -t nat -S DOCKER | sed -n 's/.* tcp .*--dport ${port} .*--to-destination //p')
      iptables -t nat ${verb} PREROUTING -i ${EGRESS_NETWORK} -d ${NODE_ADDRESS} -p tcp --dport ${port} -j DNAT --to-destination $target
      iptables ${verb} DOCKER-USER -m conntrack --ctstate DNAT -j ACCEPT`;
    await shell(NODE, rules("-I"));
    try {
      expect(await fromEgressNetwork(`http://${NODE_ADDRESS}:${port}/version`)).toBe("reached");
    } finally {
      await shell(NODE, rules("-D"));
    }
  });

  test("deleted IPv4 and IPv6 egress routing rules are restored, and a probe through the exit node works after rp_filter is set to strict", async () => {
    const rules = () => shell(NODE, "ip -4 rule; ip -6 rule");
    const before = await rules();
    expect(before).toMatch(/5263:.*unreachable/);
    await shell(
      NODE,
      "ip rule del pref 5280; ip -6 rule del pref 5263; sysctl -qw net.ipv4.conf.tailscale0.rp_filter=1",
    );
    await eventually(20, async () => {
      expect(await rules()).toBe(before);
      expect(await shell(NODE, `curl -s -m 2 --interface tailscale0 ${PUBLIC_IP}`)).toBe(WITNESS);
    });
  });

  /** Moves the worker off the data node, whose loss stops trading wherever the worker runs. */
  const offDataNode = async () => {
    const [{ NodeName, NodeID, ID }] = await running(JOBS.worker);
    if (NodeName !== environment.dataPlane.node) return;
    const take = (Eligibility: "eligible" | "ineligible") =>
      requestNomad(`/v1/node/${NodeID}/eligibility`, { method: "POST", body: { NodeID, Eligibility } });
    await take("ineligible");
    try {
      await expectOneWorkerDuring(async () => {
        await requestNomad(`/v1/allocation/${ID}/stop?namespace=${namespace}`, { method: "POST" });
        await awaitWorkerOutside(NodeName);
        await ordersComeFrom(WITNESS);
      });
    } finally {
      await take("eligible");
    }
  };

  test("a worker that fails over to the other node still sends its orders from the same public IP address", async () => {
    await offDataNode();
    const [{ NodeName: from }] = await running(JOBS.worker);
    await expectOneWorkerDuring(async () => {
      await gvfxLab("break", "kill", from);
      await awaitWorkerOutside(from);
      await ordersComeFrom(WITNESS);
    }, from);
    await allWereTaken();
  });

  test("the exchange accepts every order while each node is drained in turn, as in a node rollout", async () => {
    await run(process.execPath, ["scripts/gvfx.mjs", "drill", "failover"], {
      env: { GVFX_ENV: WITH_EGRESS, CI: "true" },
    });
    await allWereTaken();
  });

  test("when the witness node, the first exit node, is killed, orders continue through the next exit node and none is refused", async () => {
    await gvfxLab("break", "kill", environment.witness.name);
    await ordersComeFrom(EXIT);
    await allWereTaken();
  });

  test("with every exit node down, the app cannot reach the exchange, while DNS and the node's other outbound traffic still work", async () => {
    const namesResolve = async () => {
      await shell(NODE, "grep -q 100.100.100.100 /etc/resolv.conf; getent ahostsv4 gvfx-api.service.consul");
      await shell(NODE, `getent ahostsv4 ${LAB_PUBLIC_HOSTNAME}`);
      // As the guardian posts an alert, and as a backup reaches S3: by name, from the engine's default network.
      const post = `console.log((await fetch("http://${LAB_PUBLIC_HOSTNAME}:${lab.exchange.alertsPort}/heartbeat", { signal: AbortSignal.timeout(3000) })).ok)`;
      expect((await inTask(JOBS.guardian, "guardian", "bun", "-e", post)).output.trim()).toBe("true");
    };
    await namesResolve();
    expect(await fromEgressNetwork(PUBLIC_IP)).toBe("reached");
    await gvfxLab("break", "kill", environment.witness.name);
    await run("docker", ["pause", "gvfx-lab-exit-tailnet"]);
    try {
      await eventually(30, namesResolve);
      for (let round = 0; round < 5; round++) {
        await namesResolve();
        expect(await fromEgressNetwork(PUBLIC_IP)).toBe("blocked");
      }
    } finally {
      await run("docker", ["unpause", "gvfx-lab-exit-tailnet"]);
    }
    await ordersComeFrom(EXIT);
    expect((await orders()).refusedBySource).toEqual({});
  });

  test("when a node's public egress address is not on the allowlist, the worker moves to the other node and a critical alert is sent", async () => {
    const [{ NodeName: node }] = await running(JOBS.worker);
    const since = new Date();
    // Imitates a manual change that an operator might make while debugging.
    await inMachine(
      node,
      "sh",
      "-ec",
      `systemctl stop gvfx-egress; tailscale set --exit-node=; ip rule del pref 5280; ip rule add pref 5265 iif ${EGRESS_NETWORK} lookup main`,
    );
    try {
      await expectOneWorkerDuring(async () => {
        await awaitWorkerOutside(node);
        await ordersComeFrom(/198\.18\.127\.1[34]/);
      });
      await expectAlert(since, 120, { page: `egress:${node}`, severity: "critical" });
    } finally {
      await inMachine(node, "sh", "-ec", "ip rule del pref 5265; systemctl start gvfx-egress");
    }
  });
});
