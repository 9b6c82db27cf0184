import { statSync } from "node:fs";
import { join } from "node:path";
import { PINNED_VERSIONS } from "../../contracts/versions";
import { Duration } from "../../contracts/units";
import { APPLY_SCRIPT_BODY } from "../../constructs/cluster/apply/script";
import { assertNoTerraformTemplate } from "../../constructs/cluster/bundle";
import { NodeDouble, NOMAD_PROGRAM } from "./support/node-double";

const nodes: NodeDouble[] = [];
const double = (name?: string): NodeDouble => {
  const node = new NodeDouble(name);
  nodes.push(node);
  return node;
};
afterAll(() => nodes.forEach((node) => node.remove()));

/** Changes Nomad's configuration in a bundle, as a deploy would. */
const newConfig = (bundle: string): string => bundle.replace('"min_heartbeat_ttl": "5s"', '"min_heartbeat_ttl": "6s"');
const newCertificate = (bundle: string): string => bundle.replace("CERTIFICATE of", "RENEWED CERTIFICATE of");
const newConsulConfig = (bundle: string): string =>
  bundle.replace('"retry_interval": "10s"', '"retry_interval": "11s"');

describe("the first deploy to a node", () => {
  test.concurrent(
    "starts the Consul and Nomad agents without waiting for the other servers, which would deadlock a new cluster",
    async () => {
      const node = double();
      const { status, restarts, output } = await node.run("start");
      expect([status, restarts]).toEqual([0, ["gvfx-port-guard", "consul", "gvfx-image-gc", "nomad"]]);
      expect(output).toContain("server-1: started");
      expect(node.read("etc/nomad.d/agent.json")).toContain('"bootstrap_expect": 3');
      expect(node.read("etc/nomad.d/tls/agent-key.pem")).toBe("SECRET-KEY of server-1\n");
      expect(statSync(join(node.root, "etc/nomad.d/tls/agent-key.pem")).mode & 0o777).toBe(0o600);
      expect(JSON.parse(node.read("etc/consul.d/agent-gossip.json"))).toEqual({
        encrypt: "a2V5LWtleS1rZXkta2V5LWtleS1rZXkta2V5LWtleSE=",
      });
      expect(node.read("etc/consul.d/agent-ca.pem")).toBe("CONSUL AUTHORITY\n");
    },
  );

  test.concurrent(
    "creates every host volume's folder on both app nodes, because the data jobs may move to the other node",
    async () => {
      const [data, other] = [double("server-1"), double("server-2")];
      expect([(await data.run("start")).status, (await other.run("start")).status]).toEqual([0, 0]);
      const volumes = (node: NodeDouble) =>
        ["gvfx-postgres", "gvfx-objectstore", "gvfx-backup"].filter((volume) => node.has(`srv/gvfx/${volume}`));
      expect([volumes(data), volumes(other)]).toEqual(
        Array(2).fill(["gvfx-postgres", "gvfx-objectstore", "gvfx-backup"]),
      );
    },
  );

  test.concurrent("restarts Nomad at once with a changed configuration if no cluster has formed yet", async () => {
    const node = double();
    await node.run("start");
    const { status, restarts } = await node.run("start", newConfig);
    expect([status, restarts]).toEqual([0, ["nomad"]]);
  });

  test.concurrent("starts a stopped server immediately, to rejoin the running cluster", async () => {
    const node = await double().settled();
    node.unset("active.nomad");
    const { status, restarts } = await node.run("start");
    expect([status, restarts]).toEqual([0, ["nomad"]]);
  });

  test.concurrent("starts no agent if the port guard's rules cannot be installed", async () => {
    const node = double();
    node.set("broken.gvfx-port-guard");
    const { status, restarts, stderr } = await node.run("start");
    expect([status, restarts]).toEqual([1, ["gvfx-port-guard"]]);
    expect(stderr).toMatch(/journalctl -u gvfx-port-guard/);
  });

  test.concurrent("reports a server that dies after starting, and what to check", async () => {
    const node = double();
    node.set("broken.nomad");
    const { status, stderr } = await node.run("start");
    expect(status).toBe(1);
    expect(stderr).toMatch(/journalctl -u nomad/);
  });
});

