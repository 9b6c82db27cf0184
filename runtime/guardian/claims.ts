/** What the operator's running and unfinished commands allow the guardian to do (docs/reference/claims.md). */
import { parsed } from "./http";

/** A running command renews its claim every four seconds. */
const STALE_AFTER_MS = 13_000;
/** Unfinished, these leave the data or the switches half moved, whether or not their process runs. */
const EXCLUSIVE_UNTIL_DONE = ["data-move", "restore", "roll-back"];
/** These expect the guardian to act while they run. */
const SHARED = ["cutover", "backfill"];

export interface Claim {
  kind: string;
  by: string;
  run: string;
  beat: number | null;
  downtime?: { step: string; until: string };
}

export class Claims {
  private all: (Claim & { renewedAt: number })[] = [];
  private readAt = -Infinity;

  constructor(private readonly now: () => number) {}

  /** @param value of the key in Consul; empty if there is none */
  update(value: string): void {
    const list = value === "" ? [] : parsed<Claim[]>(value);
    /** Format version 1 is one line of text about a data move. */
    const claims: Claim[] = Array.isArray(list) ? list : [{ kind: "data-move", by: value, run: value, beat: null }];
    this.readAt = this.now();
    this.all = claims.map((claim) => ({
      ...claim,
      renewedAt: this.all.find(({ run, beat }) => run === claim.run && beat === claim.beat)?.renewedAt ?? this.readAt,
    }));
  }

  /** @returns those whose process runs */
  live(): Claim[] {
    return this.all.filter(({ beat, renewedAt }) => beat !== null && this.now() - renewedAt < STALE_AFTER_MS);
  }

  /** @returns whether a running step has stopped the worker on purpose, and is within its time limit */
  inDowntime(): boolean {
    return this.live().some(({ downtime }) => Date.parse(downtime?.until ?? "") > this.now());
  }

  /** @returns why the guardian must not move switches or replicas now */
  conflict(): string | undefined {
    if (this.now() - this.readAt >= STALE_AFTER_MS) return "the claims cannot be read";
    const claim =
      this.all.find(({ kind }) => EXCLUSIVE_UNTIL_DONE.includes(kind)) ??
      this.live().find(({ kind, downtime }) => downtime || !SHARED.includes(kind));
    return claim && `${claim.by} holds a ${claim.kind} claim`;
  }
}
