/**
 * Tracks the claims (cluster-wide locks) of the operator's running and unfinished commands, which restrict the
 * guardian's actions (docs/reference/commands.md#claims).
 */
import { tryParseJson } from "../shared/http";
import type { Clocks } from "./clock-and-logger";

/**
 * A command's lock (claim) is stale if it is not renewed for this long. A running command renews it every four seconds.
 */
const STALE_AFTER_MS = 13_000;
/**
 * Commands whose lock (claim) blocks the guardian's actions until they finish, even if their process has exited,
 * because an interruption leaves the data move, restore or rollback half done.
 */
const EXCLUSIVE_CLAIM_KINDS = ["data-move", "restore", "roll-back"];
/** Commands whose lock (claim) blocks the guardian's actions only during a planned downtime. */
const SHARED_CLAIM_KINDS = ["cutover", "backfill"];

interface ProcedureClaimRecord {
  kind: string;
  by: string;
  run: string;
  beat: number | null;
  /** `until` is by the operator's clock. `limitMs` is the downtime's whole length. */
  downtime?: { step: string; until: string; limitMs?: number };
}

/** A claim, with times by the steady clock. */
type TrackedClaim = ProcedureClaimRecord & { renewedAt: number; downtimeEndsAt: number };

export class ProcedureClaimTracker {
  private all: TrackedClaim[] = [];
  private readAt = -Infinity;

  constructor(private readonly clocks: Clocks) {}

  /**
   * Replaces the cached list of the locks (claims) that the operator's commands hold.
   * @param value Value of the claims key in Consul, or an empty string if the key does not exist.
   */
  update(value: string): void {
    const list = value === "" ? [] : tryParseJson<ProcedureClaimRecord[]>(value);
    /**
     * A value that is not a JSON array comes from an earlier release, which stored only the lock (claim) of `gvfx data
     * move`, as plain text.
     */
    const claims: ProcedureClaimRecord[] = Array.isArray(list)
      ? list
      : [{ kind: "data-move", by: value, run: value, beat: null }];
    this.readAt = this.clocks.steadyNow();
    this.all = claims.map((claim) => ({
      ...claim,
      renewedAt: this.all.find(({ run, beat }) => run === claim.run && beat === claim.beat)?.renewedAt ?? this.readAt,
      downtimeEndsAt: this.locateDowntimeEnd(claim),
    }));
  }

  /** Converts a downtime's end to the steady clock when it is first read, so that a later clock step cannot move it. */
  private locateDowntimeEnd({ run, downtime }: ProcedureClaimRecord): number {
    if (!downtime) return -Infinity;
    const known = this.all.find((it) => it.run === run && it.downtime?.until === downtime.until);
    const leftMs = Math.min(Date.parse(downtime.until) - this.clocks.now(), downtime.limitMs ?? Infinity);
    return known?.downtimeEndsAt ?? this.readAt + (leftMs || 0);
  }

  /** Returns whether a command of this kind is running or unfinished. */
  has(kind: string): boolean {
    return this.all.some((claim) => claim.kind === kind);
  }

  /** Returns the locks (claims) that a running command has recently renewed. */
  listLive(): TrackedClaim[] {
    return this.all.filter(
      ({ beat, renewedAt }) => beat !== null && this.clocks.steadyNow() - renewedAt < STALE_AFTER_MS,
    );
  }

  /**
   * Returns whether an operator's running command has stopped the worker for a planned downtime that has not expired.
   */
  isInDowntime(): boolean {
    return this.findDowntimeEnd() !== undefined;
  }

  /** Returns when the planned downtime expires by the wall clock, or undefined if there is none. */
  findDowntimeEnd(): number | undefined {
    const leftMs = Math.max(...this.listLive().map(({ downtimeEndsAt }) => downtimeEndsAt)) - this.clocks.steadyNow();
    return leftMs > 0 ? this.clocks.now() + leftMs : undefined;
  }

  /**
   * Returns why the guardian must not change the cutover switches (worker owner, traffic) or move replicas now, or
   * undefined if it may.
   */
  findConflict(): string | undefined {
    if (this.clocks.steadyNow() - this.readAt >= STALE_AFTER_MS) return "the claims cannot be read";
    const claim =
      this.all.find(({ kind }) => EXCLUSIVE_CLAIM_KINDS.includes(kind)) ??
      this.listLive().find(({ kind, downtime }) => downtime || !SHARED_CLAIM_KINDS.includes(kind));
    return claim && `${claim.by} holds a ${claim.kind} claim`;
  }
}
