/** Explains why Nomad's scheduler finds no node for a job. */
import { z } from "zod";
import { pluralize } from "../../command/format";
import type { NomadApi } from "./api";
import type { AllocationListEntry } from "./schemas";

interface PlacementFailure {
  readonly group: string;
  readonly cause: string;
  /** Whether a suitable node exists, but lacks a resource such as memory or a port. */
  readonly isExhausted: boolean;
}

const nodeCounts = z.record(z.string(), z.number()).nullish();
const metricsSchema = z.object({ ConstraintFiltered: nodeCounts, DimensionExhausted: nodeCounts });
const evaluationsSchema = z.array(
  z.object({
    Status: z.string(),
    ModifyIndex: z.number(),
    FailedTGAllocs: z.record(z.string(), metricsSchema).nullish(),
  }),
);

/** Returns the job's task groups that wait for a node. */
export async function findPlacementFailures(
  nomad: NomadApi,
  job: string,
  allocations: readonly AllocationListEntry[],
): Promise<PlacementFailure[]> {
  const evaluations = evaluationsSchema
    .parse((await nomad.read(`/v1/job/${job}/evaluations`, `Nomad's evaluations of ${job}`)) ?? [])
    .sort((a, b) => b.ModifyIndex - a.ModifyIndex);
  const isBlocked = evaluations.some(({ Status }) => Status === "blocked");
  // Check the allocations too: Nomad creates no blocked evaluation for a system job whose constraints match no node.
  const isPlaced = allocations.some(({ ClientStatus }) => ["pending", "running"].includes(ClientStatus));
  if (isPlaced && !isBlocked) return [];
  const newest = isBlocked ? evaluations.find(({ FailedTGAllocs }) => FailedTGAllocs) : evaluations[0];
  return Object.entries(newest?.FailedTGAllocs ?? {}).map(([group, metrics]) => ({
    group,
    cause: formatCause(metrics),
    isExhausted: Object.keys(metrics.DimensionExhausted ?? {}).length > 0,
  }));
}

function formatCause({ ConstraintFiltered, DimensionExhausted }: z.output<typeof metricsSchema>): string {
  const causes = [
    ...Object.entries(DimensionExhausted ?? {}).map(
      ([what, nodes]) => `${what} exhausted on ${pluralize(nodes, "node")}`,
    ),
    ...Object.entries(ConstraintFiltered ?? {}).map(
      ([rule, nodes]) => `"${rule}" excludes ${pluralize(nodes, "node")}`,
    ),
  ];
  return causes.join("; ") || "no node is ready and eligible";
}
