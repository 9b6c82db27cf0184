/**
 * The guard of a hand-over to Nomad. Nomad's worker always runs under the lease; a
 * legacy worker that was started by hand does not. It would go on when the owner
 * changes, Nomad's worker would start beside it, and both would ingest. While legacy
 * holds the lease, the lease ends the legacy worker first. Otherwise an operator has
 * to state that none is left.
 */
import type { Commands, LeaseStatus } from "./assess";

/** The option by which an operator states that. */
export const LEGACY_STOPPED = "--legacy-worker-stopped";

/** Whether the lease shows that the legacy worker obeys it. Whose lease it is, is known by the owner it was taken under, or by what its holder wrote. */
export function legacyUnderLease({ holder }: Pick<LeaseStatus, "holder">): boolean {
  return holder?.side === "legacy";
}

/** What was refused, why, and both ways to mend it. */
export function textUnproven({ runs }: LeaseStatus, commands: Commands): string {
  return [
    `Nothing was changed: the legacy worker does not hold the lease, so the lease cannot show whether one runs. Found: ${runs}.`,
    "A legacy worker that was started without the lease would keep running alongside Nomad's, and both would ingest and reconcile.",
    "  Fix:     stop the legacy worker by its pid file (docs/guides/legacy-lease.md, step 6), and verify that none is left",
    `           (this prints nothing, or only the lease program): ${commands.seeLegacy}`,
    `           then confirm it: ${commands.give("nomad", { legacyWorkerStopped: true })}`,
    `  or       run it under the lease, which stops it before Nomad's starts: docs/guides/legacy-lease.md; then retry: ${commands.give("nomad")}`,
  ].join("\n");
}
