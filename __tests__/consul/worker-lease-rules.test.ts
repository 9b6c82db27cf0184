/**
 * Compares the Consul permissions that the lease program needs (runtime/worker-lease/consul.ts) with those of the
 * worker's role and the legacy token.
 */
import { consulPolicyText, jobRules, legacyLeaseRules } from "../../constructs/consul/consul-rules";
import { kvPaths } from "../../contracts/kv";
import { JOBS, listJobConsulServices } from "../../contracts/services";
import { production } from "../access/support/identities";
import { rights } from "./support/rule-holders";

const NODES = production.nodes.map((node) => node.name);
const { workerOwner, workerLease } = kvPaths("gvfx");
const lease = [
  // get and check-index require read access (kvsPreApply in agent/consul/kvs_endpoint.go, and response filtering).
  { type: "key", label: workerOwner, access: "read" },
  // lock and unlock require write access, which includes read access.
  { type: "key", label: workerLease, access: "write" },
  // create, renew and destroy require write access on the session's node (agent/consul/session_endpoint.go).
  ...NODES.map((label) => ({ type: "session", label, access: "write" })),
];
const rightsOf = (rules: Parameters<typeof consulPolicyText>[0]) =>
  rights({ it: consulPolicyText(rules) }).map(({ type, label, access }) => ({ type, label, access }));
const sorted = (list: readonly object[]) => list.map((item) => JSON.stringify(item)).sort();

test("the worker's Consul policy grants only what it needs to hold the lease on each app node and to register its service", () => {
  const services = listJobConsulServices(JOBS.worker).map((label) => ({ type: "service", label, access: "write" }));
  expect(sorted(rightsOf(jobRules("gvfx", JOBS.worker, { leaseNodes: NODES, guardianMode: "act" })))).toEqual(
    sorted([...services, ...lease]),
  );
});

test("the legacy worker's Consul policy grants only what it needs to hold the worker lease", () => {
  expect(sorted(rightsOf(legacyLeaseRules("gvfx", NODES)))).toEqual(sorted(lease));
});
