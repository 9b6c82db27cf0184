/**
 * Finds the nodes on which a system job runs another version than its current one. `gvfx status` and the guardian both
 * judge by this module (docs/decisions/0008-guardian-and-alerts.md).
 *
 * Version numbers suffice: where only the number differs, as after an auto-revert, Nomad updates the allocation in
 * place, and the allocation then has the new number.
 */
import type { Allocation, Deployment, Job, Node } from "./nomad-types";

const NANOSECONDS_PER_MS = 1e6;
/** Added to the job's own deadlines, for scheduling and for the difference between Nomad's clock and the reader's. */
const STEP_MARGIN_MS = 60_000;

type VersionedAllocation = Pick<
  Allocation,
  "NodeID" | "NodeName" | "JobVersion" | "DesiredStatus" | "ClientStatus" | "CreateTime" | "ModifyTime"
>;

/** The state of a system job that is not stopped, as Nomad reports it. */
export interface SystemJobRollout {
  readonly job: Pick<Job, "ID" | "Version" | "TaskGroups">;
  readonly allocations: readonly VersionedAllocation[];
  readonly nodes: readonly Pick<Node, "ID" | "Name" | "Status" | "Drain">[];
  /** The job's latest deployment, which may belong to an earlier version. */
  readonly deployment: Deployment | undefined;
}

/** Why Nomad is not updating a node. */
type SkewCause = "no-deployment" | "failed" | "stuck" | "not-stopping" | "draining";

/** A node that runs an outdated version, and that Nomad is not updating. */
export interface VersionSkew {
  readonly job: string;
  readonly node: string;
  readonly cause: SkewCause;
  /** Names the job, the cause, and the version on each node. */
  readonly summary: string;
  /** The ID of the deployment or node that the fix acts on. */
  readonly target: string;
}

/** Command lines that differ between a sandbox, an operator's environment and a page. */
interface SkewCommandLines {
  readonly deploy: string;
  readonly job: (id: string) => string;
  readonly evaluation: (id: string) => string;
}

const CAUSES: Readonly<Record<SkewCause, string>> = {
  "no-deployment": "no deployment is updating it",
  failed: "the deployment has failed",
  stuck: "the deployment makes no progress",
  "not-stopping": "the old allocation does not stop",
  draining: "Nomad does not update a draining node",
};

/** Returns a fault for each outdated node. A rolling update that keeps to the job's deadlines is no fault. */
export function findVersionSkew(rollout: SystemJobRollout, now: number): VersionSkew[] {
  const { job, nodes, deployment } = rollout;
  const running = listRunning(rollout).toSorted((a, b) => a.NodeName.localeCompare(b.NodeName));
  return nodes.flatMap((node) => {
    const outdated = running.find((it) => it.NodeID === node.ID && it.JobVersion !== job.Version);
    const cause = outdated && findCause(rollout, outdated, node.Drain, now);
    if (!cause) return [];
    const others = running.filter(({ NodeID }) => NodeID !== node.ID);
    const elsewhere = others.map((it) => ` (${it.NodeName} runs version ${it.JobVersion})`).join("");
    const summary = `${job.ID} runs version ${outdated.JobVersion} on ${node.Name} instead of version ${job.Version}${elsewhere}, and ${CAUSES[cause]}`;
    const target = cause === "draining" ? node.ID : (deployment?.ID ?? "");
    return [{ job: job.ID, node: node.Name, cause, summary, target }];
  });
}

/** Returns whether a node is known to run no outdated version. An unreachable node may still run one. */
export function isNodeUpToDate({ job, allocations, nodes }: SystemJobRollout, name: string): boolean {
  const named = nodes.filter(({ Name }) => Name === name);
  // Nomad no longer lists a node that was removed.
  if (named.length === 0) return true;
  const mayRunOutdated = (id: string): boolean =>
    allocations.some(
      ({ NodeID, JobVersion, ClientStatus }) =>
        NodeID === id && JobVersion !== job.Version && ["running", "pending", "unknown"].includes(ClientStatus),
    );
  return named.some(({ ID, Status }) => Status === "ready" && !mayRunOutdated(ID));
}

/** Returns the commands that bring a node to the job's current version. */
export function suggestSkewFix(
  { job, node, cause, target }: VersionSkew,
  namespace: string,
  commands: SkewCommandLines,
): string {
  const id = target.slice(0, 8);
  switch (cause) {
    case "no-deployment":
      // A deploy would change nothing, because Nomad already has the current version.
      return commands.evaluation(job);
    case "failed":
      // An evaluation would spread a bad version to the node that still works.
      return `find the cause with ${commands.job(job)}, correct the job, and run ${commands.deploy}. Only if the current version works: ${commands.evaluation(job)}`;
    case "stuck":
      return `find the cause with ${commands.job(job)}, revert with nomad deployment fail -namespace ${namespace} ${id}, and run ${commands.deploy}`;
    case "not-stopping":
      return `on ${node}, run sudo systemctl restart nomad`;
    case "draining":
      return `nomad node drain -disable -yes ${id}`;
  }
}

/** Returns the allocations that run on reachable nodes, including those that are still draining their connections. */
function listRunning({ allocations, nodes }: SystemJobRollout): VersionedAllocation[] {
  return allocations.filter(
    ({ NodeID, ClientStatus }) =>
      ClientStatus === "running" && nodes.some(({ ID, Status }) => ID === NodeID && Status === "ready"),
  );
}

/** Returns why an outdated allocation is not being replaced, or undefined if it is. */
function findCause(
  { job, allocations, deployment }: SystemJobRollout,
  outdated: VersionedAllocation,
  isDraining: boolean,
  now: number,
): SkewCause | undefined {
  const isOverdue = (since: number): boolean => now - since / NANOSECONDS_PER_MS > measureLongestStepMs(job);
  // Nomad also replaces an allocation without a deployment, as on a node that was unreachable during the last one.
  if (outdated.DesiredStatus !== "run") return isOverdue(outdated.ModifyTime) ? "not-stopping" : undefined;
  if (isDraining) return "draining";
  if (deployment?.JobVersion !== job.Version) return "no-deployment";
  if (deployment.Status === "failed") return "failed";
  // Nomad goes on updating a system job whose deployment is paused.
  if (!["running", "paused"].includes(deployment.Status)) return "no-deployment";
  // Nomad never fails a deployment that stalls, because our jobs have no progress deadline.
  const placed = allocations.filter((it) => it.JobVersion === job.Version).map(({ CreateTime }) => CreateTime);
  return isOverdue(Math.max(deployment.CreateTime ?? 0, ...placed)) ? "stuck" : undefined;
}

/** Returns how long one node's update may take: the old allocation drains, and the new one becomes healthy. */
function measureLongestStepMs({ TaskGroups }: SystemJobRollout["job"]): number {
  const steps = TaskGroups.map(({ ShutdownDelay, Update, Tasks }) => {
    const stops = (Tasks ?? []).map((task) => (task.ShutdownDelay ?? 0) + (task.KillTimeout ?? 0));
    return (ShutdownDelay ?? 0) + Math.max(0, ...stops) + (Update?.HealthyDeadline ?? 0);
  });
  return Math.max(0, ...steps) / NANOSECONDS_PER_MS + STEP_MARGIN_MS;
}