describe("a deploy to a running Nomad server", () => {
  test.concurrent(
    "keeps the old configuration during the parallel start step, and leaves the change to the one-at-a-time rollout",
    async () => {
      const node = await double().settled();
      const { status, restarts } = await node.run("start", newConfig);
      expect([status, restarts]).toEqual([0, []]);
      expect(node.read("etc/nomad.d/agent.json")).toContain('"min_heartbeat_ttl": "5s"');
    },
  );

  test.concurrent(
    "restarts the server in the parallel start step, without waiting for the rollout, if its TLS certificate has expired",
    async () => {
      const node = await double().settled();
      node.set(`expired.${node.self.address}`);
      expect(await node.run("start", newCertificate)).toMatchObject({ status: 0, restarts: ["nomad"] });
    },
  );

  test.concurrent(
    "fails the rollout step if a service replica stays down after the restart, but not if the replica was already down",
    async () => {
      const node = await double().settled();
      const instance = JSON.stringify({ Service: { Service: "gvfx-api-alloc" } });
      node.set("instances", `[${instance},${instance}]`);
      node.set("during-restart", `echo '[${instance}]' >"$DOUBLE_STATE/instances"`);
      expect(await node.run("turn", newConfig)).toMatchObject({
        status: 1,
        stderr: expect.stringContaining("gvfx-api-alloc (1 of 2)"),
      });
      expect(await node.run("turn")).toMatchObject({ status: 0, restarts: ["nomad"] });
    },
  );

  test.concurrent("raises tailscaled's priority without restarting it", async () => {
    const node = await double().settled();
    node.set("active.tailscaled");
    expect(await node.run("turn")).toMatchObject({
      status: 0,
      restarts: [],
      log: expect.arrayContaining(["renice -n -15 -g 7"]),
    });
    expect(node.read("etc/systemd/system/tailscaled.service.d/10-gvfx-priority.conf")).toContain("Nice=-15");
  });

  test.concurrent.each([
    ["witness", true, "1.9.0", 1],
    ["witness", true, "1.200.0", 0],
    ["witness", false, "1.9.0", 0],
    ["server-1", true, "1.9.0", 0],
  ])(
    "on the node %s (Vultr enabled: %s) with Tailscale %s installed, runs the Tailscale upgrade %i times",
    async (name, enabled, version, upgrades) => {
      const node = await double(name).settled();
      Object.assign(node.cluster, { env: { ...node.cluster.env, vultr: { enabled } } });
      node.set("package", `tailscale\t${version}\n`);
      const { status, log } = await node.run("turn");
      expect([status, log.filter((line) => line.includes("apt-get install")).length]).toEqual([0, upgrades]);
    },
  );

  test.concurrent("restarts no agent and writes no file if nothing changed", async () => {
    const node = await double().settled();
    const { status, restarts, output } = await node.run("turn");
    expect([status, restarts]).toEqual([0, []]);
    expect(output).not.toContain("wrote");
  });

  test.concurrent.each([
    ["Nomad's configuration", newConfig, ["nomad"]],
    ["a renewed certificate", newCertificate, ["nomad"]],
    ["Consul's configuration", newConsulConfig, ["consul"]],
    ["a guarded port", (bundle: string) => bundle.replace("tcp:5432", "tcp:5433"), ["gvfx-port-guard"]],
  ])("restarts only the agent that is affected by a change to %s", async (_, edit, expected) => {
    const node = await double().settled();
    const { status, restarts } = await node.run("turn", edit);
    expect([status, restarts]).toEqual([0, expected]);
    expect((await node.run("turn", edit)).restarts).toEqual([]);
  });

  test.concurrent("restores a file that was changed on the node", async () => {
    const node = await double().settled();
    node.write("etc/nomad.d/agent.json", "{}\n");
    expect((await node.run("turn")).restarts).toEqual(["nomad"]);
  });

  test.concurrent(
    "restarts the server if the previous deploy wrote the new configuration but failed to restart it",
    async () => {
      const node = await double().settled();
      node.set("broken.nomad");
      expect(await node.run("turn", newConfig)).toMatchObject({ status: 1, restarts: ["nomad"] });
      node.unset("broken.nomad");
      node.set("active.nomad");
      expect(await node.run("turn", newConfig)).toMatchObject({ status: 0, restarts: ["nomad"] });
    },
  );
});

