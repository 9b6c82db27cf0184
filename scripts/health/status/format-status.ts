/** Formats a platform's status for the terminal. */
import { isInFuture } from "../../../runtime/shared/clock-skew";
import { formatDuration, formatTable, pluralize } from "../../command/format";
import { SAFEGUARDS } from "../../../environments/safeguards";
import type { RecoveryKitFreshness } from "../../keys/kit/status";
import type { LeaseStatus } from "../../worker/assess";
import { formatWorkerCountWarning } from "../../worker/format-lease";
import { formatContinuousBackupRows, type ContinuousBackupStatus } from "./continuous-backup";
import {
  type DataFreshness,
  type ExpiringItem,
  type JobStatus,
  type ObservedPlatform,
  type StatusProblem,
  type QueryResult,
} from "./report";
import { indentFurtherLines, quoteValue } from "../../command/plain-text";

export function formatClusterSection(
  { nomad, consul, vault, gateways, lease }: ObservedPlatform,
  vaultName = "Vault",
): string[] {
  return [
    "Cluster",
    ...formatTable([
      [
        "Consul",
        "error" in consul
          ? formatQueryError(consul)
          : [
              `leader ${consul.value.leader || "none"}`,
              ...(consul.value.servers?.length
                ? [
                    consul.value.servers
                      .map(({ name, healthy }) => `${name} ${healthy ? "healthy" : "unhealthy"}`)
                      .join(", "),
                  ]
                : []),
            ].join("; "),
      ],
      ...(vault
        ? [[vaultName, "error" in vault ? formatQueryError(vault) : vault.value.sealed ? "sealed" : "unsealed"]]
        : []),
      [
        "Nomad",
        "error" in nomad
          ? formatQueryError(nomad)
          : `leader ${nomad.value.servers.find(({ leader }) => leader)?.name ?? "none"}; ` +
            `${nomad.value.servers.map(({ name, alive }) => `${name} ${alive ? "alive" : "not alive"}`).join(", ")}`,
      ],
      [
        "clients",
        "error" in nomad
          ? "unknown"
          : nomad.value.nodes
              .map(
                ({ name, status: state, eligible, draining }) =>
                  `${name} ${state}${draining ? ", draining" : eligible ? "" : ", ineligible"}`,
              )
              .join("; ") || "none registered",
      ],
      [
        "API",
        gateways.length === 0
          ? "unknown"
          : gateways.map(({ node, problem }) => `through ${node}: ${problem ?? "responds"}`).join("; "),
      ],
      ["worker", "error" in lease ? formatQueryError(lease) : workerLine(lease.value)],
    ]),
  ];
}

export const formatQueryError = ({
  error,
  unchecked,
}: {
  readonly error: string;
  readonly unchecked?: true;
}): string => (unchecked ? "not checked" : error);

export function formatJobsSection(jobs: readonly JobStatus[]): string[] {
  if (jobs.length === 0) return [];
  return [
    "",
    "Jobs",
    ...formatTable([
      ["job", "kind", "desired", "running", "healthy", "on"],
      ...jobs.map(({ id, kind, desired, running, healthy, allocations, problem }) => [
        id,
        kind,
        `${desired}`,
        `${running}`,
        `${healthy}`,
        allocations.length === 0
          ? (problem ?? (kind === "service" || kind === "system" ? "" : "runs on schedule or on demand"))
          : allocations
              .map(
                (it) =>
                  `${it.node} (${it.id.slice(0, 8)}${it.healthy ? "" : `: ${quoteValue(it.why)}`}${it.restarts > 0 ? `, ${pluralize(it.restarts, "restart")}` : ""})`,
              )
              .join("; "),
      ]),
    ]),
  ];
}

export function formatDisasterRecoverySection(
  backup: QueryResult<ContinuousBackupStatus>,
  kit: RecoveryKitFreshness,
): string[] {
  return [
    "",
    "Recovery",
    ...formatTable([
      ...("value" in backup ? formatContinuousBackupRows(backup.value) : [["recoverable", formatQueryError(backup)]]),
      ...(kit.fix
        ? [
            ["recovery kit", `Warning: ${kit.text}`],
            ["", `Fix: ${kit.fix}`],
          ]
        : [["recovery kit", kit.text]]),
    ]),
  ];
}

export function formatFreshnessAndExpiry(
  ages: readonly DataFreshness[],
  ends: readonly ExpiringItem[],
  now: Date,
): string[] {
  const lines = [
    ...ages.map(({ what, since, firstDue, atMost }) => [
      what,
      since
        ? isInFuture(+since, +now)
          ? "dated in the future"
          : `${formatDuration(Math.max(0, now.getTime() - since.getTime()))} old`
        : firstDue && now < firstDue
          ? `none yet; the first is due within ${formatDuration(firstDue.getTime() - now.getTime())}`
          : `none within ${formatDuration(atMost.milliseconds)}`,
    ]),
    ...ends.map(({ what, at }) => [what, `expires ${at.toISOString().slice(0, 10)}`]),
  ];
  return lines.length === 0 ? [] : ["", "Freshness and expiry", ...formatTable(lines)];
}

/** Returns the alarm line shown at the top of the status output if two trading workers are running, or none. */
export function formatWorkerCountAlarm({ lease }: Pick<ObservedPlatform, "lease">): string[] {
  const alarm = "value" in lease && formatWorkerCountWarning(lease.value);
  return alarm ? [`${alarm} ${lease.value.runs}`] : [];
}

export function formatHealthVerdict(problems: readonly StatusProblem[], kit?: RecoveryKitFreshness): string[] {
  if (problems.length === 0 && kit?.state === "missing" && kit.fix)
    return [`Healthy, but there is no recovery kit, so ${SAFEGUARDS.recoveryKit.risk}.`, `Fix: ${kit.fix}`];
  return problems.length === 0
    ? ["Healthy."]
    : [
        `Unhealthy (${pluralize(problems.length, "problem")}):`,
        ...problems.flatMap(({ what, help, isQuoted }) => [
          `  ${isQuoted ? quoteValue(what) : indentFurtherLines(what)}`,
          `    Fix: ${indentFurtherLines(help)}`,
        ]),
      ];
}

/**
 * Formats one line about the trading worker: which deployment (legacy or Nomad) may run it, who holds its lease, and
 * its phase.
 */
function workerLine(status: LeaseStatus): string {
  const { owner, holder, verdict, seen } = status;
  const { workers } = seen;
  const unleased =
    verdict === "unleased"
      ? "; the legacy worker runs without it"
      : verdict === "nobody" && owner === "legacy" && !formatWorkerCountWarning(status)
        ? "; a legacy worker without the lease would not be detected"
        : "";
  const standsBy =
    "problem" in workers
      ? []
      : workers.flatMap((worker) => ("state" in worker && worker.state.phase === "standby" ? [worker.node] : []));
  const who = holder
    ? `${holder.side === "nomad" ? "Nomad's" : (holder.side ?? "an unknown holder's")} ` +
      `session ${holder.session.slice(0, 8)}${holder.worker ? ` on ${holder.worker.node}, ${holder.worker.phase}` : ""}${verdict === "held" ? "" : ` (${verdict})`}`
    : "nobody";
  return `owner ${owner ?? "not set"}; lease held by ${who}${standsBy.length > 0 ? `; Nomad's worker is in standby on ${standsBy.join(", ")}` : ""}${unleased}`;
}
