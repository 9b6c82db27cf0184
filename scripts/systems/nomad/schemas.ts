/** The objects in Nomad's list responses. Numeric times are nanoseconds since the epoch. */
import { z } from "zod";

const eventSchema = z.object({
  Type: z.string(),
  Time: z.number(),
  DisplayMessage: z.string().optional(),
  Details: z.record(z.string(), z.string()).nullish(),
});
export type TaskEvent = z.output<typeof eventSchema>;

const taskStateSchema = z.object({
  State: z.string(),
  Failed: z.boolean(),
  Restarts: z.number(),
  StartedAt: z.string().nullish(),
  FinishedAt: z.string().nullish(),
  Events: z.array(eventSchema).nullish(),
});

export const allocationsSchema = z.array(
  z.object({
    ID: z.string(),
    JobID: z.string(),
    JobType: z.string(),
    JobVersion: z.number(),
    TaskGroup: z.string(),
    NodeID: z.string(),
    NodeName: z.string(),
    DesiredStatus: z.string(),
    DesiredDescription: z.string().optional(),
    ClientStatus: z.string(),
    CreateIndex: z.number(),
    CreateTime: z.number(),
    ModifyTime: z.number(),
    NextAllocation: z.string().optional(),
    DeploymentStatus: z.object({ Healthy: z.boolean().nullish() }).nullish(),
    TaskStates: z.record(z.string(), taskStateSchema).nullish(),
  }),
);
export type AllocationListEntry = z.output<typeof allocationsSchema>[number];

export const nodesSchema = z.array(
  z.object({
    ID: z.string(),
    Name: z.string(),
    Status: z.string(),
    SchedulingEligibility: z.string(),
    Drain: z.boolean(),
  }),
);
export type ClientNode = z.output<typeof nodesSchema>[number];

const deploymentGroupSchema = z.object({
  DesiredCanaries: z.number(),
  Promoted: z.boolean(),
  DesiredTotal: z.number(),
  HealthyAllocs: z.number(),
  UnhealthyAllocs: z.number(),
});
export const deploymentSchema = z.object({
  ID: z.string(),
  JobVersion: z.number(),
  Status: z.string(),
  StatusDescription: z.string(),
  CreateIndex: z.number(),
  CreateTime: z.number().optional(),
  TaskGroups: z.record(z.string(), deploymentGroupSchema).nullish(),
});
export type NomadDeploymentResponse = z.output<typeof deploymentSchema>;

export const variableSchema = z.object({ Items: z.record(z.string(), z.string()) });

export function formatTaskEvent({ Type, DisplayMessage }: TaskEvent): string {
  // Join the lines of a multi-error message, which would otherwise break a table.
  return [Type, DisplayMessage?.replace(/\s*\n\s*/g, " ").trim()].filter(Boolean).join(": ");
}
