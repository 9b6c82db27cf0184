/** A platform's status as data, and its problems. Pure: takes what was seen, and returns lines for people. */
import type { CommandHints } from "../../systems/connection";
import { JOBS } from "../../../contracts/services";
import type { Duration } from "../../../contracts/units";
import type { NomadAllocation, NomadJob, NomadNode, NomadServer } from "../../systems/nomad/client";
import type { LeaseStatus } from "../../worker/assess";
import { alarmOf } from "../../worker/text";

/** Something that could be asked, or why it could not. */
export type Seen<T> =
  | { readonly value: T }
  | {
      readonly error: string;
      /** It was not asked because a credential is missing, so nothing is known about it. */
      readonly unasked?: true;
    };

export interface JobSeen {
  readonly id: string;
  /** Undefined when Nomad does not know it. */
  readonly job: NomadJob | undefined;
  readonly allocations: readonly NomadAllocation[];
}

export interface PlatformSeen {
  readonly nomad: Seen<{
    readonly servers: readonly NomadServer[];
    readonly nodes: readonly NomadNode[];
    readonly jobs: readonly JobSeen[];
  }>;
  readonly consul: Seen<{
    readonly leader: string;
    /** Undefined when the token may not see them. */
    readonly servers: readonly { readonly name: string; readonly healthy: boolean }[] | undefined;
    readonly failingAllocations: ReadonlySet<string>;
  }>;
  /** Absent in an environment without Vault. */
  readonly vault?: Seen<{ readonly initialized: boolean; readonly sealed: boolean }>;
  /** The API through each node's gateway: what a client gets, which may differ from what Nomad and Consul say. */
  readonly gateways: readonly { readonly node: string; readonly problem: string | undefined }[];
  /** Who may run the worker, and who does. */
  readonly lease: Seen<LeaseStatus>;
  /** The servers, clients and jobs that there should be. */
  readonly expected: {
    readonly namespace: string;
    readonly nomadServers: number;
    readonly nodes: readonly string[];
    /** The cluster was adopted, so it may have clients besides `nodes`. @default false */
    readonly otherClients?: boolean;
    readonly consulServers: number;
    /** Names of the jobs that the environment asks for. */
    readonly jobs: readonly string[];
    /** Jobs whose copies are all on one node on purpose. @default none */
    readonly together?: readonly string[];
  };
}

export interface Problem {
  readonly what: string;
  readonly help: string;
}

export interface AllocationStatus {
  readonly id: string;
  readonly node: string;
  readonly running: boolean;
  /** Running, and no check in Consul says otherwise. */
  readonly healthy: boolean;
  readonly restarts: number;
  readonly why: string;
}

export interface JobStatus {
  readonly id: string;
  readonly kind: string;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  readonly allocations: readonly AllocationStatus[];
  /** What is not well; undefined when all is. */
  readonly problem: string | undefined;
  /** Nodes on which the newest allocation of a system job has failed: Nomad does not place it again by itself. */
  readonly dead: readonly string[];
}

const NOT_DEPLOYED = "not deployed";

export function jobsOf({ nomad, consul, expected }: PlatformSeen): JobStatus[] {
  if ("error" in nomad) return [];
  const failing = "value" in consul ? consul.value.failingAllocations : new Set<string>();
  return nomad.value.jobs.map((job) =>
    jobStatus(job, failing, job.id === JOBS.backupStream ? 1 : expected.nodes.length),
  );
}

/** What is not well, each with the command that helps. */
export function platformProblems(seen: PlatformSeen, jobs: readonly JobStatus[], help: CommandHints): Problem[] {
  return [
    ...consulProblems(seen, help),
    ...vaultProblems(seen, help),
    ...nomadProblems(seen, help),
    ...(jobs.some(({ id, problem }) => id === JOBS.gateway && problem === NOT_DEPLOYED)
      ? []
      : gatewayProblems(seen, help)),
    ...leaseProblems(seen, help),
    ...missingJobs(jobs, help),
    ...together(seen, jobs, help),
    ...jobs.flatMap((job) =>
      job.problem && job.problem !== NOT_DEPLOYED
        ? [{ what: `${job.id}: ${job.problem}`, help: jobHelp(job, seen, help) }]
        : [],
    ),
  ];
}

/** One deploy makes all of them. */
function missingJobs(jobs: readonly JobStatus[], { deploy }: CommandHints): Problem[] {
  const missing = jobs.filter(({ problem }) => problem === NOT_DEPLOYED).map(({ id }) => id);
  return missing.length === 0 ? [] : [{ what: `${missing.join(", ")}: ${NOT_DEPLOYED}`, help: deploy }];
}

