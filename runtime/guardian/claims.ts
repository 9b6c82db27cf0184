/**
 * Tracks the claims (cluster-wide locks) of the operator's running and unfinished commands, which restrict the
 * guardian's actions (docs/reference/claims.md).
 */
import { tryParseJson } from "../shared/http";

/** A claim is stale if it is not renewed for this long. A running command renews its claim every four seconds. */
const STALE_AFTER_MS = 13_000;
/**
 * Claim kinds that block the guardian until they finish, even if their process has exited, because they leave data or
 * switches partly moved.
 */
const EXCLUSIVE_CLAIM_KINDS = ["data-move", "restore", "roll-back"];
/** Claim kinds whose commands expect the guardian to keep acting while they run. */
const SHARED_CLAIM_KINDS = ["cutover", "backfill"];

interface ProcedureClaimRecord {
  kind: string;
  by: string;
  run: string;
  beat: number | null;
  downtime?: { step: string; until: string };
}

export class ProcedureClaimTracker {
  private all: (ProcedureClaimRecord & { renewedAt: number })[] = [];
  private readAt = -Infinity;

  constructor(private readonly now: () => number) {}

  /**
   * Replaces the known claims.
   * @param value Value of the claims key in Consul, or an empty string if the key does not exist.
   */
  update(value: string): void {
    const list = value === "" ? [] : tryParseJson<ProcedureClaimRecord[]>(value);
    /**
     * Treat a value that is not a JSON array as a data move's claim, which an earlier release stored as one line of
     * text.
     */
    const claims: ProcedureClaimRecord[] = Array.isArray(list)
      ? list
      : [{ kind: "data-move", by: value, run: value, beat: null }];
    this.readAt = this.now();
    this.all = claims.map((claim) => ({
      ...claim,
      renewedAt: this.all.find(({ run, beat }) => run === claim.run && beat === claim.beat)?.renewedAt ?? this.readAt,
    }));
  }

  /** Returns the claims that a running process has recently renewed. */
  listLive(): ProcedureClaimRecord[] {
    return this.all.filter(({ beat, renewedAt }) => beat !== null && this.now() - renewedAt < STALE_AFTER_MS);
  }

  /**
   * Returns whether a step of a running procedure has deliberately stopped the worker, and its planned downtime has not
   * expired.
   */
  isInDowntime(): boolean {
    return this.findDowntimeEnd() !== undefined;
  }

  /** Returns when the planned downtime expires, or undefined if there is none. */
  findDowntimeEnd(): number | undefined {
    const ends = this.listLive().map(({ downtime }) => Date.parse(downtime?.until ?? "") || 0);
    const last = Math.max(0, ...ends);
    return last > this.now() ? last : undefined;
  }

  /** Returns why the guardian must not change switches or move replicas now, or undefined if it may. */
  findConflict(): string | undefined {
    if (this.now() - this.readAt >= STALE_AFTER_MS) return "the claims cannot be read";
    const claim =
      this.all.find(({ kind }) => EXCLUSIVE_CLAIM_KINDS.includes(kind)) ??
      this.listLive().find(({ kind, downtime }) => downtime || !SHARED_CLAIM_KINDS.includes(kind));
    return claim && `${claim.by} holds a ${claim.kind} claim`;
  }
}
