/** Types for a platform's observed state, and pure functions that derive its problems. */
import type { SuggestedCommandLines } from "../../systems/connection";
import { DECLARED_SERVICE_PREFIX } from "../../../contracts/declared-services";
import { JOBS } from "../../../contracts/services";
import type { Duration } from "../../../contracts/units";
import { suggestSkewFix, type VersionSkew } from "../../../runtime/shared/version-skew";
import type { NomadAllocation, NomadJob, NomadNode, NomadServer } from "../../systems/nomad/client";
import type { LeaseStatus } from "../../worker/assess";
import { formatWorkerCountWarning } from "../../worker/format-lease";
import { formatDuration } from "../../command/format";

/** A query's value, or the reason why it is unavailable. */
export type QueryResult<T> =
  | { readonly value: T }
  | {
      readonly error: string;
      /** The error's ID, if it has one. */
      readonly errorId?: string;
      /** Set if the query was skipped because a credential is missing. */
      readonly unchecked?: true;
    };

export interface ObservedJob {
  readonly id: string;
  /** The job as registered in Nomad; undefined if it is not registered. */
  readonly job: NomadJob | undefined;
  readonly allocations: readonly NomadAllocation[];
  /** The nodes that are left on an outdated version of a system job. @default none */
  readonly versionSkew?: readonly VersionSkew[];
}

export interface ObservedPlatform {
  readonly nomad: QueryResult<{
    readonly servers: readonly NomadServer[];
    readonly nodes: readonly NomadNode[];
    readonly jobs: readonly ObservedJob[];
  }>;
  readonly consul: QueryResult<{
    readonly leader: string;
    /** The Consul servers and their health; undefined if the ACL token may not list them. */
    readonly servers: readonly { readonly name: string; readonly healthy: boolean }[] | undefined;
    readonly failingAllocations: ReadonlySet<string>;
  }>;
  /** Vault's seal status. Absent in an environment without Vault. */
  readonly vault?: QueryResult<{ readonly initialized: boolean; readonly sealed: boolean }>;
  /**
   * The API's health through each node's gateway, as a client sees it. This may differ from what Nomad and Consul
   * report.
   */
  readonly gateways: readonly { readonly node: string; readonly problem: string | undefined }[];
  /** Which deployment (legacy or Nomad) is allowed to run the trading worker, and which one is running it. */
  readonly lease: QueryResult<LeaseStatus>;
  /** The servers, clients and jobs that the environment should have. */
  readonly expected: {
    readonly namespace: string;
    readonly nomadServers: number;
    readonly nodes: readonly string[];
    /** Whether the Nomad cluster predates the platform, and so may have clients besides `nodes`. @default false */
    readonly otherClients?: boolean;
    readonly consulServers: number;
    /** Names of the jobs that the environment defines. */
    readonly jobs: readonly string[];
    /** Jobs whose replicas are deliberately all on one node. @default none */
    readonly together?: readonly string[];
  };
}

export interface StatusProblem {
  readonly what: string;
  readonly help: string;
  /**
   * IDs of the guardian's pages that report the same fault (docs/guides/alerts.md). If the problem is only one of a
   * page's conditions, this has the condition's ID, or its leading segments. @default none
   */
  readonly pages?: readonly string[];
  /** The job that is unhealthy or badly placed. */
  readonly job?: string;
  /** Set if `what` repeats a page or the app, so that no command in it is expanded. */
  readonly isQuoted?: true;
}

interface AllocationStatus {
  readonly id: string;
  readonly node: string;
  readonly running: boolean;
  /** Whether the allocation is running and has no failing Consul health check. */
  readonly healthy: boolean;
  readonly restarts: number;
  readonly why: string;
}

export interface JobStatus {
  readonly id: string;
  /** Nomad's job type, or "periodic". Empty if the job is not deployed. */
  readonly kind: string;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  readonly allocations: readonly AllocationStatus[];
  /** Describes why the job is unhealthy; undefined if it is healthy. */
  readonly problem: string | undefined;
  /** Nodes on which a system job's newest allocation has failed. Nomad does not reschedule it automatically. */
  readonly dead: readonly string[];
}

const NOT_DEPLOYED = "not deployed";

const isDeployed = ({ kind }: JobStatus): boolean => kind !== "";

