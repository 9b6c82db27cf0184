/**
 * Checks the node's public IP address against the exchange's allowlist for the API key. From an unlisted address, the
 * exchange would refuse every order, and that would show only at the next order. On such a node, the lease program does
 * not acquire the lease, or releases it, and exits. Nomad then tries another node.
 */
import { isIPv4 } from "node:net";
import type { LeaseClient } from "./consul";
import { sendHttpRequest } from "../shared/http";
import type { LeaseLogger } from "./log";
import { describeError } from "../shared/errors";

const LOOKUP_TIMEOUT_MS = 2_000;
/**
 * Interval between lookups of the public address while it is on the exchange's allowlist. The interval is long because
 * the lookups use third-party services.
 */
const CHECK_INTERVAL_MS = 10_000;
const RETRY_INTERVAL_MS = 500;
/**
 * How long the public address must stay off the exchange's allowlist before the lease program exits. It spans two
 * consecutive lookups, which are just under a second apart. After the exit, Nomad restarts the task on this node five
 * more times before it tries another node.
 */
const MISMATCH_GRACE_MS = 600;
/**
 * Maximum delay of the worker's start while the node's public IP address cannot be determined. Trading must not depend
 * on the third-party lookup services.
 */
const UNKNOWN_ADDRESS_WAIT_MS = 15_000;
/** Exit code if the public address is not on the allowlist (EX_TEMPFAIL in sysexits.h). */
export const EXIT_IP_NOT_ALLOWLISTED = 75;

export class PublicAddressMonitor {
  private readonly addresses: string[];
  private readonly askedAt: string[];
  private readonly now: () => number;
  private readonly log: LeaseLogger;
  private readonly shutDown: (why: string) => void;
  /** The public address from the latest lookup, or null if it is unknown. */
  address: string | null = null;
  /** When the public address last changed state: on the allowlist, off the allowlist, or unknown. */
  private since: number;
  private dueAt = -Infinity;
  private pendingLookup: Promise<void> | undefined;
  /** Reason why the address is unknown. */
  private lookupError = "it has not been queried yet";
  private shutdownRequested = false;

  /** @param parts `shutDown` stops the worker, and then this program */
  constructor(
    { addresses, askedAt }: { addresses: string[]; askedAt: string[] },
    { now, log, shutDown }: { now: () => number; log: LeaseLogger; shutDown: (why: string) => void },
  ) {
    this.addresses = addresses;
    this.askedAt = askedAt;
    this.now = now;
    this.log = log;
    this.shutDown = shutDown;
    this.since = now();
  }

  /** Whether the address is on the allowlist, or null if the address is unknown. */
  get expected(): boolean | null {
    return this.address === null ? null : this.addresses.includes(this.address);
  }

  /** Looks up the address if a lookup is due, and waits for any lookup in progress. */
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

  /** A message for operators that the public address is unknown or not on the exchange's allowlist. */
  private get problem() {
    if (this.address === null) return `the public address of this node is not known: ${this.lookupError}`;
    return `the public address of this node is ${this.address}, but the API key's allowlist has ${this.addresses.join(" and ")}`;
  }

  /**
   * Returns why the address prevents starting the worker, if it does. A persistent mismatch also shuts the program
   * down.
   */
  async findStartBlocker(): Promise<string | undefined> {
    await this.refreshIfDue();
    if (this.expected) return undefined;
    if (this.expected === null && this.now() - this.since >= UNKNOWN_ADDRESS_WAIT_MS) return undefined;
    this.shutDownIfMismatchPersists();
    return this.problem;
  }

  /** Rechecks the public address while the worker runs, and shuts down if it stays off the exchange's allowlist. */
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
 * Chooses the node's public address from the lookup services' answers. An address outside the exchange's allowlist
 * (`known`) is chosen only if such answers outnumber the allowlisted ones. Resolves as soon as half of the services
 * report an allowlisted address, so that a slow service does not delay a failover.
 * @throws AggregateError if no service reports an address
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

/** Returns the IPv4 address that the lookup service at `url` reports for this node. */
async function fetchPublicAddress(url: string): Promise<string> {
  const { status, text } = await sendHttpRequest(url, { timeoutMs: LOOKUP_TIMEOUT_MS, family: 4 }).catch((error) => {
    throw new Error(`${url}: ${describeError(error)}`);
  });
  const address = text.trim();
  if (status !== 200 || !isIPv4(address)) throw new Error(`${url} answered ${status}, without an address`);
  return address;
}

/** Wraps a lease client so that the lease is neither acquired nor kept from an address that is not on the allowlist. */
export function withPublicAddressCheck(lease: LeaseClient, owner: string, address?: PublicAddressMonitor): LeaseClient {
  if (address === undefined) return lease;
  return {
    async perform(effect) {
      const outcome = await lease.perform(effect);
      if (outcome.type === "observed" && outcome.owner === owner && outcome.holder === null) {
        const why = await address.findStartBlocker();
        if (why !== undefined) return { type: "observe-failed", why };
      } else if (outcome.type === "observed") void address.refreshIfDue();
      // Do not await the check, because it must not delay the next renewal.
      else if (outcome.type === "renewed") void address.checkWhileRunning();
      return outcome;
    },
  };
}
