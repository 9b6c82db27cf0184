/** Formats the lease's status and a handover's result for the operator. */
import { workerDisplayName, type LeaseCommandHints, type LeaseStatus } from "./assess";
import { formatDuration, formatTable } from "../command/format";
import type { HandoverResult } from "./handover";
import { LEGACY_STOPPED_FLAG, formatLegacyStopUnconfirmedError } from "./legacy-stop-guard";
import { CUTOVER_SIDES, type CutoverSide } from "../systems/sides";

/** Returns a warning headline if two workers or no worker is running, and otherwise undefined. */
export function formatWorkerCountWarning({ verdict, owner, seen: { unleased } }: LeaseStatus): string | undefined {
  if (verdict === "two") return "TWO WORKERS RUN, or one runs that is not allowed to:";
  // Before the cutover, the legacy worker runs without the lease, so it goes undetected unless its host is inspected.
  const mayRunUnseen = owner === undefined || (owner === "legacy" && (!unleased || "problem" in unleased));
  return verdict === "nobody" && !mayRunUnseen ? "NO WORKER RUNS:" : undefined;
}

export function formatLeaseStatus({ mayRun, runs, next, seen, healthy }: LeaseStatus): string {
  const rows: readonly (readonly [string, string])[] = [
    ["may run", mayRun],
    ["runs", runs],
    [
      "owner",
      seen.owner
        ? `${seen.owner.value} (${seen.names.owner}${seen.owner.untouched ? ", unchanged since it was created" : ""})`
        : `no key ${seen.names.owner}`,
    ],
    [
      "lease",
      seen.lease.session === undefined
        ? `free (${seen.names.lease})`
        : `session ${seen.lease.session} (${seen.names.lease})`,
    ],
    ...sessionRow(seen),
    ...workerRows(seen),
  ];
  return [
    ...formatTable(rows),
    "",
    ...(healthy
      ? [
          !seen.owner
            ? "Exactly one worker runs: legacy's, without the lease. The cutover stack, which creates the owner key, is not deployed."
            : seen.unleased && !("problem" in seen.unleased) && seen.unleased.length > 0
              ? "Exactly one worker runs, under the right owner. It does not hold the lease, which is normal before a cutover."
              : "Exactly one holder, under the right owner.",
        ]
      : ["Unhealthy, or a handover is in progress. Fix:", ...next.map((line) => `  ${line}`)]),
  ].join("\n");
}

function sessionRow({ session, lease }: LeaseStatus["seen"]): [string, string][] {
  if (session === undefined) return [];
  if (session === "gone") return [["session", "no longer exists in Consul"]];
  if (session === "hidden") return [["session", "hidden: the token cannot read sessions on the holder's node"]];
  if ("problem" in session) return [["session", `unknown: ${session.problem}`]];
  return [
    [
      "session",
      `${session.name} on ${session.node}; TTL ${session.ttlSeconds} s, lock-delay ${session.lockDelaySeconds} s${lease.who ? `; holder: ${lease.who.slice(0, 200)}` : ""}`,
    ],
  ];
}

function workerRows({ workers }: LeaseStatus["seen"]): [string, string][] {
  if ("problem" in workers) return [["workers", `unknown: ${workers.problem}`]];
  if (workers.length === 0) return [["workers", "no Nomad worker is registered"]];
  return workers.map((worker) => {
    const where = `${worker.node} (allocation ${worker.allocation.slice(0, 8)}, ${worker.passing ? "check passing" : "check failing"})`;
    if ("problem" in worker) return ["worker", `${where}: could not be queried: ${worker.problem}`];
    const { phase, since, reason, remainingMs, childPid } = worker.state;
    return [
      "worker",
      `${where}: ${phase} since ${since}${reason ? `, ${reason}` : ""}; ` +
        `${childPid === null ? "no worker process" : `worker PID ${childPid}`}${remainingMs === null ? "" : `; ${formatDuration(remainingMs)} left unless renewed`}`,
    ];
  });
}

/** Formats the result of a handover. @param to the side that was to receive the worker */
export function formatHandoverResult(result: HandoverResult, to: CutoverSide, commands: LeaseCommandHints): string {
  const other = CUTOVER_SIDES.find((side) => side !== to)!;
  const back = `${commands.give(other)}${other === "nomad" ? ` (with ${LEGACY_STOPPED_FLAG}, once no legacy worker runs)` : ""}`;
  switch (result.outcome) {
    case "already":
      return `${workerDisplayName(to)} already holds the lease, and the owner is ${to}; nothing was changed.`;
    case "given": {
      const released =
        result.releasedAfterMs === undefined
          ? ""
          : `; the previous holder released the lease after ${formatDuration(result.releasedAfterMs)}`;
      return result.changed
        ? `Handed over: ${result.status.runs}. The handover took ${formatDuration(result.tookMs)}${released}.`
        : `The owner was already ${to}; nothing was changed. ${result.status.runs}, after ${formatDuration(result.tookMs)} of waiting.`;
    }
    case "refused":
      if (result.why === "legacy-unproven") return formatLegacyStopUnconfirmedError(result.status, commands);
      if (result.why === "legacy-runs")
        return [
          `Nothing was changed: the legacy worker runs without the lease, ${result.workers.join(", ")}, and would run alongside Nomad's.`,
          `  Fix: stop it: ${commands.stopLegacy}`,
          `  then: ${commands.give("nomad", { legacyWorkerStopped: true })}`,
        ].join("\n");
      return result.why === "no-key"
        ? `Nothing was changed: the owner key does not exist yet. Fix: ${commands.deploy}`
        : `Nothing was changed: another client set the owner to ${result.found ?? "nothing"} at the same time. ` +
            `Fix: find out who changed it, check the lease (${commands.status}) and retry: ${commands.give(to)}`;
    case "taken-back":
      return `During the wait, another client set the owner from ${to} to ${result.found ?? "nothing"}. Fix: find out who changed it, and check the lease: ${commands.status}`;
    case "interrupted":
      return result.changed
        ? `Interrupted. The owner is ${to}, and the handover continues without this command. To keep waiting: ${commands.give(to)}; to revert: ${back}`
        : "Interrupted; nothing was changed.";
    case "not-taken":
      return [
        `${workerDisplayName(to)} has not acquired the lease within ${formatDuration(result.waitedMs)}. ` +
          `The owner ${result.changed ? `was ${result.from} and is` : "is"} ${to}; it is not reverted automatically.`,
        ...(result.status ? [`  may run  ${result.status.mayRun}`, `  runs     ${result.status.runs}`] : []),
        ...(result.lastError ? [`  the last Consul query failed: ${result.lastError.message}`] : []),
        ...(result.status?.next ?? []).map((line) => `  ${line}`),
        `  to keep waiting: ${commands.give(to)}`,
        `  to revert: ${back}`,
      ].join("\n");
  }
}