export function assessJobs({ nomad, consul, expected }: ObservedPlatform): JobStatus[] {
  if ("error" in nomad) return [];
  const failing = "value" in consul ? consul.value.failingAllocations : new Set<string>();
  const countNodes = ({ id, allocations }: ObservedJob): number => {
    if (expected.jobs.includes(id)) return id === JOBS.backupStream ? 1 : expected.nodes.length;
    // A system job that main.ts adds may be constrained to some of the nodes.
    return Math.max(1, new Set(allocations.filter(({ desired }) => desired === "run").map(({ node }) => node)).size);
  };
  return nomad.value.jobs.map((job) => evaluateJobHealth(job, failing, countNodes(job)));
}

/** Returns the platform's problems, each with a command that helps to fix it. */
export function findPlatformProblems(
  seen: ObservedPlatform,
  jobs: readonly JobStatus[],
  help: SuggestedCommandLines,
): StatusProblem[] {
  return [
    ...consulProblems(seen, help),
    ...vaultProblems(seen, help),
    ...nomadProblems(seen, help),
    ...(jobs.some((job) => job.id === JOBS.gateway && !isDeployed(job)) ? [] : gatewayProblems(seen, help)),
    ...leaseProblems(seen, help),
    ...undeployedJobProblems(seen, jobs, help),
    ...colocatedReplicaProblems(seen, jobs, help),
    ...versionSkewProblems(seen, help),
    ...jobs.flatMap((job) =>
      job.problem && isDeployed(job)
        ? [
            {
              what: `${job.id}: ${job.problem}`,
              help: suggestJobFix(job, seen, help),
              job: job.id,
              pages: listJobPages(job, seen),
            },
          ]
        : [],
    ),
  ];
}

/** Returns the pages that an unhealthy job causes. A system job's page has conditions for each node. */
function listJobPages(
  { id, kind, desired, healthy, allocations }: JobStatus,
  { expected }: ObservedPlatform,
): string[] {
  if (healthy > 0 && healthy >= desired) return [];
  const lacking = expected.nodes.filter((node) => !allocations.some((it) => it.node === node && it.healthy));
  if (id.startsWith(DECLARED_SERVICE_PREFIX))
    return [`job:${id}`, `service:${id.slice(DECLARED_SERVICE_PREFIX.length)}`];
  const service = id.replace(/^gvfx-/, "");
  return [
    ...(kind === "system" ? lacking.map((node) => `job:${id}:${node}`) : [`job:${id}`]),
    ...(healthy === 0 ? [`outage:${service}`, `outage:service:${service}`] : []),
  ];
}

const listLostNodePages = ({ name }: { readonly name: string }): string[] => [
  `outage:node:${name}`,
  `measured:NodeAway:${name}`,
];

/** Reports all undeployed jobs as one problem, because one deploy creates them all. */
function undeployedJobProblems(
  seen: ObservedPlatform,
  jobs: readonly JobStatus[],
  { deploy }: SuggestedCommandLines,
): StatusProblem[] {
  const missing = jobs.filter((job) => !isDeployed(job));
  if (missing.length === 0) return [];
  const what = `${missing.map(({ id }) => id).join(", ")}: ${NOT_DEPLOYED}`;
  return [{ what, help: deploy, pages: missing.flatMap((job) => listJobPages(job, seen)) }];
}

function versionSkewProblems({ nomad, expected }: ObservedPlatform, help: SuggestedCommandLines): StatusProblem[] {
  if ("error" in nomad) return [];
  return nomad.value.jobs
    .flatMap(({ versionSkew = [] }) => versionSkew)
    .map((skew) => ({
      what: skew.summary,
      help: suggestSkewFix(skew, expected.namespace, help),
      pages: [`version-skew:${skew.job}:${skew.node}`],
    }));
}