describe("restarting a Nomad server is refused if it would put the quorum at risk", () => {
  test.concurrent.each([
    [
      "another server is not healthy",
      (node: NodeDouble) => node.unset("healthy.100.64.0.12"),
      /server-2 \(100\.64\.0\.12\)/,
    ],
    ["there is no leader", (node: NodeDouble) => node.unset("leader"), /leader/],
    ["a server has just joined and is no voter yet", (node: NodeDouble) => node.set("tolerance", "0"), /voters/],
    [
      "one of the three was removed",
      (node: NodeDouble) => node.set("peers.100.64.0.11", '["100.64.0.11:4647","100.64.0.12:4647"]'),
      / 2 servers .* 3\b/,
    ],
  ])("%s", async (_, failure, message) => {
    const node = await double().settled();
    failure(node);
    const { status, restarts, stderr } = await node.run("turn", newConfig);
    expect([status, restarts]).toEqual([1, []]);
    expect(stderr).toMatch(message);
    expect(node.read("etc/nomad.d/agent.json")).toContain('"min_heartbeat_ttl": "5s"');
  });

  test.concurrent(
    "unless the server is not a Raft peer: then it is restarted even though another server is unhealthy",
    async () => {
      const node = await double().settled();
      node.unset("peers.100.64.0.11");
      node.unset("healthy.100.64.0.12");
      // The next node is not touched until this one is healthy.
      expect(await node.run("turn", newConfig)).toMatchObject({ restarts: ["nomad"], status: 1 });
    },
  );
});

test.concurrent("a rollout step fails when the cluster does not become healthy", async () => {
  const node = await double().settled();
  node.set("tolerance", "0");
  const { status, stderr } = await node.run("turn");
  expect(status).toBe(1);
  expect(stderr).toMatch(/ 1 s: .*leader/);
});

test.concurrent(
  "a rollout step fails while Consul lists the node's Nomad server as unhealthy, because workload logins could not fetch Nomad's signing keys from it",
  async () => {
    const node = await double().settled();
    node.unset("consul");
    const { status, stderr } = await node.run("turn");
    expect(status).toBe(1);
    expect(stderr).toMatch(/Consul .*Nomad .*healthy/);
  },
);

test.concurrent("a Consul agent that does not join stops the rollout step before Nomad is changed", async () => {
  const node = await double().settled();
  node.unset("consul");
  const { status, restarts, stderr } = await node.run("turn", (bundle) => newConfig(newConsulConfig(bundle)));
  expect([status, restarts]).toEqual([1, ["consul"]]);
  expect(stderr).toMatch(/leader 1 s .*Nomad/);
});

