/** Adoption's scripts under a real shell, against doubles of the node and its former agent. */
import { PINNED_VERSIONS } from "../../contracts/versions";
import { pollUntil } from "../../scripts/command/poll";
import {
  formatAdoptionPlan,
  planAdoptionFromNodeReports,
  buildInspectNomadAgentScript,
  type AdoptionPlan,
} from "../../scripts/deploy/adopt/plan";
import { FORMER_CONFIG, FormerAgentDouble, SERVERS } from "./support/former-agent-double";
import { NodeDouble } from "./support/node-double";

const KEPT = "var/lib/gvfx-adoption";
const UNIT = "etc/systemd/system/nomad.service";
const nodes: NodeDouble[] = [];
afterAll(() => nodes.forEach((node) => node.remove()));

function track<Node extends NodeDouble>(node: Node): Node {
  nodes.push(node);
  return node;
}

async function survey(node: NodeDouble): Promise<AdoptionPlan | undefined> {
  const { env } = node.cluster;
  const { status, output } = await node.shell(buildInspectNomadAgentScript(env, "server-1", node.root));
  expect(status).toBe(0);
  return planAdoptionFromNodeReports(env, { "server-1": output.split("\n") });
}

async function switched(node: FormerAgentDouble = track(new FormerAgentDouble())): Promise<FormerAgentDouble> {
  expect((await node.run("prepare")).stderr).toBe("");
  expect((await node.run("start")).stderr).toBe("");
  return node;
}

test.concurrent(
  "the plan for adopting an existing Nomad cluster lists its jobs and other clients, and warns about the RPC port and downtime",
  async () => {
    const plan = (await survey(track(new FormerAgentDouble())))!;
    expect(plan).toMatchObject({
      problems: [],
      agents: [{ node: "server-1", name: "server-1", version: PINNED_VERSIONS.nomad, unit: "nomad.service" }],
      jobs: [{ id: "default/site", nodes: ["laptop"] }],
      clients: [{ name: "laptop", address: "100.64.0.14", status: "ready" }],
    });
    expect(formatAdoptionPlan(plan).join("\n")).toMatch(/default\/site on laptop[^]*port 4647[^]*Downtime/);
  },
);

const refuseWith = (status: number) => (node: FormerAgentDouble) => {
  node.unset("api.agent.self");
  node.set("refusal", `HTTP/1.1 ${status} Refused\r\n`);
};

test.concurrent.each<[string, (node: FormerAgentDouble) => void]>([
  ["nomad.region to eu", (node) => node.agent({ Region: "eu" })],
  ["nomad.datacenter to home", (node) => node.agent({ Datacenter: "home" })],
  ["nomad.dataDir to /opt/nomad/data", (node) => node.agent({ DataDir: "/opt/nomad/data/" })],
  ["cannot be downgraded", (node) => node.agent({}, "2.99.0")],
  ["too old", (node) => node.agent({}, "1.9.7")],
  ["in one step", (node) => node.agent({}, "1.10.5")],
  ["ACLs enabled", refuseWith(403)],
  ["uses TLS", refuseWith(400)],
  ["workload identities", (node) => node.agent({ Vaults: [{ Enabled: true }] })],
  ["node pool gpu", (node) => node.agent({ Client: { NodePool: "gpu" } })],
  ["would be lost: meta", (node) => node.set("processes", "4026 7 nomad agent -config=/etc/nomad.d -meta a=b\n")],
  ["systemd service", (node) => node.set("former-unit", "session-1.scope\n")],
  ["Raft peers", (node) => node.set("api.status.peers", '["100.64.0.11:4647"]')],
  ["not healthy", (node) => node.unset("api.operator.autopilot.health")],
  ["client nas", (node) => node.respond("nodes", [{ Address: "100.64.0.15", Name: "nas", Status: "ready" }])],
  ["could not be listed", (node) => node.unset("api.job.site")],
  ["no job could pull", (node) => node.delete("etc/nomad.d/registry.json")],
  ["server.data_dir in", (node) => node.configure('server { data_dir = "/mnt/raft" }')],
  ["server.authoritative_region in", (node) => node.configure('server { authoritative_region = "us" }')],
  ["server.job_max_count in", (node) => node.configure("server { job_max_count = 1 }")],
  ["consul.namespace in", (node) => node.configure('consul { namespace = "team" }')],
  ["driver.allowlist in", (node) => node.configure('client { options = { "driver.allowlist" = "exec, java" } }')],
  ["driver.blacklist in", (node) => node.configure('client { options { "driver.blacklist" = "qemu,docker" } }')],
  ["fingerprint.allowlist in", (node) => node.configure('client { options { "fingerprint.allowlist" = "cpu" } }')],
  ["forbids env", (node) => node.configure('client { template { function_denylist = ["plugin", "env"] } }')],
  ["client.node_class in", (node) => node.configure('client { node_class = "witness" }')],
  [
    "client.max_dynamic_port in",
    (node) => node.configure("client { min_dynamic_port = 25000, max_dynamic_port = 40000 }"),
  ],
  ["client.node_max_allocs in", (node) => node.configure("client { node_max_allocs = 5 }")],
  ["reserves 8787", (node) => node.configure('client { reserved { reserved_ports = "22,8500-8800" } }')],
  ["Nomad job default/gvfx-worker.", (node) => node.job("gvfx-worker")],
  ["Nomad job default/bot.", (node) => node.job("bot", { args: ["run", "src/jobs/worker.ts"] })],
  ["in namespace gvfx", (node) => node.job("site", {}, { Namespace: "gvfx" })],
  [
    "selects nodes by name",
    (node) => {
      node.agent({}, PINNED_VERSIONS.nomad, "old");
      node.job("site", { Constraints: [{ LTarget: "${node.unique.name}" }] });
    },
  ],
])(
  "adopting an unsuitable Nomad agent is refused before anything changes, with an error that contains: %s",
  async (message, arrange) => {
    const node = track(new FormerAgentDouble());
    arrange(node);
    const { status, stderr, log } = await node.run("prepare");
    expect(stderr).toContain(message);
    expect([status, log, node.has(KEPT), node.has("var/lib/gvfx-rollout")]).toEqual([1, [], false, false]);
  },
);