/** Reports services whose replicas are all on one node, as happens after a node failure until they are rebalanced. */
function colocatedReplicaProblems(
  { nomad, expected }: ObservedPlatform,
  jobs: readonly JobStatus[],
  { reschedule: moved }: SuggestedCommandLines,
): StatusProblem[] {
  const takes = ({ name, status, eligible, draining }: NomadNode): boolean =>
    expected.nodes.includes(name) && status === "ready" && eligible && !draining;
  if ("error" in nomad || nomad.value.nodes.filter(takes).length < 2) return [];
  // A job that main.ts adds is placed as the operator wrote it.
  const shouldSpread = (id: string): boolean => expected.jobs.includes(id) && !expected.together?.includes(id);
  return jobs.flatMap(({ id, desired, problem, allocations: [first, ...others] }) =>
    desired > 1 && !problem && shouldSpread(id) && others.every(({ node }) => node === first.node)
      ? [
          {
            what: `${id}: all replicas run on ${first.node}, so losing that node would take the service down`,
            help: moved(first.id),
            job: id,
          },
        ]
      : [],
  );
}

/**
 * Returns the command to suggest for an unhealthy job. If a healthy node lacks the job's allocation, suggests forcing a
 * Nomad evaluation, in case the guardian (the monitoring job) could not request one. Unhealthy nodes are ignored here,
 * because they are reported separately.
 */
function suggestJobFix(
  { id, kind, dead, allocations }: JobStatus,
  { nomad, expected }: ObservedPlatform,
  help: SuggestedCommandLines,
): string {
  const takesWork = (name: string) =>
    "value" in nomad &&
    nomad.value.nodes.some((node) => node.name === name && node.status === "ready" && node.eligible && !node.draining);
  // The WAL streaming job runs on only one node. Treat it as missing only if it has no allocation at all, although
  // every node can accept one.
  const isMissingOn = (name: string): boolean =>
    id === JOBS.backupStream
      ? allocations.length === 0 && expected.nodes.every(takesWork)
      : !allocations.some(({ node }) => node === name);
  // A node lacks the job if its allocation there has failed or, for a system job, if it has none: Nomad eventually
  // garbage-collects failed allocations.
  const lacks = ({ name }: NomadNode): boolean => dead.includes(name) || (kind === "system" && isMissingOn(name));
  return "value" in nomad && nomad.value.nodes.some((node) => takesWork(node.name) && lacks(node))
    ? help.evaluation(id)
    : help.job(id);
}

/**
 * Evaluates one job's health. A system job needs one allocation per node. A periodic or batch job is healthy if it is
 * registered and not stopped.
 * @param nodes the number of nodes
 */
export function evaluateJobHealth(
  { id, job, allocations }: ObservedJob,
  failing: ReadonlySet<string>,
  nodes: number,
): JobStatus {
  const none = { id, desired: 0, running: 0, healthy: 0, allocations: [], dead: [] };
  if (!job) return { ...none, kind: "", problem: NOT_DEPLOYED };
  if (job.stopped) return { ...none, kind: job.type, problem: "stopped" };
  if (job.periodic || job.type === "batch" || job.type === "sysbatch")
    return { ...none, kind: job.periodic ? "periodic" : job.type, problem: undefined };
  const current = (job.type === "system" ? newestAllocationPerNode(allocations) : allocations).filter(
    ({ desired }) => desired === "run",
  );
  const wanted = current.map((allocation) => allocationStatus(allocation, failing));
  const desired = job.groups.reduce((sum, { count }) => sum + (job.type === "system" ? nodes : count), 0);
  const running = wanted.filter((it) => it.running).length;
  const healthy = wanted.filter((it) => it.healthy).length;
  // More allocations than desired indicate a deployment with canaries in progress.
  const why = wanted.find((it) => !it.healthy)?.why ?? "not placed on any node; see: nomad job status";
  const problem =
    healthy < desired
      ? `${healthy} of ${desired} healthy (${why})`
      : running > desired
        ? `${running} running, ${desired} desired: a deployment is in progress`
        : undefined;
  return {
    id,
    kind: job.type,
    desired,
    running,
    healthy,
    allocations: wanted,
    problem,
    dead: job.type === "system" ? current.filter(({ status }) => status === "failed").map(({ node }) => node) : [],
  };
}

/**
 * Keeps only the newest allocation per node and group, because a system job's replaced allocation still has the desired
 * status "run".
 */
function newestAllocationPerNode(allocations: readonly NomadAllocation[]): NomadAllocation[] {
  return allocations.filter(
    (it) =>
      !allocations.some(
        (other) => other.node === it.node && other.group === it.group && other.createdAt > it.createdAt,
      ),
  );
}

