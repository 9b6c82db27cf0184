/**
 * Deletes old routine entries from the guardian's audit log (ledger), which would otherwise grow Nomad's state every
 * hour. Only the post-cutover watch period and `gvfx status --since` read them. Entries about outages, rollbacks and
 * trading halts are kept, and so are the cutover command's entries, which have another path prefix.
 */
import type { ClockAndLogger } from "./clock-and-logger";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";

const ROUTINE_KINDS = ["summary", "verdict", "trading", "start", "stop", "monitoring-gap"];
const INTERVAL_MS = 3_600_000;
/** Maximum ledger entries per pass, oldest first. Limits the response size and the Raft writes. */
const BATCH_SIZE = 1_000;

export class LedgerEntryPruner {
  /** Nomad variable paths of old ledger entries that are never deleted, such as outages and rollbacks. */
  private readonly kept = new Set<string>();
  private prunedAt = -Infinity;

  constructor(
    private readonly settings: { readonly ledger: string; readonly ledgerRetentionMs: number },
    private readonly nomad: NomadClient,
    private readonly runtime: ClockAndLogger,
  ) {}

  async pruneIfDue(): Promise<void> {
    const { steadyNow, log } = this.runtime;
    if (steadyNow() - this.prunedAt < INTERVAL_MS) return;
    this.prunedAt = steadyNow();
    await this.prune().catch((error: unknown) =>
      log("warning", `the ledger cannot be pruned: ${describeError(error)}`),
    );
  }

  private async prune(): Promise<void> {
    const { ledger, ledgerRetentionMs } = this.settings;
    // Use the earlier clock, so that a forward step of the wall clock deletes no entry early.
    const now = Math.min(this.runtime.now(), this.runtime.steadyNow());
    const cutoff = new Date(now - ledgerRetentionMs).toISOString().replace(/[-:.]/g, "");
    for (const { Path } of await this.nomad.listVariables(`${ledger}/`, BATCH_SIZE + this.kept.size)) {
      if (Path >= `${ledger}/${cutoff}` || this.kept.has(Path)) continue;
      const kind = (await this.nomad.readVariable(Path))?.Items?.kind ?? "";
      if (ROUTINE_KINDS.includes(kind)) await this.nomad.deleteVariable(Path);
      else this.kept.add(Path);
    }
  }
}
