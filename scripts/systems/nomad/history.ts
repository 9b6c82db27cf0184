/**
 * Reads past node events, allocations and deployments. Nomad keeps terminal allocations and deployments for three days,
 * and ten events per node.
 */
import { z } from "zod";
import { findOomKills, type OomKill } from "../../../runtime/guardian/oom-kills";
import type { NomadApi } from "./api";
import { allocationsSchema, nodesSchema, deploymentSchema } from "./schemas";

export interface NomadHistoryEvent {
  readonly at: number;
  readonly what: string;
}

export interface PastAllocation {
  readonly job: string;
  readonly node: string;
  readonly status: string;
  /** Time of the allocation's last update, in epoch milliseconds. */
  readonly changedAt: number;
  /** Each task's start time, finish time and events. Events are ordered oldest first. */
  readonly tasks: readonly {
    readonly startedAt: number | undefined;
    readonly finishedAt: number | undefined;
    readonly events: readonly NomadHistoryEvent[];
  }[];
}

interface PastDeployment {
  readonly job: string;
  readonly version: number;
  readonly status: string;
  readonly why: string;
  readonly at: number;
}

export interface NomadHistory {
  readonly nodes: readonly { readonly name: string; readonly events: readonly NomadHistoryEvent[] }[];
  /** Allocations of service and system jobs. */
  readonly allocations: readonly PastAllocation[];
  readonly deployments: readonly PastDeployment[];
  /** Out-of-memory kills in all jobs, including batch jobs. @default none */
  readonly oomKills?: readonly OomKill[];
}

/**
 * Parses a Nomad timestamp to epoch milliseconds. Returns undefined for an unset time, which Nomad reports as year 1.
 */
const parseTime = (text?: string | null) => (text && !text.startsWith("0001-") ? Date.parse(text) : undefined);
const toMilliseconds = (nanoseconds: number) => Math.floor(nanoseconds / 1e6);

const nodeSchema = z.object({
  Status: z.string(),
  /** Time of the last status update, in epoch seconds. */
  StatusUpdatedAt: z.number(),
  Events: z.array(z.object({ Message: z.string(), Timestamp: z.string().transform((text) => Date.parse(text)) })),
});
const deploymentsSchema = z.array(deploymentSchema.extend({ JobID: z.string(), CreateTime: z.number() }));

export async function readNomadHistory(api: NomadApi): Promise<NomadHistory> {
  const [nodes, allocations, deployments] = await Promise.all([
    api.read("/v1/nodes?stale", "Nomad's nodes").then((found) =>
      Promise.all(
        nodesSchema.parse(found).map(async ({ ID, Name }) => {
          const node = nodeSchema.parse(await api.read(`/v1/node/${ID}?stale`, `Nomad's node ${Name}`));
          const events = node.Events.map(({ Message, Timestamp }) => ({ at: Timestamp, what: Message }));
          // Nomad records no event when a restarted node becomes ready, so add one.
          if (node.Status === "ready") events.push({ at: node.StatusUpdatedAt * 1_000, what: "Node reregistered" });
          return { name: Name, events };
        }),
      ),
    ),
    api.read("/v1/allocations?stale&task_states=true", "Nomad's allocations").then(allocationsSchema.parse),
    api.read("/v1/deployments?stale", "Nomad's deployments"),
  ]);
  return {
    nodes,
    oomKills: allocations.flatMap(findOomKills),
    allocations: allocations
      .filter(({ JobType }) => JobType === "service" || JobType === "system")
      .map((it) => ({
        job: it.JobID,
        node: it.NodeName,
        status: it.ClientStatus,
        changedAt: toMilliseconds(it.ModifyTime),
        tasks: Object.values(it.TaskStates ?? {}).map(({ StartedAt, FinishedAt, Events }) => ({
          startedAt: parseTime(StartedAt),
          finishedAt: parseTime(FinishedAt),
          events: (Events ?? []).map(({ Type, Time }) => ({ at: toMilliseconds(Time), what: Type })),
        })),
      })),
    deployments: deploymentsSchema.parse(deployments).map((it) => ({
      job: it.JobID,
      version: it.JobVersion,
      status: it.Status,
      why: it.StatusDescription,
      at: toMilliseconds(it.CreateTime),
    })),
  };
}
