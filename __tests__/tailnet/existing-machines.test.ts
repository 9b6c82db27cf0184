/** The policy for three machines that are in use already: their own Consul servers, no Vault, a laptop as legacy. */
import { tailnetMachines } from "../../constructs/tailnet/parties";
import { renderedPolicy, tailnetPolicy } from "../../constructs/tailnet/policy";
import { mayReach } from "../../constructs/tailnet/may-reach";
import { policyErrors } from "../../constructs/tailnet/policy-errors";
import { requiredScopes, requiredTags } from "../../constructs/tailnet/requirements";
import type { EnvironmentInput } from "../../environments/schema";
import { planConnectionAttempts, identifyLocalHost } from "../../scripts/drill/access/attempts";
import { colocated } from "../environments/support/colocated";
import { COLOCATED, PRODUCTION, productionWith, synthesize, tailnetEnvironment } from "./support/stack";

const POLICY = tailnetPolicy(COLOCATED);
const MACHINES = tailnetMachines(COLOCATED);
const NODES = MACHINES.slice(0, 3);
const [OPERATORS, USERS] = ["group:gvfx-operators", "group:gvfx-users"];
const [LAPTOP, CLIENT] = ["100.64.0.31", "100.64.0.14"];

const colocatedWith = (section: "tailnet" | "consul", change: object) =>
  tailnetEnvironment({ ...colocated, [section]: { ...colocated[section], ...change } } as EnvironmentInput);
const reaches = (from: readonly string[], to: readonly string[], path: string): boolean => {
  const [proto, port] = path.split(":") as ["tcp" | "udp", string];
  return from.some((src) => to.some((dst) => mayReach(POLICY, src, dst, proto, Number(port))));
};

test.each([
  ["as it is", COLOCATED],
  ["derived tags", colocatedWith("tailnet", { tags: undefined })],
  ["a tagged legacy host", colocatedWith("tailnet", { legacyIdentity: "tag" })],
  ["a review tag", colocatedWith("tailnet", { reviewTag: "tag:review" })],
  ["a tag on the Consul servers", colocatedWith("tailnet", { consulTag: "tag:consul" })],
  ["a Consul server elsewhere", colocatedWith("consul", { servers: ["100.64.0.11", "100.64.0.12", "100.64.0.21"] })],
  ["separate servers without tags", productionWith({ consulTag: undefined, vaultTag: undefined })],
  ["separate servers and a laptop", productionWith({ legacyIdentity: "user" })],
])("the policy passes validation: %s", (_name, environment) => {
  const policy = tailnetPolicy(environment);
  expect(policyErrors(policy)).toEqual([]);
  expect(JSON.stringify(renderedPolicy(policy))).not.toMatch(/undefined|null/);
});

test.each([0, 1, 2, 3, 4, 5, 6, 7])(
  "cluster and operator connections stay allowed while only some nodes are tagged (bitmask of tagged nodes: %i)",
  (mask) => {
    const nodes = NODES.map(({ address, known }, i) => [address, ...(mask & (1 << i) ? known : [])]);
    const gossip = ["tcp:8301", "udp:8301"];
    const peers = [...gossip, "tcp:8300", "tcp:8302", "udp:8302", "tcp:8500", "tcp:4647", "tcp:4648", "udp:4648"];
    const lost = nodes.flatMap((node) => [
      ...nodes.flatMap((peer) => peers.filter((path) => !reaches(peer, node, path))),
      ...["tcp:22", "tcp:4646", "tcp:8500"].filter((path) => !reaches([OPERATORS], node, path)),
      ...[...gossip, "tcp:4647", "tcp:8300"].filter((path) => !reaches([CLIENT], node, path)),
      ...gossip.filter((path) => !reaches(node, [CLIENT], path)),
      ...["tcp:8500"].filter((path) => !reaches([LAPTOP], node, path)),
    ]);
    expect(lost).toEqual([]);
  },
);

test.each([
  [USERS, ["tcp:22", "tcp:8500", "tcp:8300", "tcp:4646", "tcp:5432"]],
  [CLIENT, ["tcp:22", "tcp:4646", "tcp:4648", "tcp:5432", "tcp:3210", "tcp:20000"]],
  [LAPTOP, ["tcp:22", "tcp:4646", "tcp:8300", "tcp:9000"]],
])("the tailnet policy denies the source %s access to the ports %j on the data node", (src, paths) => {
  expect(paths.filter((path) => reaches([src], [NODES[0].address, ...NODES[0].known], path))).toEqual([]);
});

