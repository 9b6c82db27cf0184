/** Derives the lab's status and its list of problems from observations. Performs no I/O. */
import {
  assessJobs,
  findPlatformProblems,
  type JobStatus,
  type ObservedPlatform,
  type StatusProblem,
} from "../../../scripts/health/status/report";
import { createLabCommandHints } from "../../systems/hints";
import { describeFaultRecord, type FaultRecord } from "../break/active-faults";

export interface MachineStatus {
  readonly name: string;
  readonly address: string;
  readonly state: "running" | "paused" | "stopped" | "missing";
  /** Number of times that Docker restarted the container automatically. */
  readonly restarts: number;
  readonly health: string | undefined;
}

export interface ObservedLabState extends ObservedPlatform {
  readonly machines: readonly MachineStatus[];
  readonly broken: readonly FaultRecord[];
}

export interface LabStatus extends ObservedLabState {
  readonly jobs: readonly JobStatus[];
  /** Problems found; empty when the lab is healthy. */
  readonly problems: readonly StatusProblem[];
}

const LAB_UP_COMMAND = "npm run lab";
const GVFX_COMMAND = "npm run gvfx --";

export function deriveLabStatus(seen: ObservedLabState): LabStatus {
  if (seen.machines.every(({ state }) => state === "missing"))
    return { ...seen, jobs: [], problems: [{ what: "the lab is not up", help: LAB_UP_COMMAND }] };
  const jobs = assessJobs(seen);
  return {
    ...seen,
    jobs,
    problems: [
      ...machineProblems(seen),
      ...findPlatformProblems(seen, jobs, createLabCommandHints(seen.expected.namespace)),
    ],
  };
}

function machineProblems({ machines, broken }: ObservedLabState): StatusProblem[] {
  const unexplained = machines.filter(({ name }) => !broken.some((entry) => entry.name === name));
  const stopped = unexplained.filter(({ state }) => state === "stopped").map(({ name }) => name);
  return [
    // Suggest `gvfx lab up` if several machines are stopped. The likely cause is a restart of the Docker daemon, after
    // which not every container starts again.
    ...(stopped.length > 1
      ? [{ what: `${stopped.join(", ")} are not running`, help: LAB_UP_COMMAND }]
      : stopped.map((name) => ({ what: `${name} is not running`, help: `docker start gvfx-lab-${name}` }))),
    ...unexplained.flatMap(({ name, state, health }) => {
      if (state === "missing") return [{ what: `${name} does not exist`, help: LAB_UP_COMMAND }];
      if (state === "paused") return [{ what: `${name} is paused`, help: `docker unpause gvfx-lab-${name}` }];
      return health === "unhealthy"
        ? [{ what: `${name} fails its health check`, help: `${GVFX_COMMAND} lab logs ${name}` }]
        : [];
    }),
    ...broken.map((entry) => ({
      what: describeFaultRecord(entry),
      help: `${GVFX_COMMAND} lab heal ${entry.group ?? entry.name}`,
    })),
  ];
}

export function isLabHealthy({ problems }: Pick<LabStatus, "problems">): boolean {
  return problems.length === 0;
}
