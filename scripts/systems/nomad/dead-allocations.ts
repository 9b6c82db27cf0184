/**
 * Finds healthy nodes on which a system job is not running. Nomad does not reschedule system jobs
 * (docs/decisions/0008-guardian-and-alerts.md); the platform's watchdog job (the guardian) does, if it is running.
 */
import { z } from "zod";
import { sh } from "../../../contracts/shell";
import { findOomKills, formatOomKill } from "../../../runtime/guardian/oom-kills";
import { parseBody, type NomadApi } from "./api";
import { formatTaskEvent, type AllocationListEntry } from "./schemas";
import { quoteValue } from "../../command/plain-text";

interface DeadAllocation {
  readonly job: string;
  /** The allocation's ID; undefined if Nomad has no allocation of the job on the node. */
  readonly id: string | undefined;
  readonly node: string;
  /** The cause of the failure, if Nomad reports one. */
  readonly reason: string;
}

const constraintSchema = z.object({ LTarget: z.string(), Operand: z.string(), RTarget: z.string() });
const jobSchema = z.object({
  Type: z.string(),
  Stop: z.boolean(),
  TaskGroups: z.array(z.object({ Constraints: z.array(constraintSchema).nullish() })).default([]),
});

/**
 * Whether a job's constraints exclude a node. Uses the job as registered in Nomad, because the environment file may
 * name a new data node that is not deployed yet.
 */
function excludesNode({ TaskGroups }: z.infer<typeof jobSchema>, name: string): boolean {
  return TaskGroups.flatMap(({ Constraints }) => Constraints ?? []).some(
    ({ LTarget, Operand, RTarget }) => LTarget === "${node.unique.name}" && Operand === "!=" && RTarget === name,
  );
}

/** The command that reschedules a job's failed allocations without changing the job. */
export function jobEvalCommand(namespace: string, job: string): string {
  return sh`nomad job eval -namespace ${namespace} -force-reschedule ${job}`;
}

/**
 * Forces an evaluation of a system job, so that Nomad starts it on the nodes where it is not running.
 * @throws UnexpectedResponse when Nomad refuses
 */
export async function forceJobEvaluation(nomad: NomadApi, job: string): Promise<void> {
  parseBody(await nomad.send(`/v1/job/${job}/evaluate`, { method: "PUT", body: { JobID: job } }), `evaluating ${job}`);
}

/** The command that reschedules an allocation. */
export function allocStopCommand(namespace: string, allocation: string): string {
  return `nomad alloc stop -namespace ${namespace} ${allocation.slice(0, 8)}`;
}

/**
 * Returns a system job's dead allocations; empty if the job is of another type, stopped or not deployed. Skips down and
 * ineligible nodes, which get their allocation when they return.
 * @param appNodes names of the nodes that run the platform's jobs; a shared cluster has other clients too.
 * @default all
 * @throws UnexpectedResponse when a request fails, for example because the token lacks read access
 */
export async function findDeadAllocations(
  nomad: NomadApi,
  job: string,
  appNodes?: readonly string[],
): Promise<DeadAllocation[]> {
  const found = jobSchema.safeParse(await nomad.read(`/v1/job/${job}`, `Nomad's job ${job}`));
  if (!found.success || found.data.Type !== "system" || found.data.Stop) return [];
  const allocations = await nomad.allocations(job);
  const nodes = await nomad.nodes();
  return nodes
    .filter(
      ({ Status, SchedulingEligibility, Drain }) =>
        Status === "ready" && SchedulingEligibility === "eligible" && !Drain,
    )
    .filter(({ Name }) => (appNodes?.includes(Name) ?? true) && !excludesNode(found.data, Name))
    .flatMap((node): DeadAllocation[] => {
      const [newest] = allocations
        .filter(({ NodeID }) => NodeID === node.ID)
        .sort((a, b) => b.CreateIndex - a.CreateIndex);
      return newest && ACTIVE_STATUSES.has(newest.ClientStatus)
        ? []
        : [{ job, id: newest?.ID, node: node.Name, reason: formatReason(newest) }];
    });
}

const ACTIVE_STATUSES: ReadonlySet<string> = new Set(["running", "pending", "unknown"]);

export function formatDeadAllocation({ job, id, node, reason }: DeadAllocation, namespace: string): string {
  return [
    `${job} is not running on ${node}: ${id ? `allocation ${id.slice(0, 8)} terminated` : "it has no allocation there"}, and Nomad does not reschedule system jobs`,
    `  ${quoteValue(reason)}`,
    `  Fix: with the operator's token, run ${jobEvalCommand(namespace, job)}`,
  ].join("\n");
}

function formatReason(allocation: AllocationListEntry | undefined): string {
  const kill = allocation && findOomKills(allocation).find(({ restarted }) => !restarted);
  if (kill) return formatOomKill(kill);
  const [first] = Object.entries(allocation?.TaskStates ?? {}).flatMap(([task, { Events }]) =>
    (Events ?? []).slice(-1).map((event) => `${task}: ${formatTaskEvent(event)}`),
  );
  return first ?? "Nomad reports no reason";
}
