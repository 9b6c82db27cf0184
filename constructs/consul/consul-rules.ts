/**
 * Consul ACL rules for each job, agent and operator. Rules use exact names instead of prefixes wherever the name is
 * known. Only the Nomad and legacy workers may write the worker's lock key; a test checks every policy for this.
 */
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import { NOMAD_CLIENT_SERVICE, NOMAD_SERVER_SERVICE } from "../../contracts/identity";
import { PLATFORM_SERVICES } from "../../contracts/services";
import { kvPaths } from "../../contracts/kv";
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import { DECLARED_JOB_PREFIX, JOB_KEYS, type JobName, JOBS, listJobConsulServices } from "../../contracts/services";
import { policyText } from "../access/policy-text";

type Access = { readonly policy: "read" | "write" | "deny" };
type Rules = Readonly<Record<string, Access>>;

/** A Consul ACL policy. With a default policy of deny, anything that it does not grant is denied. */
export type ConsulRules = {
  readonly key?: Rules;
  readonly key_prefix?: Rules;
  readonly service?: Rules;
  readonly service_prefix?: Rules;
  readonly node?: Rules;
  readonly node_prefix?: Rules;
  readonly agent?: Rules;
  readonly session?: Rules;
};

const READ: Access = { policy: "read" };
const WRITE: Access = { policy: "write" };

function grantToEach(names: readonly string[], access: Access): Rules {
  return Object.fromEntries(names.map((name) => [name, access]));
}

/** Returns the rule to read the health of the environment's `services`, if it has any. */
const readServices = (hasServices: boolean | undefined): ConsulRules =>
  hasServices ? { service_prefix: { [DECLARED_SERVICE_PREFIX]: READ } } : {};

/** Returns the jobs that register a Consul service. Other jobs get no Consul ACL role, and cannot log in to Consul. */
export function listJobsUsingConsul(): JobName[] {
  return JOB_KEYS.map((key) => JOBS[key]).filter((job) => listJobConsulServices(job).length > 0);
}

/** Environment settings that affect a job's Consul rules. */
export interface JobRulesOptions {
  /** Nodes that can run the worker, and so may have the Consul session for its lock (lease). */
  readonly leaseNodes: readonly string[];
  /**
   * Whether the guardian job may roll back a cutover by writing Consul's `worker-owner` and `traffic` keys (`act`), or
   * may only read those keys (`advise`).
   */
  readonly guardianMode: "advise" | "act";
  /** Nodes whose port guard the guardian checks. @default none */
  readonly guardedNodes?: readonly string[];
  /** Whether the environment has a `services` section. @default false */
  readonly hasServices?: boolean;
}

/** Returns a job's Consul rules: register its own services, and read or write the keys that it uses. */
export function jobRules(namespace: string, job: JobName, options: JobRulesOptions): ConsulRules {
  const { leaseNodes, guardianMode, guardedNodes = [] } = options;
  const { workerOwner, workerLease, traffic, sections, tradingHalt, claims, dataMove } = kvPaths(namespace);
  const service = grantToEach(listJobConsulServices(job), WRITE);
  switch (job) {
    case JOBS.worker:
      return { service, key: { [workerOwner]: READ, [workerLease]: WRITE }, session: grantToEach(leaseNodes, WRITE) };
    case JOBS.gateway:
      return { service, key: grantToEach([traffic, sections, tradingHalt], READ) };
    case JOBS.guardian:
      return {
        service: { ...service, [PORT_GUARD_SERVICE]: READ },
        ...readServices(options.hasServices),
        node: grantToEach(guardedNodes, READ),
        key: {
          ...grantToEach([workerOwner, traffic], guardianMode === "act" ? WRITE : READ),
          ...grantToEach([workerLease, claims, dataMove], READ),
          // The guardian job may always write the Consul key that halts trading, even in `advise` mode, where it may
          // not roll back a cutover. It needs that key to apply a trading halt that was requested while Consul was
          // down.
          [tradingHalt]: WRITE,
        },
      };
    case JOBS.metrics:
      // Prometheus needs agent read access to scrape the Consul agent's metrics.
      return { service, agent: grantToEach(leaseNodes, READ) };
    default:
      if (job.startsWith(DECLARED_SERVICE_PREFIX)) return { service: { [job]: WRITE } };
      return job.startsWith(DECLARED_JOB_PREFIX) ? { key: { [workerOwner]: READ } } : { service };
  }
}