test.concurrent("a stopped job of the app does not block the adoption", async () => {
  const node = track(new FormerAgentDouble());
  node.job("gvfx-worker", {}, { Status: "dead" });
  expect((await survey(node))?.problems).toEqual([]);
});

test.concurrent(
  "adoption requests the existing cluster's Raft snapshot again if the first request is refused",
  async () => {
    const node = track(new FormerAgentDouble());
    node.set("snapshot-refused-once");
    const { status } = await node.run("prepare");
    expect([status, node.has("var/lib/gvfx-adoption/raft.snap")]).toEqual([0, true]);
  },
);

test.concurrent(
  "adoption fails and changes nothing if it cannot save a complete Raft snapshot of the existing cluster",
  async () => {
    const node = track(new FormerAgentDouble());
    node.set("api.operator.snapshot", "cut off");
    const { status, log } = await node.run("prepare");
    expect([status, log, node.has("etc/nomad.d/adopted")]).toEqual([1, [], false]);
  },
);

test.concurrent(
  "adoption backs up the old agent's files, replaces the agent without stopping tasks, then lowers failover_heartbeat_ttl",
  async () => {
    const node = track(new FormerAgentDouble());
    const prepared = await node.run("prepare");
    expect(prepared.log).toEqual([expect.stringContaining('"MinQuorum":3')]);
    expect([node.read(UNIT), node.read(`${KEPT}/files${node.root}/${UNIT}`)]).toEqual(["former unit", "former unit"]);
    expect(node.has(`${KEPT}/raft.snap`)).toBe(true);
    expect(node.read("etc/nomad.d/adopted/101-nomad.hcl")).toBe(FORMER_CONFIG.replace("true", "false"));
    expect(JSON.parse(node.read("etc/nomad.d/adopted/999-docker.json")).plugin[0].docker[0].config).toEqual([
      { volumes: [{ enabled: true }], gc: [{ image: false }], auth: [{ config: "/etc/nomad.d/registry.json" }] },
    ]);

    const { log } = await node.run("start");
    expect(log.filter((line) => /^(stop|restart)/.test(line))).toEqual([
      "stop nomad.service KillMode=process KillSignal=SIGKILL",
      "restart nomad",
    ]);
    const failoverTtl = (): string => JSON.parse(node.read("etc/nomad.d/agent.json")).server.failover_heartbeat_ttl;
    expect(failoverTtl()).toBe("1h");

    node.formed();
    expect((await node.run("turn")).restarts).toEqual(["gvfx-port-guard", "gvfx-image-gc", "nomad"]);
    expect(failoverTtl()).toBe("31s");
    expect(await survey(node)).toBeUndefined();
  },
);

test.concurrent(
  "adoption keeps the existing agent's Docker plugin settings when they are reported in Nomad 2.0's format",
  async () => {
    const node = track(new FormerAgentDouble());
    const volumes = { enabled: true, selinuxlabel: null };
    const Config = { auth: null, gc: { image_delay: "3m" }, allow_caps: ["chown", "net_raw"], volumes, tls: null };
    node.agent({ Plugins: [{ Config, Name: "docker" }] });
    await node.run("prepare");
    expect(JSON.parse(node.read("etc/nomad.d/adopted/999-docker.json")).plugin[0].docker[0].config).toEqual([
      {
        auth: [{ config: "/etc/nomad.d/registry.json" }],
        gc: { image_delay: "720h" },
        allow_caps: ["chown", "net_raw"],
        volumes: { enabled: true },
      },
    ]);
  },
);

