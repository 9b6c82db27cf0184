/** The apply script on nodes that it did not create. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { NodeDouble } from "./support/node-double";

const STATE = "var/lib/gvfx-rollout";
let node: NodeDouble;
beforeEach(() => (node = new NodeDouble()));
afterEach(() => node.remove());

const files = () =>
  readdirSync(node.root, { recursive: true, encoding: "utf8" })
    .filter((path) => !path.startsWith("double-state") && statSync(join(node.root, path)).isFile())
    .map((path) => [path, node.read(path)]);

async function expectRefusal(finding: string) {
  const before = files();
  for (const mode of ["start", "turn"] as const) {
    const { status, stderr, log } = await node.run(mode);
    expect([status, log]).toEqual([1, []]);
    expect(stderr).toContain(finding);
    expect(stderr).not.toContain("SECRET");
  }
  expect(files()).toEqual(before);
}

test.each([
  ["nomad", "./nomad agent -dev"],
  ["nomad", "/opt/bin/nomad_1.9 agent -config /srv/nomad"],
  ["consul", "consul agent -server -encrypt=SECRET"],
])(
  "the deploy refuses to change a node that runs a manually started %s agent with the command line: %s",
  async (program, command) => {
    node.set("processes", `4026 812 ${command}\n`);
    await expectRefusal(`a running ${program} agent (pid 812)`);
  },
);

test.each([
  "etc/systemd/system/nomad.service",
  "etc/systemd/system/consul.service",
  "etc/nomad.d/tls/ca.pem",
  "var/lib/nomad/server/raft",
  "var/lib/nomad/client/state.db",
  "var/lib/consul/raft",
  "opt/nomad/data/server/raft",
])(
  "the deploy refuses to change a node with a stopped Nomad or Consul that it did not install, detected by the file %s",
  async (path) => {
    node.write(path, "theirs");
    await expectRefusal(path);
  },
);

test("the deploy refuses to change a node whose nomad.service unit was installed by an OS package", async () => {
  node.set("unit.nomad.service", "/usr/lib/systemd/system/nomad.service\n");
  await expectRefusal("/usr/lib/systemd/system/nomad.service");
});

test("the deploy refuses to change a node if it cannot list the processes to look for existing agents", async () => {
  node.unset("processes");
  await expectRefusal("procps");
});

test("the deploy refuses to change a node that it manages if a manually started Nomad agent replaces the systemd service", async () => {
  await node.settled();
  node.unset("active.nomad");
  node.set("processes", "4026 812 nomad agent -dev\n");
  await expectRefusal("pid 812");
});

test("the check for existing agents ignores nomad CLI processes, and agents in containers with their own network namespace", async () => {
  node.set("processes", "4026 5 nomad status\n4026 6 grep nomad agent\n4099 7 consul agent -dev\n");
  expect((await node.run("start")).status).toBe(0);
});

test("the deploy writes an ownership marker file before its first change, so that it can be rerun after a failure", async () => {
  node.set("broken.consul");
  expect((await node.run("start")).status).toBe(1);
  expect(node.has(`${STATE}/owner`)).toBe(true);
  node.unset("broken.consul");
  expect((await node.run("start")).status).toBe(0);
});
