/** The preview's model of each job: count, placement, health checks and update strategy. */
import type { ImageLock } from "../../../../contracts/images";
import { SINGLETON_DATA_JOBS, JOB_KEYS, type JobKey, type JobName } from "../../../../contracts/services";
import { JOB_BUILDERS } from "../../../../constructs/jobs/catalog";
import { isScheduledGroup, type GroupSpec, type JobSpec, type Probe } from "../../../../constructs/nomad/spec";
import type { Environment } from "../../../../environments/schema";
import { pluralize } from "../../../command/format";

export interface JobModel {
  readonly id: JobName;
  /** Id of the stack that deploys the job. */
  readonly stack: string;
  readonly kind: GroupSpec["kind"];
  /** Number of allocations that run concurrently. */
  readonly count: number;
  /** Names of the nodes that meet the job's constraints. */
  readonly nodes: readonly string[];
  readonly copies: string;
  readonly placement: string;
  /** Descriptions of the job's health checks, without duplicates. */
  readonly health: readonly string[];
  /** The health check interval. Empty if the checks have different intervals, or there are none. */
  readonly checkedEvery: string;
  readonly update: string;
  /** Describes when a new version counts as healthy, and whether it is reverted otherwise. Empty for scheduled jobs. */
  readonly updateLimit: string;
  readonly failure: string;
  readonly ports: readonly PortModel[];
  /** Name of the host volume that stores the job's data, on the one node where it runs. */
  readonly volume: string | undefined;
  readonly resources: string;
  /** True if Terraform refuses to destroy the job (prevent_destroy). */
  readonly kept: boolean;
  readonly why: string;
}

interface PortModel {
  readonly label: string;
  /** Port inside the container. */
  readonly to: number;
  /** Static port on the node. Undefined if Nomad assigns a dynamic port. */
  readonly node: number | undefined;
}

/** Builds the specification of every job in an environment. */
export function buildAllJobSpecs(env: Environment, lock: ImageLock): Record<JobKey, JobSpec> {
  return Object.fromEntries(JOB_KEYS.map((key) => [key, JOB_BUILDERS[key](env, lock)])) as Record<JobKey, JobSpec>;
}

export function buildJobModel(env: Environment, spec: JobSpec, stack: string): JobModel {
  const { group } = spec;
  const nodes = env.nodes.map((node) => node.name).filter((name) => mayRunOn(group, name));
  return {
    id: spec.id,
    stack,
    kind: group.kind,
    count: countAllocations(group, nodes),
    nodes,
    copies: describeCount(group),
    placement: placementText(env, group, nodes),
    health: [...new Set(group.services.map(({ check }) => probeText(check)))],
    checkedEvery: sharedValueOrEmpty(group.services.map(({ check }) => `${check.interval}`)),
    update: describeUpdateStrategy(group),
    updateLimit: describeUpdateDeadline(group),
    failure: describeRestartPolicy(group),
    ports: group.ports.map((p) => ({ label: p.label, to: p.to, node: p.static })),
    volume: group.volume?.source,
    resources: resourcesText(group),
    kept: env.protect && SINGLETON_DATA_JOBS.includes(spec.id),
    why: spec.rationale,
  };
}

function mayRunOn(group: GroupSpec, node: string): boolean {
  return group.constraints
    .filter((c) => c.attribute === "${node.unique.name}")
    .every((c) => (c.operator === "=") === (c.value === node));
}

function countAllocations(group: GroupSpec, nodes: readonly string[]): number {
  switch (group.kind) {
    case "replicated":
      return group.count;
    case "singleton":
    case "periodic":
      return 1;
    case "system":
    case "sysbatch":
      return nodes.length;
  }
}

function describeCount(group: GroupSpec): string {
  switch (group.kind) {
    case "replicated":
      return String(group.count);
    case "singleton":
      return "1, never 2";
    case "system":
      return group.nodes === 1 ? "1" : "1 per node";
    case "periodic":
    case "sysbatch":
      return group.onDemand ? "1, on demand" : `1, every ${group.interval}`;
  }
}

function placementText(env: Environment, group: GroupSpec, nodes: readonly string[]): string {
  if (nodes.length === 0) return "nowhere: no node meets its constraints";
  if (nodes.length === 1) return `${nodes[0]}${group.volume ? ", its volume" : ""}`;
  const everywhere = nodes.length === env.nodes.length;
  switch (group.kind) {
    case "replicated":
      return `spread over ${everywhere ? "app nodes" : nodes.join(", ")}`;
    case "singleton":
    case "periodic":
      return everywhere ? "any app node" : nodes.join(" or ");
    case "system":
    case "sysbatch":
      return everywhere ? "every app node" : nodes.join(", ");
  }
}

function probeText({ type, path }: Probe): string {
  return type === "http" ? `GET ${path}` : "TCP";
}

function describeUpdateStrategy(group: GroupSpec): string {
  switch (group.kind) {
    case "replicated":
      if (group.canary.count === 0) return "one at a time";
      return `${pluralize(group.canary.count, "canary", "canaries")}, ${group.canary.autoPromote ? "automatic" : "manual promotion"}`;
    case "singleton":
      return "stop, then start";
    case "system":
      return group.nodes === 1 ? "stop, then start" : "node by node";
    case "periodic":
    case "sysbatch":
      return "at the next run";
  }
}

function describeUpdateDeadline(group: GroupSpec): string {
  if (isScheduledGroup(group)) return "";
  const { minHealthyTime, healthyDeadline, autoRevert } = group.update;
  return `healthy for ${minHealthyTime} within ${healthyDeadline}, ${autoRevert ? "else reverted" : "else not reverted"}`;
}

function describeRestartPolicy(group: GroupSpec): string {
  const { attempts, interval, mode } = group.restart;
  const here = `${attempts} restarts in ${interval}`;
  if (mode === "delay") return `${here}, repeated indefinitely`;
  if (isScheduledGroup(group)) return `${here}, then waits for the next run`;
  return group.kind === "system" ? `${here}, then stays down` : `${here}, then rescheduled, without limit`;
}

function resourcesText({ tasks }: GroupSpec): string {
  const [{ resources }] = tasks;
  return `${resources.cpuMhz} MHz, ${resources.memory}${resources.memoryMax ? ` (at most ${resources.memoryMax})` : ""}`;
}

/** Returns the value that all items share, or "" if they differ or the list is empty. */
function sharedValueOrEmpty(values: readonly string[]): string {
  const [first, ...others] = new Set(values);
  return others.length ? "" : (first ?? "");
}