test("Consul's API is granted on the port of consul.address", () => {
  const policy = tailnetPolicy(colocatedWith("consul", { address: "http://100.64.0.11:18500" }));
  expect(policyErrors(policy)).toEqual([]);
  for (const src of [OPERATORS, LAPTOP, "tag:gvfx-app"])
    expect(mayReach(policy, src, "100.64.0.13", "tcp", 18_500)).toBe(true);
});

test("when the operator's laptop is the legacy host, the policy's tests do not expect operators to be denied the legacy host's ports", () => {
  const { tests, tagOwners } = renderedPolicy(POLICY);
  const denied = tests.filter(({ src }) => src === OPERATORS).flatMap(({ deny = [] }) => deny);
  expect(denied).toContain("tag:gvfx-db:9000");
  expect(denied).not.toContain("tag:gvfx-db:5432");
  expect(JSON.stringify([tests, tagOwners])).not.toContain("tag:gvfx-legacy");
});

test("the foundation stack gives all three existing machines the configured tags, and creates no auth key", () => {
  expect(requiredTags(COLOCATED).map(({ name, tags, taggedBy }) => [name, taggedBy, ...tags].join(" "))).toEqual([
    "server-1 foundation tag:nomad-server tag:nomad-client tag:gvfx-app tag:gvfx-db",
    "server-2 foundation tag:nomad-server tag:nomad-client tag:gvfx-app",
    "witness foundation tag:nomad-server tag:gvfx-witness",
  ]);
  const { resource } = synthesize(COLOCATED);
  expect(Object.keys(resource.tailscale_device_tags)).toHaveLength(3);
  expect(resource.tailscale_tailnet_key).toBeUndefined();
  expect(requiredScopes(COLOCATED)).toEqual(["policy_file", "devices:core", "dns"]);
  expect(requiredScopes(PRODUCTION)).toContain("auth_keys");
});

test("an environment that gives two roles the same tag in tailnet.tags is refused", () => {
  const tags = { server: "tag:nomad", client: "tag:nomad", app: "tag:app", db: "tag:db" };
  expect(() => colocatedWith("tailnet", { tags })).toThrow(/tailnet\.tags/);
});

test("an operator's login must be an email address, a GitHub or passkey login, or a headscale user name", () => {
  const operators = ["a@example.com", "Some-One@github", "b@passkey", "c@"];
  expect(tailnetPolicy(productionWith({ operators })).groups[OPERATORS]).toEqual(operators);
  for (const login of ["nobody", "a@gitub", "@github", "a b@github"])
    expect(() => productionWith({ operators: [login] })).toThrow(/name@github/);
});

describe("the drill that tests tailnet access between machines", () => {
  const operator = { name: "this machine", address: "", known: [OPERATORS] };
  const attempts = (from: (typeof MACHINES)[number]): Record<string, boolean> =>
    Object.fromEntries(
      planConnectionAttempts(POLICY, from, MACHINES, [OPERATORS, USERS]).map(({ to, port, granted }) => [
        `${to.name}:${port}`,
        granted,
      ]),
    );

  test("lists each machine once", () => {
    expect(MACHINES.map(({ name }) => name)).toEqual(["server-1", "server-2", "witness", "legacy", "client-1"]);
  });

  test("expects access that is granted by IP address to succeed, and skips ports that the operator's own rules may allow", () => {
    const fromOperator = attempts(operator);
    expect(fromOperator).toMatchObject({ "witness:8500": true, "legacy:22": true, "server-1:5432": false });
    expect(fromOperator).not.toHaveProperty(["legacy:9"]);
    const fromLaptop = attempts(MACHINES[3]);
    expect(fromLaptop).toMatchObject({ "server-1:5432": true, "server-1:9000": false });
    expect(fromLaptop).not.toHaveProperty(["server-1:22"]);
  });

  test("run on the legacy laptop, expects the access of both the operator and the legacy host", () => {
    expect(attempts(identifyLocalHost(operator, MACHINES, ["127.0.0.1", LAPTOP]))).toMatchObject({
      "server-1:22": true,
      "server-1:5432": true,
      "server-1:9000": false,
    });
  });
});
