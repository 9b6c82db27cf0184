/** Defaults for doubles of Nomad's list responses: the fields that Nomad always sends. */
import type { AllocationListEntry, ClientNode } from "../../../scripts/systems/nomad/schemas";

export const ALLOCATION: AllocationListEntry = {
  ID: "a-1",
  JobID: "job",
  JobType: "service",
  JobVersion: 0,
  TaskGroup: "group",
  NodeID: "n-1",
  NodeName: "server-1",
  DesiredStatus: "run",
  ClientStatus: "running",
  CreateIndex: 1,
  CreateTime: 0,
  ModifyTime: 0,
};

export const NODE: ClientNode = {
  ID: "n-1",
  Name: "server-1",
  Status: "ready",
  SchedulingEligibility: "eligible",
  Drain: false,
};
