/** What the operator's running and unfinished commands allow the guardian to do (docs/reference/claims.md). */
import { parsed } from "./http.mjs";

/** A running command renews its claim every four seconds. */
const STALE_AFTER_MS = 13_000;
/** Unfinished, these leave the data or the switches half moved, whether or not their process runs. */
const EXCLUSIVE_UNTIL_DONE = ["data-move", "restore", "roll-back"];
/** These expect the guardian to act while they run. */
const SHARED = ["cutover", "backfill"];

/** @typedef { { kind: string, by: string, run: string, beat: number | null, downtime?: { step: string, until: string } }} Claim */

export class Claims {
  /** @param {() => number} now */
  constructor(now) {
    this.now = now;
    /** @type {(Claim & { renewedAt: number })[]} */
    this.all = [];
    this.readAt = -Infinity;
  }

  /** @param {string} value of the key in Consul; empty if there is none @returns {void} */
  update(value) {
    const list = value === "" ? [] : parsed(value);
    /** Format version 1 is one line of text about a data move. @type {Claim[]} */
    const claims = Array.isArray(list) ? list : [{ kind: "data-move", by: value, run: value, beat: null }];
    this.readAt = this.now();
    this.all = claims.map((claim) => ({
      ...claim,
      renewedAt: this.all.find(({ run, beat }) => run === claim.run && beat === claim.beat)?.renewedAt ?? this.readAt,
    }));
  }

  /** @returns {Claim[]} those whose process runs */
  live() {
    return this.all.filter(({ beat, renewedAt }) => beat !== null && this.now() - renewedAt < STALE_AFTER_MS);
  }

  /** @returns {boolean} whether a running step has stopped the worker on purpose, and is within its time limit */
  inDowntime() {
    return this.live().some(({ downtime }) => Date.parse(downtime?.until ?? "") > this.now());
  }

  /** @returns {string | undefined} why the guardian must not move switches or replicas now */
  conflict() {
    if (this.now() - this.readAt >= STALE_AFTER_MS) return "the claims cannot be read";
    const claim =
      this.all.find(({ kind }) => EXCLUSIVE_UNTIL_DONE.includes(kind)) ??
      this.live().find(({ kind, downtime }) => downtime || !SHARED.includes(kind));
    return claim && `${claim.by} holds a ${claim.kind} claim`;
  }
}
