/**
 * An exchange accepts an API key only from known addresses. From any other it would refuse every order, which shows only
 * at the next order. On a node with another public address, a worker does not take the lease, or gives it back, and ends.
 * Nomad then tries another node.
 */
import { isIPv4 } from "node:net";
import { call } from "./http.mjs";
import { describe } from "./log.mjs";

/** @typedef {Pick<import("./consul.mjs").Consul, "perform">} Lease */

const ANSWER_MS = 2_000;
/** Between two looks while all is well: they ask a third party's site. */
const EVERY_MS = 10_000;
const AGAIN_MS = 500;
/** Two looks agree by then; the second comes a little less than a second after the first answer. Nomad tries the node five more times before another. */
const LEAVES_AFTER_MS = 600;
/** The sites that tell addresses are no part of trading: a worker that cannot learn its own waits no longer than this. */
const UNKNOWN_MS = 15_000;
/** Exit code, as sysexits.h has it for a temporary failure. */
export const ELSEWHERE = 75;

export class PublicAddress {
  /**
   * @param { { addresses: string[], askedAt: string[] }} egress
   * @param { { now: () => number, log: import("./log.mjs").Log, leave: (why: string) => void }} parts `leave`: ends the worker, and this program
   */
  constructor({ addresses, askedAt }, { now, log, leave }) {
    this.addresses = addresses;
    this.askedAt = askedAt;
    this.now = now;
    this.log = log;
    this.leave = leave;
    /** The address in the newest answer. @type {string | null} */
    this.address = null;
    /** Since when it is another one, or unknown. */
    this.since = now();
    this.dueAt = -Infinity;
    /** @type {Promise<void> | undefined} */
    this.asking = undefined;
    this.why = "it has not been queried yet";
    this.left = false;
  }

  /** null: the address is not known. @returns {boolean | null} */
  get expected() {
    return this.address === null ? null : this.addresses.includes(this.address);
  }

  /** Asks for the address when the next look is due. @returns {Promise<void>} */
  look() {
    if (this.asking === undefined && this.now() >= this.dueAt) this.asking = this.ask().finally(() => (this.asking = undefined));
    return this.asking ?? Promise.resolve();
  }

  async ask() {
    const before = this.expected;
    try {
      this.address = await electAddress(this.askedAt.map(told), this.addresses);
    } catch (error) {
      this.address = null;
      this.why = /** @type {AggregateError} */ (error).errors.map(describe).join("; ");
    }
    const now = this.now();
    const { expected } = this;
    if (expected !== before) {
      this.since = now;
      if (expected) this.log("info", "public-address", `the public address is ${this.address}, which is on the API key's allowlist`, { address: this.address });
      else this.log("warning", "public-address", this.objection, { address: this.address });
    }
    this.dueAt = now + (expected ? EVERY_MS : AGAIN_MS);
  }

  /** What is wrong with the address, for people. */
  get objection() {
    if (this.address === null) return `the public address of this node is not known: ${this.why}`;
    return `the public address of this node is ${this.address}, but the API key's allowlist has ${this.addresses.join(" and ")}`;
  }

  /** Why a worker is not started now; undefined when it may be. @returns {Promise<string | undefined>} */
  async refusal() {
    await this.look();
    if (this.expected) return undefined;
    if (this.expected === null && this.now() - this.since >= UNKNOWN_MS) return undefined;
    this.leaveIfLasting();
    return this.objection;
  }

  /** For a worker that runs. @returns {Promise<void>} */
  async watch() {
    await this.look();
    this.leaveIfLasting();
  }

  leaveIfLasting() {
    if (this.left || this.expected !== false || this.now() - this.since < LEAVES_AFTER_MS) return;
    this.left = true;
    this.leave(this.objection);
  }
}

/**
 * An unknown address wins only when more services report one than report a known one.
 * @param {Promise<string>[]} answers @param {string[]} known
 * @returns {Promise<string>} as soon as half of the services confirm a known address, so a slow one delays no failover
 * @throws AggregateError when none reports an address
 */
function electAddress(answers, known) {
  /** @type {string[][]} */
  const [ours, others] = [[], []];
  return new Promise((resolve) => {
    const counted = answers.map(async (answer) => {
      const address = await answer;
      (known.includes(address) ? ours : others).push(address);
      if (ours.length * 2 >= answers.length) resolve(ours[0]);
    });
    void Promise.allSettled(counted).then(() => resolve(others.length > ours.length ? others[0] : (ours[0] ?? Promise.any(answers))));
  });
}

/** @param {string} url @returns {Promise<string>} the address that an answer consists of */
async function told(url) {
  const { status, text } = await call(url, { timeoutMs: ANSWER_MS, family: 4 }).answer.catch((error) => {
    throw new Error(`${url}: ${describe(error)}`);
  });
  const address = text.trim();
  if (status !== 200 || !isIPv4(address)) throw new Error(`${url} answered ${status}, without an address`);
  return address;
}

/**
 * @param {Lease} lease @param {string} owner @param {PublicAddress} [address]
 * @returns {Lease} the same, taken and held only where the exchange knows the address
 */
export function withPublicAddress(lease, owner, address) {
  if (address === undefined) return lease;
  return {
    async perform(effect) {
      const outcome = await lease.perform(effect);
      if (outcome.type === "observed" && outcome.owner === owner && outcome.holder === null) {
        const why = await address.refusal();
        if (why !== undefined) return { type: "observe-failed", why };
      } else if (outcome.type === "observed") void address.look();
      // Not waited for: the next renewal is due.
      else if (outcome.type === "renewed") void address.watch();
      return outcome;
    },
  };
}