/** After a lost node all copies of a service are on the other one, until the guardian spreads them again. */
function together(
  { nomad, expected }: PlatformSeen,
  jobs: readonly JobStatus[],
  { reschedule: moved }: CommandHints,
): Problem[] {
  const takes = ({ name, status, eligible, draining }: NomadNode): boolean =>
    expected.nodes.includes(name) && status === "ready" && eligible && !draining;
  if ("error" in nomad || nomad.value.nodes.filter(takes).length < 2) return [];
  return jobs.flatMap(({ id, desired, problem, allocations: [first, ...others] }) =>
    desired > 1 && !problem && !expected.together?.includes(id) && others.every(({ node }) => node === first.node)
      ? [
          {
            what: `${id}: all replicas run on ${first.node}, so losing that node would take the service down`,
            help: moved(first.id),
          },
        ]
      : [],
  );
}

/**
 * The guardian evaluates jobs by itself; this helps when it does not run, or is refused.
 * A node that is not well is a problem of its own, and gets its allocation when it is back.
 */
function jobHelp(
  { id, kind, dead, allocations }: JobStatus,
  { nomad, expected }: PlatformSeen,
  help: CommandHints,
): string {
  const takesWork = (name: string) =>
    "value" in nomad &&
    nomad.value.nodes.some((node) => node.name === name && node.status === "ready" && node.eligible && !node.draining);
  // The backup stream has one node, which may be the one that is down.
  const isMissingOn = (name: string): boolean =>
    id === JOBS.backupStream
      ? allocations.length === 0 && expected.nodes.every(takesWork)
      : !allocations.some(({ node }) => node === name);
  // Nomad forgets a failed allocation after a time: then there is none on the node.
  const lacks = ({ name }: NomadNode): boolean => dead.includes(name) || (kind === "system" && isMissingOn(name));
  return "value" in nomad && nomad.value.nodes.some((node) => takesWork(node.name) && lacks(node))
    ? help.evaluation(id)
    : help.job(id);
}