describe("installing and configuring the Nomad binary", () => {
  const NOMAD = PINNED_VERSIONS.nomad;
  const ARCHIVE = `var/cache/gvfx-rollout/nomad_${NOMAD}.zip`;

  test.concurrent(
    "if the installed Nomad has another version, the configured one is downloaded, verified and installed before the restart",
    async () => {
      const node = await double().settled();
      node.set("downloads");
      node.write("usr/local/bin/nomad", NOMAD_PROGRAM.replace(NOMAD, "2.0.4"), 0o755);
      const { status, log, restarts } = await node.run("turn", newConfig);
      expect([status, restarts]).toEqual([0, ["nomad"]]);
      expect(log[0]).toBe(`download https://releases.hashicorp.com/nomad/${NOMAD}/nomad_${NOMAD}_linux_amd64.zip`);
      expect(node.read("usr/local/bin/nomad")).toBe(NOMAD_PROGRAM);
    },
  );

  test.concurrent("a configuration that Nomad rejects is not written, and the agent keeps running", async () => {
    const node = await double().settled();
    const rejects = `[ "$1 $2" != 'config validate' ] || { echo 'server unexpected keys retry_max'; exit 1; }\n`;
    node.write("usr/local/bin/nomad", NOMAD_PROGRAM.replace("\n", `\n${rejects}`), 0o755);
    const { status, stderr, restarts } = await node.run("turn", newConfig);
    expect([status, restarts]).toEqual([1, []]);
    expect(stderr).toMatch(/unexpected keys retry_max\. Fix: /);
    expect(node.read("etc/nomad.d/agent.json")).toContain('"min_heartbeat_ttl": "5s"');
  });

  test.concurrent(
    "a downloaded Nomad archive with the wrong checksum is deleted, and the installed binary is kept",
    async () => {
      const node = await double().settled();
      node.set("downloads");
      node.set("nomad.zip", `#!/bin/sh\necho 'Nomad v${NOMAD} with a surprise'\n`);
      node.write("usr/local/bin/nomad", NOMAD_PROGRAM.replace(NOMAD, "2.0.4"), 0o755);
      const { status, restarts, stderr } = await node.run("turn", newConfig);
      expect([status, restarts]).toEqual([1, []]);
      expect(stderr).toMatch(new RegExp(`nomad ${NOMAD} .*[0-9a-f]{64}.*[0-9a-f]{64}`));
      expect(node.has(ARCHIVE)).toBe(false);
      expect(node.read("usr/local/bin/nomad")).toContain("2.0.4");
    },
  );

  test.concurrent(
    "if the Nomad download fails, the error says where to put the archive, and the next run installs it from there",
    async () => {
      const node = double();
      node.write("usr/local/bin/nomad", "", 0o755);
      expect((await node.run("start")).stderr).toContain(`/${ARCHIVE}`);
      node.write(ARCHIVE, NOMAD_PROGRAM);
      expect(await node.run("start")).toMatchObject({
        status: 0,
        restarts: ["gvfx-port-guard", "consul", "gvfx-image-gc", "nomad"],
      });
    },
  );
});

describe("Consul's gossip key", () => {
  test.concurrent(
    "makes the deploy fail without changes if it is missing, and the error gives the command that installs it",
    async () => {
      const node = double("witness");
      node.delete("etc/consul.d/gossip.key");
      const { status, restarts, stderr } = await node.run("start");
      expect([status, restarts, node.has("etc/nomad.d")]).toEqual([1, [], false]);
      expect(stderr).toMatch(/ssh OTHER sudo cat .*gossip\.key \| ssh THIS/);
    },
  );

  test.concurrent.each(["", "not a key", "c2hvcnQ="])(
    "is rejected if it is %j, and nothing changes",
    async (content) => {
      const node = double();
      node.write("etc/consul.d/gossip.key", content);
      const { status, restarts, stderr } = await node.run("start");
      expect([status, restarts, node.has("etc/nomad.d")]).toEqual([1, [], false]);
      expect(stderr).toMatch(/gossip\.key .*16, 24 .*32 .*base64/);
    },
  );
});

test.concurrent(
  "a rollout step waits until the restarted server has been healthy for autopilot's stabilization time",
  async () => {
    const node = await double().settled();
    const before = Date.now();
    expect((await node.run("turn", newConfig, { stable: Duration.seconds(2) })).status).toBe(0);
    expect(Date.now() - before).toBeGreaterThan(1_000);
  },
);

test.concurrent(
  "the node's apply script prints no secret, passes none as an argument, and leaves none in its working folder",
  async () => {
    const node = double();
    const runs = [await node.run("start"), (node.formed(), await node.run("turn", newConfig)), await node.run("turn")];
    const commands = node.read("double-state/commands");
    for (const secret of ["SECRET", "a2V5LWtleS1"]) {
      for (const { output } of runs) expect(output).not.toContain(secret);
      expect(commands).not.toContain(secret);
    }
    // The token reached curl on standard input.
    expect(node.read("double-state/asked")).toContain('header = "X-Consul-Token: SECRET-nomad-server-1"');
    expect(node.has(".gvfx-rollout/bundle")).toBe(false);
    expect(APPLY_SCRIPT_BODY).not.toMatch(/set -\w*x/);
  },
);

test.concurrent(
  "the node's apply script contains no interpolation or directive syntax that Terraform would evaluate",
  async () => {
    expect(() => assertNoTerraformTemplate("the script", APPLY_SCRIPT_BODY)).not.toThrow();
    expect(() => assertNoTerraformTemplate("the script", "a=${b}")).toThrow("the script");
    expect(() => assertNoTerraformTemplate("the script", "curl -w '%{http_code}'")).toThrow("the script");
  },
);