test.concurrent(
  "an interrupted adoption resumes when other servers already run the new agent and the old cluster has no leader",
  async () => {
    const node = track(new FormerAgentDouble());
    await node.run("prepare");
    node.set(`peers.${SERVERS[1]}`, '["100.64.0.12:4647"]');
    for (const path of ["jobs", "operator.autopilot.health", "operator.snapshot"]) node.unset(`api.${path}`);
    expect(await survey(node)).toMatchObject({ resumed: true, problems: [] });
    expect((await switched(node)).read(UNIT)).toContain("-config=/etc/nomad.d/adopted");
  },
);

describe("a failed switch from the existing Nomad agent to the platform's", () => {
  const isRestored = (node: NodeDouble): boolean =>
    node.has(`${KEPT}/restored`) && !node.has("etc/systemd/system/gvfx-adoption.service");

  test.concurrent.each<[string, (node: FormerAgentDouble) => void]>([
    ["the new agent did not stay up", (node) => node.set("broken.nomad")],
    [`${SERVERS[2]} runs its former agent`, (node) => node.unset(`healthy.${SERVERS[2]}`)],
    [
      `these agents were not healthy: ${SERVERS[2]}`,
      (node) => node.set("during-restart", `cd "$DOUBLE_STATE"; rm api.status.peers healthy.${SERVERS[2]}`),
    ],
  ])("restores and restarts the previous agent, and reports the reason: %s", async (reason, arrange) => {
    const node = track(new FormerAgentDouble());
    await node.run("prepare");
    arrange(node);
    const { status, stderr, log } = await node.run("start");
    expect(stderr).toContain(reason);
    expect(stderr).toContain("rolled back; nomad.service runs with its former configuration");
    expect([status, isRestored(node), node.read(UNIT)]).toEqual([1, true, "former unit"]);
    expect(log.filter((line) => /^stop|^start nomad/.test(line))).toEqual([
      "stop nomad.service KillMode=process KillSignal=SIGKILL",
      "stop nomad.service KillMode=process KillSignal=SIGKILL",
      "start nomad.service",
    ]);
  });

  test.concurrent("is rolled back after the deploy's script was killed", async () => {
    const node = track(new FormerAgentDouble());
    await node.run("prepare");
    node.set("broken.nomad");
    // Its ancestors are the double of systemctl, the subshell that holds the lock, and the script.
    node.set(
      "during-restart",
      'up() { cut -d " " -f 4 /proc/$1/stat; }; lock=$(up $PPID); kill -KILL $(up $lock) $lock',
    );
    expect((await node.run("start")).status).toBeNull();
    expect(await pollUntil(async () => isRestored(node), Boolean, { ms: 20_000, everyMs: 100 })).toBe(true);
    expect(node.read(UNIT)).toBe("former unit");
  });

  test.concurrent("can be retried without backing up the platform's files as the originals", async () => {
    const node = track(new FormerAgentDouble());
    await node.run("prepare");
    node.set("broken.nomad");
    await node.run("start");
    node.unset("broken.nomad");
    node.runFormerAgent();
    node.write("etc/nomad.d/registry.json", "{}");
    // Terraform repeats only the failed step.
    const { stderr, log } = await node.run("start");
    expect([stderr, log.filter((line) => line.includes('"MinQuorum":3')).length]).toEqual(["", 1]);
    expect(node.read("etc/nomad.d/agent.json")).toContain('"1h"');
    expect(node.read(`${KEPT}/files${node.root}/${UNIT}`)).toBe("former unit");
  });

  test.concurrent("blocks another deploy until it is rolled back", async () => {
    const node = track(new FormerAgentDouble());
    node.set("active.gvfx-adoption.service");
    expect(await node.run("start")).toMatchObject({ status: 1, log: [] });
  });
});

test.concurrent.each<[string, (node: FormerAgentDouble) => void]>([
  ["the other servers were not ready", (node) => node.respond("vars", [{ Path: "gvfx-adoption/100-64-0-11" }])],
  ["rejects the merged configuration", (node) => node.set("trial-error", "==> a startup check failed\n")],
])(
  "adoption fails before it stops the existing Nomad agent, with an error that contains: %s",
  async (message, arrange) => {
    const node = track(new FormerAgentDouble());
    arrange(node);
    const { status, stderr, log } = await node.run("start");
    expect(stderr).toContain(message);
    expect([status, log.filter((line) => /^(stop|restart)/.test(line)), node.read(UNIT)]).toEqual([
      1,
      [],
      "former unit",
    ]);
  },
);

