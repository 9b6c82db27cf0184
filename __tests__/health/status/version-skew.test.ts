/** Which versions of a system job `gvfx status` and a deploy's health check report, against a double of Nomad. */
import { findDeployProblems } from "../../../scripts/health/post-deploy-check";
import { observePlatform } from "../../../scripts/health/status/observation";
import type { ObservedPlatform } from "../../../scripts/health/status/report";
import { NomadClient } from "../../../scripts/systems/nomad/client";
import { buildLeaseCommandHints } from "../../../scripts/worker/lease-access";
import { double, type Answer } from "../../guardian/support/doubles";
import { GatewayRolloutDouble } from "../../guardian/support/gateway-rollout";
import { environment } from "../../jobs/support/example-environment";
import { help, platform, status } from "./support/observed";

const NOW = Date.now();
const LONG_AGO = NOW - 3_600_000;
const expected = { ...platform.expected, nodes: ["server-1", "server-2"] };

let gateway: GatewayRolloutDouble;
let secondNode: object;
let refused: string | undefined;
beforeEach(() => {
  [gateway, secondNode, refused] = [new GatewayRolloutDouble(), {}, undefined];
});

function answerAsNomad({ path }: { path: string }): Answer {
  const ready = { Status: "ready", SchedulingEligibility: "eligible", Drain: false };
  const lists: Record<string, unknown> = {
    "/v1/status/leader": '"127.0.0.1:4647"',
    "/v1/agent/members": { Members: [{ Name: "server-1.global", Addr: "127.0.0.1", Status: "alive" }] },
    "/v1/nodes": expected.nodes.map((Name, at) => ({ ID: Name, Name, ...ready, ...(at === 1 && secondNode) })),
    "/v1/jobs": [{ ID: gateway.job.ID, ParentID: "" }],
    "/v1/allocations": gateway.allocations,
  };
  if (refused && path.endsWith(refused)) return { status: 403 };
  return path in lists ? { status: 200, body: lists[path] } : gateway.answer(path);
}

async function observe(): Promise<ObservedPlatform> {
  const server = await double(answerAsNomad);
  const unused = (): never => {
    throw new Error("not part of this test");
  };
  const { nomad } = await observePlatform({
    nomad: () => new NomadClient({ addresses: [server.url], namespace: "gvfx", token: "reader" }),
    consul: unused,
    lease: unused,
    unleased: unused,
    gateways: [],
    expected,
    leaseCommands: buildLeaseCommandHints(environment),
  }).finally(() => server.close());
  return { ...platform, nomad, expected };
}

const updateFirstNode = (at: number, deployment = "running"): GatewayRolloutDouble =>
  gateway.deploy(at, deployment).beginUpdate("server-1", at).finishUpdate("server-1");

test.each<[string, () => unknown, string[]]>([
  ["one version on both nodes", () => undefined, []],
  ["a rolling update", () => updateFirstNode(NOW), []],
  ["a slow update whose last step has just begun", () => updateFirstNode(LONG_AGO).beginUpdate("server-2", NOW), []],
  ["a returned node that is being updated", () => gateway.leaveOutdated().beginUpdate("server-2", NOW), []],
  ["an unreachable node", () => [gateway.leaveOutdated(), (secondNode = { Status: "disconnected" })], []],
  ["a stopped job", () => (gateway.leaveOutdated().job.Stop = true), []],
  ["a version without a deployment", () => gateway.leaveOutdated(), ["server-2 no-deployment"]],
  ["a node that a deployment missed", () => updateFirstNode(NOW, "successful"), ["server-2 no-deployment"]],
  [
    "two nodes on one old version",
    () => (gateway.job.Version = 1),
    ["server-1 no-deployment", "server-2 no-deployment"],
  ],
  ["a failed deployment", () => updateFirstNode(NOW, "failed"), ["server-2 failed"]],
  ["a paused deployment that goes on", () => updateFirstNode(NOW, "paused"), []],
  ["a paused deployment that stalls", () => updateFirstNode(LONG_AGO, "paused"), ["server-2 stuck"]],
  ["a stalled deployment", () => updateFirstNode(LONG_AGO), ["server-2 stuck"]],
  ["an endless stop", () => updateFirstNode(LONG_AGO).beginUpdate("server-2", LONG_AGO), ["server-2 not-stopping"]],
  ["a draining node", () => [gateway.leaveOutdated(), (secondNode = { Drain: true })], ["server-2 draining"]],
  [
    "an ineligible node",
    () => [gateway.leaveOutdated(), (secondNode = { SchedulingEligibility: "ineligible" })],
    ["server-2 no-deployment"],
  ],
])("the outdated nodes of %s", async (_, arrange, faults) => {
  arrange();
  const { nomad } = await observe();
  if ("error" in nomad) throw new Error(nomad.error);
  expect((nomad.value.jobs[0].versionSkew ?? []).map(({ node, cause }) => `${node} ${cause}`)).toEqual(faults);
});

test("an outdated node fails status and a deploy's health check, and its page is not listed again", async () => {
  gateway.leaveOutdated();
  const seen = await observe();
  const problem = {
    what: "gvfx-gateway runs version 0 on server-2 instead of version 2 (server-1 runs version 2), and no deployment is updating it",
    help: help.evaluation("gvfx-gateway"),
    pages: ["version-skew:gvfx-gateway:server-2"],
  };
  const page = { id: "version-skew:gvfx-gateway", severity: "critical", summary: `${problem.what}. Fix: …` };
  expect(status(seen, { pages: { value: [{ ...page, conditions: {} }] } }).problems).toEqual([problem]);
  const countProblems = (...nodes: string[]): number => {
    const rank = { severity: "critical", level: 0 } as const;
    const conditions = Object.fromEntries(nodes.map((node) => [`${page.id}:${node}`, rank]));
    return status(seen, { pages: { value: [{ ...page, conditions }] } }).problems.length;
  };
  expect([countProblems("server-2"), countProblems("server-1", "server-2")]).toEqual([1, 2]);
  expect(findDeployProblems(seen, help)).toEqual([problem]);
});

test("a rolling update fails neither status nor a deploy's health check", async () => {
  updateFirstNode(NOW);
  const seen = await observe();
  expect([status(seen).problems, findDeployProblems(seen, help)]).toEqual([[], []]);
});

test("a deployment that cannot be read does not count as progress", async () => {
  updateFirstNode(NOW);
  refused = "/deployment";
  expect(status(await observe()).problems).toMatchObject([{ what: expect.stringContaining("403") }]);
});
