/**
 * Guards a handover to Nomad. Nomad's worker always runs under the lease, but a manually started legacy worker does
 * not. It would keep running alongside Nomad's worker after the owner changes, and both would ingest. If legacy holds
 * the lease, the lease stops its worker first. Otherwise, the operator must confirm that no legacy worker is running.
 */
import type { LeaseCommandHints, LeaseStatus } from "./assess";

/** CLI flag with which the operator confirms that no legacy worker is running. */
export const LEGACY_STOPPED_FLAG = "--legacy-worker-stopped";

/** Returns whether the legacy host's worker holds the lease (a Consul lock), so that a handover will stop it. */
export function isLeaseHeldByLegacyWorker({ holder }: Pick<LeaseStatus, "holder">): boolean {
  return holder?.side === "legacy";
}

/** Formats the refusal of a handover to Nomad while a legacy worker might be running, with both possible fixes. */
export function formatLegacyStopUnconfirmedError({ runs }: LeaseStatus, commands: LeaseCommandHints): string {
  return [
    `Nothing was changed: the legacy worker does not hold the lease, so the lease cannot show whether one runs. Found: ${runs}.`,
    "A legacy worker that was started without the lease would keep running alongside Nomad's, and both would ingest and reconcile.",
    "  Fix:     stop the legacy worker by its pid file (docs/guides/legacy.md, step 6), and verify that none is left",
    `           (this prints nothing, or only the lease program): ${commands.listLegacyWorkers}`,
    `           then confirm it: ${commands.give("nomad", { legacyWorkerStopped: true })}`,
    `  or       run it under the lease, which stops it before Nomad's starts: docs/guides/legacy.md; then retry: ${commands.give("nomad")}`,
  ].join("\n");
}
