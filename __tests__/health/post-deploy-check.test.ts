/** Which observations pass the first deploy's health check. */
import { findDeployProblems } from "../../scripts/health/post-deploy-check";
import type { ObservedPlatform } from "../../scripts/health/status/report";
import { createCommandHints } from "../../scripts/systems/connect";
import { assessLease } from "../../scripts/worker/assess";
import { buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import type { LeaseObservation } from "../../scripts/worker/read-lease";
import { environment } from "../jobs/support/example-environment";

function beforeCutover(unleased: LeaseObservation["unleased"]): ObservedPlatform {
  const lease: LeaseObservation = {
    names: { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" },
    owner: { value: "legacy", index: 1, untouched: true },
    lease: { session: undefined, who: undefined, index: 1 },
    session: undefined,
    workers: [],
    unleased,
  };
  return {
    nomad: {
      value: {
        servers: [{ name: "server-1", address: "100.64.0.11", alive: true, leader: true }],
        nodes: [{ name: "server-1", status: "ready", eligible: true, draining: false }],
        jobs: [],
      },
    },
    consul: { value: { leader: "100.64.0.11:8300", servers: undefined, failingAllocations: new Set() } },
    gateways: [{ node: "server-1", problem: undefined }],
    lease: { value: assessLease(lease, buildLeaseCommandHints(environment)) },
    expected: { namespace: "gvfx", nomadServers: 1, nodes: ["server-1"], consulServers: 3, jobs: [] },
  };
}
const problemsOf = (seen: ObservedPlatform): string[] =>
  findDeployProblems(seen, createCommandHints(environment)).map(({ what }) => what);

test.each<[string, LeaseObservation["unleased"]]>([
  ["trades without the lease", ["process 12"]],
  ["runs no worker", []],
  ["is unreachable", { problem: "connection timed out" }],
])("the post-deploy check reports no problem while the legacy host %s", (_, unleased) => {
  expect(problemsOf(beforeCutover(unleased))).toEqual([]);
});

test.each(["nomad", "consul", "lease"])(
  "the post-deploy check reports a problem if the state of %s could not be checked",
  (part) => {
    const seen = { ...beforeCutover([]), [part]: { error: "no token", unchecked: true } };
    expect(problemsOf(seen)).toEqual(["not checked: no token"]);
  },
);

test("the post-deploy check reports a problem if a gateway cannot reach the API", () => {
  const gateways = [{ node: "server-1", problem: "GET /health answers 503" }];
  expect(problemsOf({ ...beforeCutover([]), gateways })).toEqual([expect.stringContaining("503")]);
});
