/**
 * An exchange accepts an API key only from known addresses. From any other it would refuse every order, which shows only
 * at the next order. On a node with another public address, a worker does not take the lease, or gives it back, and ends.
 * Nomad then tries another node.
 */
import { isIPv4 } from "node:net";
import type { LeaseClient } from "./consul";
import { sendRequest } from "./http";
import { describeError, type Log } from "./log";

const LOOKUP_TIMEOUT_MS = 2_000;
/** Between two looks while all is well: they ask a third party's site. */
const CHECK_INTERVAL_MS = 10_000;
const RETRY_INTERVAL_MS = 500;
/** Two looks agree by then; the second comes a little less than a second after the first answer. Nomad tries the node five more times before another. */
const MISMATCH_GRACE_MS = 600;
/** The sites that tell addresses are no part of trading: a worker that cannot learn its own waits no longer than this. */
const UNKNOWN_ADDRESS_WAIT_MS = 15_000;
/** Exit code, as sysexits.h has it for a temporary failure. */
export const EXIT_UNLISTED_ADDRESS = 75;

export class PublicAddressMonitor {
  private readonly addresses: string[];
  private readonly askedAt: string[];
  private readonly now: () => number;
  private readonly log: Log;
  private readonly shutDown: (why: string) => void;
  /** The address in the newest answer. */
  address: string | null = null;
  /** Since when it is another one, or unknown. */
  private since: number;
  private dueAt = -Infinity;
  private pendingLookup: Promise<void> | undefined;
  /** Reason why the address is unknown. */
  private lookupError = "it has not been queried yet";
  private shutdownRequested = false;

  /** @param parts `leave`: ends the worker, and this program */
  constructor(
    { addresses, askedAt }: { addresses: string[]; askedAt: string[] },
    { now, log, shutDown }: { now: () => number; log: Log; shutDown: (why: string) => void },
  ) {
    this.addresses = addresses;
    this.askedAt = askedAt;
    this.now = now;
    this.log = log;
    this.shutDown = shutDown;
    this.since = now();
  }

  /** null: the address is not known. */
  get expected(): boolean | null {
    return this.address === null ? null : this.addresses.includes(this.address);
  }

  /** Asks for the address when the next look is due. */
  refreshIfDue(): Promise<void> {
    if (this.pendingLookup === undefined && this.now() >= this.dueAt)
      this.pendingLookup = this.refresh().finally(() => (this.pendingLookup = undefined));
    return this.pendingLookup ?? Promise.resolve();
  }

  private async refresh() {
    const before = this.expected;
    try {
      this.address = await electAddress(this.askedAt.map(fetchPublicAddress), this.addresses);
    } catch (error) {
      this.address = null;
      this.lookupError = (error as AggregateError).errors.map(describeError).join("; ");
    }
    const now = this.now();
    const { expected } = this;
    if (expected !== before) {
      this.since = now;
      if (expected)
        this.log(
          "info",
          "public-address",
          `the public address is ${this.address}, which is on the API key's allowlist`,
          { address: this.address },
        );
      else this.log("warning", "public-address", this.problem, { address: this.address });
    }
    this.dueAt = now + (expected ? CHECK_INTERVAL_MS : RETRY_INTERVAL_MS);
  }

  /** What is wrong with the address, for people. */
  private get problem() {
    if (this.address === null) return `the public address of this node is not known: ${this.lookupError}`;
    return `the public address of this node is ${this.address}, but the API key's allowlist has ${this.addresses.join(" and ")}`;
  }

  /** Why a worker is not started now; undefined when it may be. */
  async findStartBlocker(): Promise<string | undefined> {
    await this.refreshIfDue();
    if (this.expected) return undefined;
    if (this.expected === null && this.now() - this.since >= UNKNOWN_ADDRESS_WAIT_MS) return undefined;
    this.shutDownIfMismatchPersists();
    return this.problem;
  }

  /** For a worker that runs. */
  async checkWhileRunning(): Promise<void> {
    await this.refreshIfDue();
    this.shutDownIfMismatchPersists();
  }

  private shutDownIfMismatchPersists() {
    if (this.shutdownRequested || this.expected !== false || this.now() - this.since < MISMATCH_GRACE_MS) return;
    this.shutdownRequested = true;
    this.shutDown(this.problem);
  }
}

/**
 * An unknown address wins only when more services report one than report a known one.
 * @returns as soon as half of the services confirm a known address, so a slow one delays no failover
 * @throws AggregateError when none reports an address
 */
function electAddress(answers: Promise<string>[], known: string[]): Promise<string> {
  const [listed, unlisted]: string[][] = [[], []];
  return new Promise((resolve) => {
    const counted = answers.map(async (answer) => {
      const address = await answer;
      (known.includes(address) ? listed : unlisted).push(address);
      if (listed.length * 2 >= answers.length) resolve(listed[0]);
    });
    void Promise.allSettled(counted).then(() =>
      resolve(unlisted.length > listed.length ? unlisted[0] : (listed[0] ?? Promise.any(answers))),
    );
  });
}

/** @returns the address that an answer consists of */
async function fetchPublicAddress(url: string): Promise<string> {
  const { status, text } = await sendRequest(url, { timeoutMs: LOOKUP_TIMEOUT_MS, family: 4 }).response.catch(
    (error) => {
      throw new Error(`${url}: ${describeError(error)}`);
    },
  );
  const address = text.trim();
  if (status !== 200 || !isIPv4(address)) throw new Error(`${url} answered ${status}, without an address`);
  return address;
}

/** @returns the same, taken and held only where the exchange knows the address */
export function withPublicAddressCheck(lease: LeaseClient, owner: string, address?: PublicAddressMonitor): LeaseClient {
  if (address === undefined) return lease;
  return {
    async perform(effect) {
      const outcome = await lease.perform(effect);
      if (outcome.type === "observed" && outcome.owner === owner && outcome.holder === null) {
        const why = await address.findStartBlocker();
        if (why !== undefined) return { type: "observe-failed", why };
      } else if (outcome.type === "observed") void address.refreshIfDue();
      // Not waited for: the next renewal is due.
      else if (outcome.type === "renewed") void address.checkWhileRunning();
      return outcome;
    },
  };
}
