/** A node belongs to one environment: the real ownership check and apply script, on the node double. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { caDouble } from "./support/cluster";
import { NodeDouble } from "./support/node-double";

const OWNER = "var/lib/gvfx-rollout/owner";
const CA = "etc/nomad.d/tls/ca.pem";
const [OWN_CA, NEXT_CA, OTHER_CA] = ["AUTHORITY", "NEXT", "OTHER"].map(caDouble);

let node: NodeDouble;
beforeEach(() => (node = new NodeDouble()));
afterEach(() => node.remove());

const files = () =>
  readdirSync(node.root, { recursive: true, encoding: "utf8" })
    .filter((path) => !path.startsWith("double-state") && statSync(join(node.root, path)).isFile())
    .map((path) => [path, node.read(path)]);

/** Asserts that the check and every mode refuse without a change. Returns the check's error. */
async function expectRefusal(deployer: NodeDouble["deployer"], reason: string): Promise<string> {
  node.deployer = deployer;
  const before = files();
  const results = [await node.checkOwnership()];
  for (const mode of ["prepare", "start", "turn"] as const) results.push(await node.run(mode));
  for (const result of results)
    expect(result).toMatchObject({ status: 1, log: [], stderr: expect.stringContaining(reason) });
  expect(files()).toEqual(before);
  return results[0].stderr;
}

async function expectDeploy(deployer: NodeDouble["deployer"]): Promise<void> {
  node.deployer = deployer;
  for (const step of [() => node.checkOwnership(), () => node.run("start"), () => node.run("turn")])
    expect(await step()).toMatchObject({ status: 0, stderr: "" });
  expect(node.read(OWNER)).toContain(`\nenvironment=${deployer.name ?? "production"}\n`);
  expect(node.read(CA)).toBe(deployer.ca ?? OWN_CA);
}

/** Runs the command at the end of an error's Fix. */
async function runFix(error: string): Promise<void> {
  expect(await node.shell(/: sudo (.*)\n$/.exec(error)![1])).toMatchObject({ status: 0, stderr: "" });
}

/** Leaves the node as release 1.3.0 did: the same files, and an owner file without a name. */
async function settleAsEarlierRelease(): Promise<void> {
  await node.settled();
  node.write(OWNER, "tv-goldviewfx-platform\n");
}

test.each([
  ["another name", { name: "staging", ca: OTHER_CA }, 'belongs to the environment "production", not to "staging"'],
  ["the same name and a fresh state", { ca: OTHER_CA }, 'belongs to another "production"'],
  ["another name and the same state", { name: "staging" }, 'whose Terraform state "staging" uses'],
])("a deployed node refuses an environment with %s", async (_, deployer, reason) => {
  await node.settled();
  await expectRefusal(deployer, reason);
  await expectDeploy({});
});

test("a node of release 1.3.0 is taken over by the environment whose CA it has, and by no other", async () => {
  await settleAsEarlierRelease();
  await expectRefusal({ name: "staging", ca: OTHER_CA }, "a cluster with another CA");
  await expectRefusal({ ca: OTHER_CA }, "a cluster with another CA");
  node.deployer = {};
  expect(await node.run("turn")).toMatchObject({ status: 0, restarts: [] });
  await expectRefusal({ name: "staging" }, '"production"');
});

test("a node of release 1.3.0 refuses an environment with another nomad.configDir", async () => {
  await settleAsEarlierRelease();
  node.cluster.env.nomad.configDir = "/etc/staging.d";
  await expectRefusal({ name: "staging", ca: OTHER_CA }, "a cluster with another CA");
});

test("a first deploy that stopped before it installed the CA resumes, and no other takes its node", async () => {
  node.set("broken.consul");
  expect([(await node.run("start")).status, node.has(CA)]).toEqual([1, false]);
  node.unset("broken.consul");
  const error = await expectRefusal({ ca: OTHER_CA }, 'another "production"');
  // During an adoption or after its rollback, the node's Nomad is the operator's.
  expect(error).not.toMatch(/systemctl|mv /);
  node.formed();
  await expectDeploy({});
});

test("a node follows the steps of a CA rotation, and then refuses a state from before it", async () => {
  await node.settled();
  await expectDeploy({ ca: OWN_CA + NEXT_CA });
  await expectDeploy({ ca: NEXT_CA });
  await expectRefusal({ ca: OWN_CA }, 'another "production"');
});

test("a renamed environment takes its node after the printed command, which admits no other CA", async () => {
  await node.settled();
  await runFix(await expectRefusal({ name: "live" }, "renamed"));
  await expectRefusal({ name: "staging", ca: OTHER_CA }, "another CA");
  await expectDeploy({ name: "live" });
});

test("the printed command releases a node: it stops Nomad, and sets its data aside", async () => {
  await node.settled();
  node.write("var/lib/nomad/server/raft/raft.db", "jobs");
  const staging = { name: "staging", ca: OTHER_CA };
  await runFix(await expectRefusal(staging, "release it"));
  expect(node.has("double-state/active.nomad")).toBe(false);
  const [kept, ...more] = readdirSync(join(node.root, "var/lib/nomad"));
  expect([node.read(`var/lib/nomad/${kept}/raft/raft.db`), more]).toEqual(["jobs", []]);
  await expectDeploy(staging);
  expect(node.has("var/lib/nomad/server/raft")).toBe(false);
});

test.each(["start", "turn"] as const)(
  "%s does not restart an agent that presents another CA's certificate",
  async (mode) => {
    await node.settled();
    node.delete(CA);
    node.write(OWNER, "tv-goldviewfx-platform\n");
    node.set(
      `expired.${node.self.address}`,
      "curl: (60) SSL certificate problem: unable to get local issuer certificate\n",
    );
    const before = files();
    expect(await node.run(mode)).toMatchObject({
      status: 1,
      log: [],
      stderr: expect.stringContaining("from another CA"),
    });
    expect(files()).toEqual(before);
  },
);
