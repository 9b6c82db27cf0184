/** Nodes that already run Consul and Nomad, from doubled facts. */
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { checkNomadAdoptionPlan } from "../../../scripts/health/doctor/checks/adoption";
import { checkNoUnmanagedNomadOrConsul } from "../../../scripts/health/doctor/checks/node-ownership";
import { checkRequiredPortsFree } from "../../../scripts/health/doctor/checks/node-ports";
import type { ListeningSocket } from "../../../scripts/health/doctor/probe/facts";
import { needsConsulGossipKeyAndCa, buildProbePlan } from "../../../scripts/health/doctor/probe/plan";
import { planAdoptionFromNodeReports } from "../../../scripts/deploy/adopt/plan";
import { colocated } from "../../environments/support/colocated";
import { dataNode, env as separate, facts, otherNode } from "./doubles/facts";

const env = parseEnvironment("production", colocated);
const notAdopting = { ...env, nomad: { ...env.nomad, adopt: undefined } };

test.each<[string, number, string, Environment, string]>([
  ["consul", 8500, "its own agent", env, "pass"],
  ["consul", 8500, "separate servers", separate, "fail"],
  ["nomad", 4646, "adoption", env, "pass"],
  ["nomad", 4646, "no adoption", notAdopting, "fail"],
  ["dnsmasq", 53, "its own agent", env, "fail"],
  ["docker-proxy", env.ports.postgres, "adoption", env, "fail"],
])(
  "the port check accepts %s on port %d only if it is an existing agent that the platform reuses (setup: %s, case %#)",
  (program, port, _layout, environment, verdict) => {
    const listeners: ListeningSocket[] = [{ protocol: "tcp", address: "*", port, program }];
    expect(checkRequiredPortsFree(environment, dataNode, facts({ listeners })).verdict).toBe(verdict);
  },
);

test("on existing machines, the node probe looks for no Vault, gossip key or Consul CA, and treats the existing Nomad and Consul as expected", () => {
  const { files, endpoints, gossipKeyFile, ownership } = buildProbePlan(env, dataNode);
  expect(files.filter((path) => /consul|vault/.test(path))).toEqual([]);
  expect(endpoints.map(({ port }) => port)).not.toContain(8200);
  expect(gossipKeyFile).toBeUndefined();
  expect(ownership).toMatchObject({ adopt: "yes", existing_consul: "yes" });
});

test("when the witness node is created on Vultr, only the data node must supply Consul's gossip key and CA files", () => {
  const withNewWitness = { ...env, vultr: separate.vultr };
  expect([dataNode, otherNode].map((node) => needsConsulGossipKeyAndCa(withNewWitness, node))).toEqual([true, false]);
});

test("a Nomad agent that the platform does not manage fails the check, and the fix suggests the nomad.adopt setting", () => {
  expect(checkNoUnmanagedNomadOrConsul(facts({ foreign: ["a running nomad agent (pid 7)"] }))).toMatchObject({
    verdict: "fail",
    fix: expect.stringContaining("nomad.adopt"),
  });
});

test("the check for adopting an existing Nomad cluster lists its jobs, and fails with the cause and fix if a node reports a problem", () => {
  const survey = ["agent\t2.0.5\tnomad.service\tserver-1", "job\tdefault/reports"];
  expect(checkNomadAdoptionPlan(planAdoptionFromNodeReports(env, { "server-1": survey }))).toMatchObject({
    verdict: "pass",
    detail: expect.stringContaining("default/reports"),
  });
  expect(
    checkNomadAdoptionPlan(planAdoptionFromNodeReports(env, { witness: [...survey, "problem\tno leader\tStart it"] })),
  ).toMatchObject({
    verdict: "fail",
    detail: expect.stringContaining("witness: no leader"),
    fix: "Start it",
  });
});