test.concurrent(
  "the adoption plan shows each Nomad setting that will be replaced, and hides secret values",
  async () => {
    const node = track(new FormerAgentDouble());
    node.configure(`
    advertise { http = "100.64.0.11:4646" }
    consul { token = "consul-secret" }
    tls { verify_https_client = true }
    server { start_join = ["a", "b"], encrypt = "gossip-secret", node_gc_threshold = "1h", authoritative_region = "global" }
    client {
      reserved { memory = 4096, cpu = 0, reserved_ports = "22" }
      host_network "tailnet" { interface = "tailscale0" }
      options { "driver.allowlist" = "exec,docker" }
    }`);
    const plan = (await survey(node))!;
    expect(plan.problems).toEqual([]);
    expect(plan.agents[0].replaced.map(({ path, from, to }) => [path, from, to])).toEqual([
      ["consul.token", "(hidden)", "(hidden)"],
      ["tls.verify_https_client", "true", "false"],
      ["server.start_join", "[a,b]", ""],
      ["server.encrypt", "(hidden)", ""],
      ["client.reserved.memory", "4096", "1024"],
      ["client.host_network.tailnet.interface", "tailscale0", ""],
    ]);
    expect(formatAdoptionPlan(plan).join("\n")).toMatch(
      /reserved.memory = 4096 becomes 1024: .* reserved.memory \(server-1\)/,
    );
  },
);

test.concurrent(
  "adoption is refused if the cluster already runs the app's Convex job, with advice to deploy elsewhere and keep that Convex",
  async () => {
    const node = track(new FormerAgentDouble());
    node.job("gvfx-convex");
    expect((await survey(node))?.problems[0].fix).toMatch(/^Deploy to other machines.* Keep their Convex/);
  },
);

test.concurrent.each([PINNED_VERSIONS.nomad, "1.11.3"])(
  "the adoption's rollback script restores the original systemd unit and configuration of a node that ran Nomad %s",
  async (version) => {
    const node = track(new FormerAgentDouble());
    node.agent({}, version);
    await switched(node);
    const { status, log } = await node.shell(node.read(`${KEPT}/rollback`));
    expect(status).toBe(0);
    expect(log).toContain("start nomad.service");
    expect(log.filter((line) => line.startsWith("put"))).toHaveLength(2);
    expect([node.read(UNIT), node.read(`${UNIT}.d/limits.conf`)]).toEqual(["former unit", "former drop-in"]);
    const ours = ["agent.json", "adopted", "registry.json"].map((name) => `etc/nomad.d/${name}`);
    expect([...ours, "var/lib/nomad/server/serf.keyring"].filter((path) => node.has(path))).toEqual([]);
    expect(node.has(`${UNIT}.d/zz-gvfx-version.conf`)).toBe(version !== PINNED_VERSIONS.nomad);
    // Nomad is the operator's again, even while it is stopped.
    expect((await node.run("start")).stderr).toContain("that the platform did not install");
  },
);

describe("an existing Consul agent", () => {
  function colocated(name: string): NodeDouble {
    const node = track(new NodeDouble(name, (input) => void (input.consul.existingAgents = ["server-1"])));
    node.set("processes", "4026 9 consul agent -config-dir /etc/consul.d\n");
    node.write("etc/systemd/system/consul.service", "theirs");
    node.delete("etc/consul.d/gossip.key");
    node.delete("usr/local/bin/consul");
    return node;
  }

  test.concurrent(
    "is neither reconfigured nor restarted on a node that is listed in consul.existingAgents",
    async () => {
      const node = colocated("server-1");
      const { status, log } = await node.run("start");
      expect([status, log.filter((line) => line.includes("consul"))]).toEqual([0, []]);
      expect([node.read("etc/systemd/system/consul.service"), node.has("var/lib/consul")]).toEqual(["theirs", false]);
    },
  );

  test.concurrent("makes the deploy fail on a node that is not listed in consul.existingAgents", async () => {
    expect((await colocated("server-2").run("start")).stderr).toContain("a running consul agent (pid 9)");
  });

  test.concurrent(
    "listed in consul.existingAgents does not exempt its node from the check for an unmanaged Nomad agent",
    async () => {
      const node = colocated("server-1");
      node.set("processes", "4026 8 nomad agent\n");
      expect((await node.run("start")).stderr).toContain("a running nomad agent (pid 8)");
    },
  );

  test.concurrent(
    "makes the rollout step fail without any restart if its node name differs from the platform's name for the node",
    async () => {
      const node = colocated("server-1");
      node.formed();
      node.set("consul-self", '{"Config":{"NodeName":"other"}}');
      const { status, restarts } = await node.run("turn");
      expect([status, restarts]).toEqual([1, []]);
    },
  );
});
