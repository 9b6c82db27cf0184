/** Tests who reaches the environment's `services`: the tailnet policy, its merge, the port guard and doctor's ports. */
import { listGuardedPorts } from "../../constructs/cluster/port-guard";
import { mergePlatformEntriesIntoPolicy } from "../../constructs/tailnet/candidate";
import { mayReach } from "../../constructs/tailnet/may-reach";
import { tailnetPolicy } from "../../constructs/tailnet/policy";
import { policyErrors } from "../../constructs/tailnet/policy-errors";
import { buildNodePortAllowlists } from "../../constructs/tailnet/ports";
import { production } from "../../environments/example";
import type { EnvironmentError } from "../../environments/parse";
import type { EnvironmentInput } from "../../environments/schema";
import { requiredPorts } from "../../scripts/health/doctor/checks/node-ports";
import { colocated } from "../environments/support/colocated";
import { dataNode, otherNode } from "../health/doctor/doubles/facts";
import { PRODUCTION, productionWith, tailnetEnvironment } from "./support/stack";

const [USERS, OPERATORS, APP] = ["group:gvfx-users", "group:gvfx-operators", "tag:gvfx-app"];
const services: EnvironmentInput["services"] = {
  redis: { image: "redis:8", port: 6379, volume: "/data", reachableBy: ["operators"] },
  wiki: { image: "wiki:1", port: 80, hostPort: 8080, reachableBy: ["users"] },
  both: { image: "both:1", port: 7000, reachableBy: ["users", "operators"] },
  queue: { image: "queue:1", port: 5672 },
  bot: { image: "bot:1" },
};
const ENV = tailnetEnvironment({ ...production, services });
const POLICY = tailnetPolicy(ENV);

test.each([
  [6379, [APP, OPERATORS]],
  [8080, [APP, USERS]],
  [7000, [APP, OPERATORS, USERS]],
  [5672, [APP]],
  [80, []],
])("port %d admits only %j, by the platform's grants and by the operator's", (port, sources) => {
  const [node] = POLICY.devices;
  const admitted = [...new Set(POLICY.grants.flatMap(({ src }) => src))].filter((src) =>
    [...node.tags, node.address!].some((dst) => mayReach(POLICY, src, dst, "tcp", port)),
  );
  expect(admitted.sort()).toEqual([...sources].sort());
  const guarded = buildNodePortAllowlists(ENV, POLICY)[0].ports.find(({ low }) => low === port)?.allowed ?? [];
  expect(guarded.filter((src) => /^(group|tag):/.test(src)).sort()).toEqual([...sources].sort());
});

test.each([
  ["the example", ENV],
  ["Consul on the nodes", tailnetEnvironment({ ...colocated, services })],
  ["every member a user", productionWith({ userGroup: "autogroup:member" }, { services })],
  [
    "a review tag and an untagged legacy host",
    productionWith({ reviewTag: "tag:ci", legacyIdentity: "user" }, { services }),
  ],
])("with %s, the policy passes its own tests, which cover each grant", (_, env) => {
  expect(policyErrors(tailnetPolicy(env))).toEqual([]);
});

test.each([
  [USERS, 6379],
  [OPERATORS, 5672],
  [OPERATORS, 8080],
  ["tag:gvfx-legacy", 6379],
  ["tag:gvfx-witness", 7000],
  ["tag:gvfx-stranger", 8080],
])("a policy test fails if a grant opens to %s the port %d", (src, port) => {
  const grants = [...POLICY.grants, { src: [src], dst: [APP], ip: [`tcp:${port}`], purpose: "planted" }];
  expect(policyErrors({ ...POLICY, grants })).toContainEqual(
    expect.stringContaining(`${src} must not reach ${APP}:${port}`),
  );
});

test("removing the blocks leaves none of their grants or tests in the live policy", () => {
  const live = mergePlatformEntriesIntoPolicy(ENV, { grants: [] });
  expect(JSON.stringify(live)).toContain("tcp:6379");
  expect(mergePlatformEntriesIntoPolicy(PRODUCTION, live)).toEqual(
    mergePlatformEntriesIntoPolicy(PRODUCTION, { grants: [] }),
  );
});

test("the merge does not delete the operator's earlier grant for a service's port", () => {
  const own = { src: [OPERATORS], dst: [APP], ip: ["tcp:6379", "tcp:9999"] };
  expect(mergePlatformEntriesIntoPolicy(ENV, { grants: [own] }).grants).toContainEqual(own);
});

test("the app nodes guard each host port against the LAN, and doctor checks it where the service may run", () => {
  const guarded = (role: "app" | "witness") => listGuardedPorts(ENV, { name: "any", role }).map(({ low }) => low);
  expect(guarded("app")).toEqual(expect.arrayContaining([6379, 8080, 7000, 5672]));
  expect(guarded("witness")).not.toContain(6379);
  const required = (node: typeof dataNode) =>
    requiredPorts(ENV, node).flatMap(({ by, port }) => (by.startsWith("services.") ? port : []));
  expect([required(dataNode), required(otherNode)]).toEqual([
    [6379, 8080, 7000, 5672],
    [8080, 7000, 5672],
  ]);
});

const onNode = {
  ...production.legacy,
  host: { ...production.legacy.host, node: "server-1", tailnetAddress: production.nodes[0].tailnetAddress },
  ports: { frontend: 13_000, api: 18_787, rlService: 19_101 },
};
test.each<[string, number, object?]>([
  ["the platform's Postgres", 5432],
  ["the frontend, which users reach", 3000],
  ["the metrics page", 9090],
  ["Nomad", 4646],
  ["SSH", 22],
  ["the dynamic range, which operators reach", 27_017],
  ["another service", 6379],
  ["a legacy process on a node", 18_787, { legacy: onNode }],
])("a host port of %s is refused, with a free one as the fix", (_, port, more = {}) => {
  const parse = (hostPort?: number) => {
    try {
      tailnetEnvironment({ ...production, ...more, services: { ...services, x: { image: "x:1", port, hostPort } } });
      return [];
    } catch (error) {
      return (error as EnvironmentError).findings;
    }
  };
  expect(parse()).toMatchObject([{ path: "services.x.hostPort" }]);
  expect(parse(Number(parse()[0].example))).toEqual([]);
});