/**
 * Returns the Consul ACL rules that let the worker on the legacy host acquire the worker's lock (lease).
 * @param leaseNodes nodes on which the lock's Consul session may be created
 */
export function legacyLeaseRules(namespace: string, leaseNodes: readonly string[]): ConsulRules {
  const { workerOwner, workerLease } = kvPaths(namespace);
  return { key: { [workerOwner]: READ, [workerLease]: WRITE }, session: grantToEach(leaseNodes, WRITE) };
}

/**
 * Returns the cutover operator's Consul ACL rules: write the keys that control the cutover, halt trading and record the
 * results of the cutover's checks. The worker's lock (lease) and its session are read-only.
 */
export function cutoverOperatorRules(namespace: string, nodes: readonly string[], hasServices = false): ConsulRules {
  const { workerOwner, workerLease, traffic, sections, tradingHalt, evidence } = kvPaths(namespace);
  return {
    key: { ...grantToEach([workerOwner, traffic, sections, tradingHalt], WRITE), [workerLease]: READ },
    key_prefix: { [`${evidence}/`]: WRITE },
    service: grantToEach(PLATFORM_SERVICES, READ),
    ...readServices(hasServices),
    node: grantToEach(nodes, READ),
    session: grantToEach(nodes, READ),
  };
}

/** Returns a Consul agent's rules: write its own node, and read services to sync its local state with the catalog. */
export function consulAgentRules(node: string): ConsulRules {
  return { node: { [node]: WRITE }, service_prefix: { "": READ } };
}

/**
 * Returns the rules of an agent's DNS token. DNS queries carry no token, so these rules must cover every name that is
 * resolved on the node, including other projects' names. The token is separate from the agent's default token, which
 * would also apply to every unauthenticated HTTP request.
 */
export function dnsRules(): ConsulRules {
  return { node_prefix: { "": READ }, service_prefix: { "": READ } };
}

/**
 * Returns a Nomad agent's rules: query the local Consul agent and register itself. The port guard reports with them too.
 *
 * A client also needs write access to the platform's services. Allocations register with their own identity, but Nomad
 * deregisters them with the agent's token, and a stale registration would keep receiving traffic.
 *
 * `acl = "write"` is not needed, because Nomad derives no tokens when it uses workload identity. The rollout uses
 * the agent's token to count healthy service instances on the app nodes. That read access reveals no more than DNS.
 *
 * The rule for the operator's services is a prefix, and is always there: a removed block's job stops after the rules
 * have changed.
 */
export function nomadAgentRules(node: string, runsAllocations: boolean, appNodes: readonly string[] = []): ConsulRules {
  return {
    ...(runsAllocations && { service_prefix: { [DECLARED_SERVICE_PREFIX]: WRITE } }),
    agent: { [node]: READ },
    node: grantToEach([node, ...appNodes], READ),
    service: {
      ...grantToEach(
        [NOMAD_SERVER_SERVICE, PORT_GUARD_SERVICE, ...(runsAllocations ? [NOMAD_CLIENT_SERVICE] : [])],
        WRITE,
      ),
      ...grantToEach(PLATFORM_SERVICES, runsAllocations ? WRITE : READ),
    },
  };
}

/**
 * Returns a Nomad agent's rules in an adopted cluster. They are broader, because jobs that were registered without a
 * workload identity use the agent's token for their services and templates.
 */
export function adoptedNomadAgentRules(node: string, namespace: string): ConsulRules {
  return { ...foreignTaskRules(namespace), agent: { [node]: READ }, service_prefix: { "": WRITE } };
}

/**
 * Returns the rules for tasks outside the platform's namespace: read the catalog, and all keys except the platform's.
 */
export function foreignTaskRules(namespace: string): ConsulRules {
  return {
    node_prefix: { "": READ },
    service_prefix: { "": READ },
    key_prefix: { "": READ, [`${namespace}/`]: { policy: "deny" } },
  };
}

/** Block types that take a label in Consul's policy HCL: all that the platform uses. */
const LABELLED_BLOCK_TYPES: ReadonlySet<string> = new Set([
  "key",
  "key_prefix",
  "service",
  "service_prefix",
  "node",
  "node_prefix",
  "agent",
  "session",
] satisfies (keyof ConsulRules)[]);

/** Renders Consul ACL rules as HCL. */
export function consulPolicyText(rules: ConsulRules): string {
  return policyText(rules, LABELLED_BLOCK_TYPES);
}
