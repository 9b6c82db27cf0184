/**
 * Nodes that are well and lack a system job. Nomad does not place it there again by itself
 * (docs/decisions/0011-system-jobs.md); the guardian does, where it runs.
 */
import { z } from "zod";
import type { NomadApi } from "./api";

export interface DeadAllocation {
  readonly job: string;
  /** Undefined when Nomad knows of none there any more. */
  readonly id: string | undefined;
  readonly node: string;
  /** What it died of, as far as Nomad says. */
  readonly reason: string;
}

const jobSchema = z.object({ Type: z.string(), Stop: z.boolean() });
const allocationsSchema = z.array(
  z.object({
    ID: z.string(),
    NodeID: z.string(),
    NodeName: z.string(),
    TaskGroup: z.string(),
    DesiredStatus: z.string(),
    ClientStatus: z.string(),
    CreateIndex: z.number(),
    TaskStates: z
      .record(
        z.string(),
        z.object({ Events: z.array(z.object({ Type: z.string(), DisplayMessage: z.string() })).nullish() }),
      )
      .nullish(),
  }),
);
const nodesSchema = z.array(
  z.object({
    ID: z.string(),
    Name: z.string(),
    Status: z.string(),
    SchedulingEligibility: z.string(),
    Drain: z.boolean(),
  }),
);

/** Has the scheduler place a job's failed allocations anew; the job itself is not changed. */
export function evaluationCommand(namespace: string, job: string): string {
  return `nomad job eval -namespace ${namespace} -force-reschedule ${job}`;
}

/** Has the scheduler place an allocation anew. */
export function stopCommand(namespace: string, allocation: string): string {
  return `nomad alloc stop -namespace ${namespace} ${allocation.slice(0, 8)}`;
}

/**
 * The job's dead allocations; none when it is no system job, is stopped or is not deployed.
 * A node that is down or takes no work gets its allocation when it is back, and is not meant.
 * @throws UnexpectedResponse when Nomad does not say, for example to a token that may not read
 */
export async function deadAllocations(nomad: NomadApi, job: string): Promise<DeadAllocation[]> {
  const found = jobSchema.safeParse(await nomad.read(`/v1/job/${job}`, `Nomad's job ${job}`));
  if (!found.success || found.data.Type !== "system" || found.data.Stop) return [];
  const allocations = allocationsSchema.parse(
    (await nomad.read(`/v1/job/${job}/allocations`, `Nomad's allocations of ${job}`)) ?? [],
  );
  const nodes = nodesSchema.parse(await nomad.read("/v1/nodes", "Nomad's nodes"));
  return nodes
    .filter(
      ({ Status, SchedulingEligibility, Drain }) =>
        Status === "ready" && SchedulingEligibility === "eligible" && !Drain,
    )
    .flatMap((node): DeadAllocation[] => {
      const [newest] = allocations
        .filter(({ NodeID }) => NodeID === node.ID)
        .sort((a, b) => b.CreateIndex - a.CreateIndex);
      return newest && LIVING.has(newest.ClientStatus)
        ? []
        : [{ job, id: newest?.ID, node: node.Name, reason: reasonOf(newest?.TaskStates ?? {}) }];
    });
}

const LIVING: ReadonlySet<string> = new Set(["running", "pending", "unknown"]);

export function formatDeadAllocation({ job, id, node, reason }: DeadAllocation, namespace: string): string {
  return [
    `${job} does not run on ${node}: ${id ? `allocation ${id.slice(0, 8)} ended` : "it has no allocation there"}, and Nomad does not place a system job again by itself`,
    `  ${reason}`,
    `  mend it, with the operator's token: ${evaluationCommand(namespace, job)}`,
  ].join("\n");
}

function reasonOf(states: NonNullable<z.output<typeof allocationsSchema>[number]["TaskStates"]>): string {
  const [first] = Object.entries(states).flatMap(([task, { Events }]) =>
    (Events ?? [])
      .slice(-1)
      .map(({ Type, DisplayMessage }) => `${task}: ${Type}${DisplayMessage ? `: ${DisplayMessage}` : ""}`),
  );
  return first ?? "Nomad gives no reason";
}