function allocationStatus(allocation: NomadAllocation, failing: ReadonlySet<string>): AllocationStatus {
  const { id, node, status, tasks } = allocation;
  const main = tasks.filter(({ state, failed }) => state !== "dead" || failed);
  const running = status === "running" && main.length > 0 && main.every(({ state }) => state === "running");
  const troubled = main.find(({ state }) => state !== "running") ?? main[0];
  const why = !running
    ? `${status}${troubled?.lastEvent ? `, ${troubled.name}: ${troubled.lastEvent}` : ""}`
    : failing.has(id)
      ? "health check failing"
      : "";
  return {
    id,
    node,
    running,
    healthy: running && !failing.has(id),
    restarts: tasks.reduce((sum, { restarts }) => sum + restarts, 0),
    why,
  };
}

/** Reports a failed query as a problem, unless it was skipped for a missing credential. */
function failedQueryProblems(
  name: string,
  seen: { readonly error: string; readonly unchecked?: true },
  help: string,
  pages?: readonly string[],
): StatusProblem[] {
  return seen.unchecked ? [] : [{ what: `${name}: ${seen.error}`, help, pages }];
}

function consulProblems({ consul, expected }: ObservedPlatform, help: SuggestedCommandLines): StatusProblem[] {
  const pages = ["outage:consul"];
  if ("error" in consul) return failedQueryProblems("Consul", consul, help.consul(), pages);
  const { leader, servers } = consul.value;
  if (!leader) return [{ what: "Consul has no leader", help: help.consul(), pages }];
  const healthy = servers?.filter((server) => server.healthy) ?? [];
  return servers && healthy.length < expected.consulServers
    ? [
        {
          what: `Consul: ${healthy.length} of ${expected.consulServers} servers are healthy`,
          help: help.consul(servers.find((server) => !server.healthy)?.name),
        },
      ]
    : [];
}

function vaultProblems(
  { vault }: ObservedPlatform,
  { vault: vaultStatusCommand, sealed, deploy, vaultName }: SuggestedCommandLines,
): StatusProblem[] {
  if (!vault) return [];
  const pages = ["outage:vault"];
  if ("error" in vault) return failedQueryProblems(vaultName, vault, vaultStatusCommand, pages);
  if (!vault.value.initialized) return [{ what: `${vaultName} is not initialized`, help: deploy, pages }];
  return vault.value.sealed ? [{ what: `${vaultName} is sealed`, help: sealed, pages }] : [];
}

function nomadProblems({ nomad, expected }: ObservedPlatform, help: SuggestedCommandLines): StatusProblem[] {
  if ("error" in nomad)
    return failedQueryProblems(
      "Nomad",
      nomad,
      nomad.errorId === "nomad-not-deployed" ? help.deploy : help.machine(expected.nodes[0], "nomad"),
      ["outage:nomad"],
    );
  const { servers, nodes } = nomad.value;
  const alive = servers.filter((server) => server.alive);
  const wanted = nodes.filter(({ name }) => expected.nodes.includes(name));
  const down = wanted.filter(({ status, eligible, draining }) => status !== "ready" || !eligible || draining);
  // Report an unexpected Nomad client only if it is ready. Nomad garbage-collects a down client after a day.
  const unwanted = nodes.filter(
    ({ name, status }) => !expected.otherClients && !expected.nodes.includes(name) && status === "ready",
  );
  const absent = expected.nodes.filter((name) => !nodes.some((node) => node.name === name));
  return [
    ...(servers.some((server) => server.leader)
      ? []
      : [{ what: "Nomad has no leader", help: help.machine(expected.nodes[0], "nomad"), pages: ["outage:nomad"] }]),
    ...(alive.length < expected.nomadServers
      ? [
          {
            what: `Nomad: ${alive.length} of ${expected.nomadServers} servers are alive`,
            help: help.machine(servers.find((server) => !server.alive)?.name ?? "witness", "nomad"),
            pages: servers.filter((server) => !server.alive).flatMap(listLostNodePages),
          },
        ]
      : []),
    ...down.map((node) => ({
      what: `Nomad client ${node.name} is ${node.status}${node.draining ? ", draining" : ""}${node.eligible ? "" : ", ineligible"}`,
      help:
        node.status === "ready" ? `nomad node eligibility -enable (on ${node.name})` : help.machine(node.name, "nomad"),
      pages: node.status === "ready" ? [] : listLostNodePages(node),
    })),
    ...absent.map((name) => ({
      what: `Nomad client ${name} has not registered`,
      help: help.machine(name, "nomad"),
    })),
    ...unwanted.map(({ name }) => ({
      what: `${name} runs a Nomad client, but is not an app node: its configuration includes a file that foundation did not create`,
      help: help.configuration(name),
    })),
  ];
}

