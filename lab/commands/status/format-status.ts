/** Formats the lab's status for the terminal. */
import { pluralize, formatTable } from "../../../scripts/command/format";
import {
  formatProceduresInProgressSection,
  type ObservedProceduresInProgress,
} from "../../../scripts/health/status/claims";
import {
  formatWorkerCountAlarm,
  formatClusterSection,
  formatJobsSection,
  formatHealthVerdict,
} from "../../../scripts/health/status/format-status";
import type { LabStatus } from "./report";

export function formatLabStatus(status: LabStatus & Partial<ObservedProceduresInProgress>): string {
  const { machines, broken, jobs, problems } = status;
  return [
    ...formatWorkerCountAlarm(status),
    "Machines",
    ...formatTable(
      machines.map(({ name, address, state, restarts, health }) => [
        name,
        address,
        health === undefined ? state : `${state}, ${health}`,
        restarts > 0 ? `restarted ${pluralize(restarts, "time")}` : "",
        broken
          .filter((entry) => entry.name === name)
          .map(({ fault }) => `broken on purpose: ${fault}`)
          .join(", "),
      ]),
    ),
    "",
    ...formatClusterSection(status, "OpenBao"),
    ...formatProceduresInProgressSection(status.claims),
    ...formatJobsSection(jobs),
    "",
    ...formatHealthVerdict(problems),
  ].join("\n");
}
