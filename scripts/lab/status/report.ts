/** Derives the lab's status and its list of problems from observations. Performs no I/O. */
import { jobsOf, platformProblems, type JobStatus, type PlatformSeen, type Problem } from "../../health/status/report";
import { labHints } from "../../systems/lab/hints";
import { describeBroken, type Broken } from "../break/ledger";

export interface MachineStatus {
  readonly name: string;
  readonly address: string;
  readonly state: "running" | "paused" | "stopped" | "missing";
  /** Number of times that Docker restarted the container automatically. */
  readonly restarts: number;
  readonly health: string | undefined;
}

export interface LabSeen extends PlatformSeen {
  readonly machines: readonly MachineStatus[];
  readonly broken: readonly Broken[];
}

export interface LabStatus extends LabSeen {
  readonly jobs: readonly JobStatus[];
  /** Problems found; empty when the lab is healthy. */
  readonly problems: readonly Problem[];
}

const UP = "npm run lab";
const GVFX = "npm run gvfx --";

export function labStatus(seen: LabSeen): LabStatus {
  if (seen.machines.every(({ state }) => state === "missing"))
    return { ...seen, jobs: [], problems: [{ what: "the lab is not up", help: UP }] };
  const jobs = jobsOf(seen);
  return {
    ...seen,
    jobs,
    problems: [...machineProblems(seen), ...platformProblems(seen, jobs, labHints(seen.expected.namespace))],
  };
}

function machineProblems({ machines, broken }: LabSeen): Problem[] {
  const unexplained = machines.filter(({ name }) => !broken.some((entry) => entry.name === name));
  const stopped = unexplained.filter(({ state }) => state === "stopped").map(({ name }) => name);
  return [
    // Several stopped machines suggest a Docker daemon restart, which does not bring every container back.
    ...(stopped.length > 1
      ? [{ what: `${stopped.join(", ")} are not running`, help: UP }]
      : stopped.map((name) => ({ what: `${name} is not running`, help: `docker start gvfx-lab-${name}` }))),
    ...unexplained.flatMap(({ name, state, health }) => {
      if (state === "missing") return [{ what: `${name} does not exist`, help: UP }];
      if (state === "paused") return [{ what: `${name} is paused`, help: `docker unpause gvfx-lab-${name}` }];
      return health === "unhealthy"
        ? [{ what: `${name} fails its health check`, help: `${GVFX} lab logs ${name}` }]
        : [];
    }),
    ...broken.map((entry) => ({ what: describeBroken(entry), help: `${GVFX} lab heal ${entry.group ?? entry.name}` })),
  ];
}

export function isWell({ problems }: Pick<LabStatus, "problems">): boolean {
  return problems.length === 0;
}