function gatewayProblems({ gateways }: ObservedPlatform, help: SuggestedCommandLines): StatusProblem[] {
  return gateways.flatMap(({ node, problem }) =>
    problem ? [{ what: `the API through the gateway of ${node}: ${problem}`, help: help.job(JOBS.gateway) }] : [],
  );
}

function leaseProblems({ consul, lease }: ObservedPlatform, help: SuggestedCommandLines): StatusProblem[] {
  // Report no worker lease problem while Consul is down, because the Consul outage is reported separately.
  if ("error" in consul || !consul.value.leader) return [];
  if ("error" in lease) return failedQueryProblems("the worker's lease", lease, help.lease);
  const { owner, holder, healthy, verdict, mayRun, runs, next } = lease.value;
  if (owner === undefined) return [{ what: `the worker may be run by ${mayRun}`, help: help.deploy }];
  if (healthy || (verdict === "nobody" && !formatWorkerCountWarning(lease.value))) return [];
  return [
    {
      what: `${JOBS.worker}: may be run by ${mayRun}; runs: ${runs}`,
      help: (verdict === "two" && next[0]) || help.lease,
      pages: [...(holder ? [] : ["outage:worker"]), ...(verdict === "two" ? ["two-workers"] : [])],
    },
  ];
}

/** Lists the reasons why it could not be verified that exactly one worker runs. */
export function listReasonsWorkerCountIsUnverified({ lease }: Pick<ObservedPlatform, "lease">): string[] {
  if ("error" in lease) return [];
  const { verdict, holder, runs, seen } = lease.value;
  const { unleased = { problem: "it was not queried" } } = seen;
  const risk = holder ? "a second worker may be running" : "no worker is known to run";
  return [
    ...("problem" in unleased ? [`the legacy host could not be checked (${unleased.problem}), so ${risk}`] : []),
    ...(verdict === "held" && holder?.side === "nomad" && !holder.worker ? [runs] : []),
  ];
}

/** The age of something that must stay fresh, such as a feed's newest row or the newest backup. */
export interface DataFreshness extends Pick<StatusProblem, "pages"> {
  readonly what: string;
  /** Time of the newest item; undefined if there is none. */
  readonly since: Date | undefined;
  /**
   * Deadline for the first market data row or the first backup; until then, missing data is not a problem. Set only if
   * the job that produces the data is new and has not failed.
   */
  readonly firstDue?: Date;
  readonly atMost: Duration;
  readonly help: string;
}

/** The expiry of something that must be renewed, such as a certificate. */
export interface ExpiringItem extends Pick<StatusProblem, "pages"> {
  readonly what: string;
  /** Set for a Nomad server's certificate. */
  readonly node?: string;
  readonly at: Date;
  /** Remaining lifetime at which renewal is due. */
  readonly renewWithin: Duration;
  readonly help: string;
}

export function findStalenessProblems(ages: readonly DataFreshness[], now: Date): StatusProblem[] {
  return ages.flatMap(({ what, since, firstDue, atMost, help, pages }) => {
    if (firstDue && now < firstDue) return [];
    if (since === undefined)
      return [{ what: `${what}: none within ${formatDuration(atMost.milliseconds)}`, help, pages }];
    const age = now.getTime() - since.getTime();
    const most = atMost.milliseconds;
    return age > most
      ? [{ what: `${what}: ${formatDuration(age)} old, over the limit of ${formatDuration(most)}`, help, pages }]
      : [];
  });
}

export function findExpiryProblems(ends: readonly ExpiringItem[], now: Date): StatusProblem[] {
  return ends.flatMap(({ what, at, renewWithin, help, pages }) => {
    const left = at.getTime() - now.getTime();
    if (left > renewWithin.milliseconds) return [];
    return [
      {
        what: left > 0 ? `${what} expires in ${formatDuration(left)}` : `${what} expired ${formatDuration(-left)} ago`,
        help,
        pages,
      },
    ];
  });
}