/** A system job wants one allocation on each of its `nodes`; a periodic or batch job is well while Nomad has it. */
export function jobStatus({ id, job, allocations }: JobSeen, failing: ReadonlySet<string>, nodes: number): JobStatus {
  const none = { id, desired: 0, running: 0, healthy: 0, allocations: [], dead: [] };
  if (!job) return { ...none, kind: "", problem: NOT_DEPLOYED };
  if (job.stopped) return { ...none, kind: job.type, problem: "stopped" };
  if (job.periodic || job.type === "batch" || job.type === "sysbatch")
    return { ...none, kind: job.periodic ? "periodic" : job.type, problem: undefined };
  const current = (job.type === "system" ? newestOfNodes(allocations) : allocations).filter(
    ({ desired }) => desired === "run",
  );
  const wanted = current.map((allocation) => allocationStatus(allocation, failing));
  const desired = job.groups.reduce((sum, { count }) => sum + (job.type === "system" ? nodes : count), 0);
  const running = wanted.filter((it) => it.running).length;
  const healthy = wanted.filter((it) => it.healthy).length;
  // More copies than wanted mean a deploy under way, with its canaries.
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

/** A system job's allocation that failed and was replaced still says that it should run. */
function newestOfNodes(allocations: readonly NomadAllocation[]): NomadAllocation[] {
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

/** Why something did not answer; nothing where it was not asked. */
function silent(name: string, seen: { readonly error: string; readonly unasked?: true }, help: string): Problem[] {
  return seen.unasked ? [] : [{ what: `${name}: ${seen.error}`, help }];
}

function consulProblems({ consul, expected }: PlatformSeen, help: CommandHints): Problem[] {
  if ("error" in consul) return silent("Consul", consul, help.consul());
  const { leader, servers } = consul.value;
  if (!leader) return [{ what: "Consul has no leader", help: help.consul() }];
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

function vaultProblems({ vault }: PlatformSeen, { vault: look, sealed, deploy, vaultName }: CommandHints): Problem[] {
  if (!vault) return [];
  if ("error" in vault) return silent(vaultName, vault, look);
  if (!vault.value.initialized) return [{ what: `${vaultName} is not initialized`, help: deploy }];
  return vault.value.sealed ? [{ what: `${vaultName} is sealed`, help: sealed }] : [];
}

function nomadProblems({ nomad, expected }: PlatformSeen, help: CommandHints): Problem[] {
  if ("error" in nomad)
    return silent(
      "Nomad",
      nomad,
      nomad.error.includes(NOT_DEPLOYED) ? help.deploy : help.machine(expected.nodes[0], "nomad"),
    );
  const { servers, nodes } = nomad.value;
  const alive = servers.filter((server) => server.alive);
  const wanted = nodes.filter(({ name }) => expected.nodes.includes(name));
  const down = wanted.filter(({ status, eligible, draining }) => status !== "ready" || !eligible || draining);
  // A client that is down is a leftover, which Nomad forgets after a day.
  const unwanted = nodes.filter(
    ({ name, status }) => !expected.otherClients && !expected.nodes.includes(name) && status === "ready",
  );
  const absent = expected.nodes.filter((name) => !nodes.some((node) => node.name === name));
  return [
    ...(servers.some((server) => server.leader)
      ? []
      : [{ what: "Nomad has no leader", help: help.machine(expected.nodes[0], "nomad") }]),
    ...(alive.length < expected.nomadServers
      ? [
          {
            what: `Nomad: ${alive.length} of ${expected.nomadServers} servers are alive`,
            help: help.machine(servers.find((server) => !server.alive)?.name ?? "witness", "nomad"),
          },
        ]
      : []),
    ...down.map((node) => ({
      what: `Nomad client ${node.name} is ${node.status}${node.draining ? ", draining" : ""}${node.eligible ? "" : ", ineligible"}`,
      help:
        node.status === "ready" ? `nomad node eligibility -enable (on ${node.name})` : help.machine(node.name, "nomad"),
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

function gatewayProblems({ gateways }: PlatformSeen, help: CommandHints): Problem[] {
  return gateways.flatMap(({ node, problem }) =>
    problem ? [{ what: `the API through the gateway of ${node}: ${problem}`, help: help.job(JOBS.gateway) }] : [],
  );
}

function leaseProblems({ consul, lease }: PlatformSeen, help: CommandHints): Problem[] {
  // Said above already.
  if ("error" in consul || !consul.value.leader) return [];
  if ("error" in lease) return silent("the worker's lease", lease, help.lease);
  const { owner, well, verdict, mayRun, runs, next } = lease.value;
  if (owner === undefined) return [{ what: `the worker may be run by ${mayRun}`, help: help.deploy }];
  if (well || (verdict === "nobody" && !alarmOf(lease.value))) return [];
  return [
    {
      what: `${JOBS.worker}: may be run by ${mayRun}; runs: ${runs}`,
      help: (verdict === "two" && next[0]) || help.lease,
    },
  ];
}

/** Gaps in the evidence that exactly one worker runs. */
export function uncheckedWorkers({ lease }: Pick<PlatformSeen, "lease">): string[] {
  if ("error" in lease) return [];
  const { verdict, holder, runs, seen } = lease.value;
  const { unleased = { problem: "it was not queried" } } = seen;
  const risk = holder ? "a second worker may be running" : "no worker is known to run";
  return [
    ...("problem" in unleased ? [`the legacy host could not be checked (${unleased.problem}), so ${risk}`] : []),
    ...(verdict === "held" && holder?.side === "nomad" && !holder.worker ? [runs] : []),
  ];
}

/** Something that gets older: a feed's newest row, the newest backup. */
export interface Age {
  readonly what: string;
  /** Undefined when there is none. */
  readonly since: Date | undefined;
  /** Until then it is no problem that there is none: its job is new, and has not failed. */
  readonly firstDue?: Date;
  readonly atMost: Duration;
  readonly help: string;
}

/** Something that ends one day. */
export interface End {
  readonly what: string;
  readonly at: Date;
  /** What is left when it is time to renew it. */
  readonly renewWithin: Duration;
  readonly help: string;
}

export function ageProblems(ages: readonly Age[], now: Date): Problem[] {
  return ages.flatMap(({ what, since, firstDue, atMost, help }) => {
    if (firstDue && now < firstDue) return [];
    if (since === undefined) return [{ what: `${what}: none within ${span(atMost.milliseconds)}`, help }];
    const age = now.getTime() - since.getTime();
    const most = atMost.milliseconds;
    return age > most ? [{ what: `${what}: ${span(age)} old, over the limit of ${span(most)}`, help }] : [];
  });
}

export function endProblems(ends: readonly End[], now: Date): Problem[] {
  return ends.flatMap(({ what, at, renewWithin, help }) => {
    const left = at.getTime() - now.getTime();
    if (left > renewWithin.milliseconds) return [];
    return [{ what: left > 0 ? `${what} expires in ${span(left)}` : `${what} expired ${span(-left)} ago`, help }];
  });
}

const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
] as const;

/** In the largest unit of which there are two: "47 h", "3 d". */
export function span(milliseconds: number): string {
  const [unit, length] = UNITS.find(([, each]) => milliseconds >= 2 * each) ?? UNITS[UNITS.length - 1];
  return `${Math.floor(milliseconds / length)} ${unit}`;
}
