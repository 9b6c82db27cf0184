/** The apply script on nodes that it did not create, and on those of earlier releases. */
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
])("refuses a hand-started %s: %s", async (program, command) => {
  node.set("processes", `4026 812 ${command}\n`);
  await expectRefusal(`a running ${program} agent (pid 812)`);
});

test.each([
  "etc/systemd/system/nomad.service",
  "etc/systemd/system/consul.service",
  "etc/nomad.d/tls/ca.pem",
  "var/lib/nomad/server/raft",
  "var/lib/nomad/client/state.db",
  "var/lib/consul/raft",
  "opt/nomad/data/server/raft",
])("refuses a node with a stopped foreign installation, detected by %s", async (path) => {
  node.write(path, "theirs");
  await expectRefusal(path);
});

test("refuses a packaged unit", async () => {
  node.set("unit.nomad.service", "/usr/lib/systemd/system/nomad.service\n");
  await expectRefusal("/usr/lib/systemd/system/nomad.service");
});

test("refuses when processes cannot be listed", async () => {
  node.unset("processes");
  await expectRefusal("procps");
});

test("refuses an agent that was started by hand in place of ours", async () => {
  await node.settled();
  node.unset("active.nomad");
  node.set("processes", "4026 812 nomad agent -dev\n");
  await expectRefusal("pid 812");
});

test("ignores CLI calls, and agents in containers with their own network", async () => {
  node.set("processes", "4026 5 nomad status\n4026 6 grep nomad agent\n4099 7 consul agent -dev\n");
  expect((await node.run("start")).status).toBe(0);
});

test("marks the node before its first change, so an interrupted deploy resumes", async () => {
  node.set("broken.consul");
  expect((await node.run("start")).status).toBe(1);
  expect(node.has(`${STATE}/owner`)).toBe(true);
  node.unset("broken.consul");
  expect((await node.run("start")).status).toBe(0);
});

test.each([
  ["finished", ["owner"]],
  ["interrupted", ["owner", "nomad", "consul"]],
])("upgrades and marks a node after an earlier release's %s deploy", async (_, absent) => {
  await node.settled();
  for (const name of absent) node.delete(`${STATE}/${name}`);
  node.set("processes", "4026 7 /usr/local/bin/nomad agent -config=/etc/nomad.d/agent.json\n");
  expect((await node.run("turn")).status).toBe(0);
  expect(node.has(`${STATE}/owner`)).toBe(true);
});
