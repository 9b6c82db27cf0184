/** Performs the lease protocol's Consul requests. Each request results in exactly one protocol event. */
import { NoUsableResponseError, type ConsulEndpoints } from "./consul-endpoints";
import { tryParseJson, type HttpResponse } from "../shared/http";
import type { ProtocolEffect, ProtocolEvent } from "./protocol";
import type { LeaseSettings } from "./settings-types";
import type { ConsulTokenFile } from "./token";
import type { FailureLog } from "./failure-log";

/** A protocol effect that is a request to Consul. */
export type LeaseRequest = Exclude<ProtocolEffect, { type: "start" | "signal" | "kill" | "exit" }>;

type WithoutTime<E> = E extends unknown ? Omit<E, "at"> : never;

/** An event of the lease protocol, before the lease loop adds its timestamp. */
export type ProtocolEventWithoutTimestamp = WithoutTime<ProtocolEvent>;

interface OwnerAndLeaseState {
  owner: string | null;
  ownerIndex: number;
  holder: string | null;
}

/** Matches an ACL denial in the body of a transaction's 409 response. (A denied read just omits the key.) */
const ACL_DENIAL_PATTERN = /permission denied|ACL not found/i;

/** The Consul token is missing or lacks permissions. Trying another server does not help; an operator must act. */
class AccessDeniedError extends Error {}

/** A key in the results of a Consul transaction. `Value` is base64-encoded. */
interface KvEntry {
  Key: string;
  Value: string | null;
  ModifyIndex: number;
  Session?: string;
}

interface TransactionResponse {
  Results?: ({ KV?: KvEntry } | null)[] | null;
  Errors?: ({ What?: string } | null)[] | null;
}

interface ConsulLeaseClientOptions {
  endpoints: Pick<ConsulEndpoints, "send">;
  token: ConsulTokenFile;
  failureLog: FailureLog;
  now: () => number;
  /** Text that identifies this lease holder to operators, stored as the value of the lease key. */
  holder: string;
}

/** Performs the protocol's requests: the Consul client, or a decorator around it. */
export type LeaseClient = Pick<ConsulLeaseClient, "perform">;

export class ConsulLeaseClient {
  private readonly settings: LeaseSettings;
  private readonly endpoints: ConsulLeaseClientOptions["endpoints"];
  private readonly token: ConsulTokenFile;
  private readonly failureLog: FailureLog;
  private readonly now: () => number;
  /** Value of the lease key, base64-encoded. */
  private readonly leaseValue: string;

  constructor(settings: LeaseSettings, { endpoints, token, failureLog, now, holder }: ConsulLeaseClientOptions) {
    this.settings = settings;
    this.endpoints = endpoints;
    this.token = token;
    this.failureLog = failureLog;
    this.now = now;
    this.leaseValue = Buffer.from(holder).toString("base64");
  }

  /** Performs a request, and returns the resulting event. Never rejects: an error becomes a failure event. */
  async perform(effect: LeaseRequest): Promise<ProtocolEventWithoutTimestamp> {
    try {
      const outcome = await this.execute(effect);
      this.failureLog.reportRecovery("consul");
      return outcome;
    } catch (error) {
      const why = this.reportFailure(error);
      switch (effect.type) {
        case "observe":
          return { type: "observe-failed", why };
        case "create-session":
          return { type: "session-failed", why };
        case "acquire":
          return { type: "acquire-failed", session: effect.session, why };
        case "renew":
          return { type: "renew-failed", session: effect.session };
        case "release":
          return { type: "release-failed", session: effect.session };
        default:
          return { type: "destroy-failed", session: effect.session };
      }
    }
  }

  /**
   * Sends the Consul API calls for a request, and translates the response into an event.
   * @throws Error if the request's result is unknown
   */
  private async execute(effect: LeaseRequest): Promise<ProtocolEventWithoutTimestamp> {
    const { owner, lease } = this.settings.keys;
    switch (effect.type) {
      case "observe":
        return { type: "observed", ...(await this.readSnapshot()) };

      case "create-session": {
        const { node, timing } = this.settings;
        // Create the session without node health checks: with Consul's default check, gossip would invalidate the
        // session of a node that is only partitioned.
        const session = {
          Name: lease,
          Node: node,
          TTL: `${timing.ttlMs}ms`,
          LockDelay: `${timing.lockDelayMs}ms`,
          Behavior: "release",
          NodeChecks: [],
        };
        const sentAt = this.now();
        const { status, text } = await this.send("/v1/session/create", session);
        const id = tryParseJson<{ ID?: unknown }>(text)?.ID;
        if (status !== 200 || typeof id !== "string") throw unexpectedResponseError("creating a session", status, text);
        return { type: "session-created", session: id, sentAt };
      }

      case "acquire": {
        const { status, text } = await this.send("/v1/txn", [
          { KV: { Verb: "check-index", Key: owner, Index: effect.ownerIndex } },
          { KV: { Verb: "lock", Key: lease, Value: this.leaseValue, Session: effect.session } },
        ]);
        if (status === 200) return { type: "acquired", session: effect.session };
        if (status === 409)
          return {
            type: "acquire-refused",
            session: effect.session,
            why: `the lease was refused: ${formatTransactionErrors(text)}`,
          };
        throw unexpectedResponseError("acquiring the lease", status, text);
      }

      case "renew":
        return this.renew(effect.session);

      case "release": {
        const { status, text } = await this.send("/v1/txn", [
          { KV: { Verb: "unlock", Key: lease, Value: this.leaseValue, Session: effect.session } },
        ]);
        // 409 means that the session does not hold the lock, which is the goal of a release.
        if (status === 200 || status === 409) return { type: "released", session: effect.session };
        throw unexpectedResponseError("releasing the lease", status, text);
      }

      default: {
        const { status, text } = await this.send(`/v1/session/destroy/${effect.session}`);
        if (status === 200) return { type: "destroyed", session: effect.session };
        throw unexpectedResponseError("destroying the session", status, text);
      }
    }
  }

  /**
   * Renews the session, then checks with a consistent read that it still holds the lock. Only the read is
   * authoritative, because it comes from a leader that a quorum confirmed. A renewal may be answered by a deposed
   * leader, and its 404 may come from a leader that has not yet applied its entire log.
   */
  private async renew(session: string): Promise<ProtocolEventWithoutTimestamp> {
    const sentAt = this.now();
    const { status, text } = await this.send(`/v1/session/renew/${session}`);
    if (status !== 200 && status !== 404) throw unexpectedResponseError("renewing the session", status, text);
    const { owner, holder } = await this.readSnapshot();
    if (holder !== session) return { type: "renew-lost", session };
    if (status === 404)
      throw new Error(
        `Consul did not find the session to renew, although a consistent read shows that it holds the lease: ${text.trim()}`,
      );
    return { type: "renewed", session, sentAt, owner };
  }

  /**
   * Reads the owner key (whether Nomad or the legacy host may run the worker) and the lock's holder in one consistent
   * transaction.
   */
  private async readSnapshot(): Promise<OwnerAndLeaseState> {
    const keys = [this.settings.keys.owner, this.settings.keys.lease];
    const { status, text } = await this.send(
      "/v1/txn?consistent",
      keys.map((Key) => ({ KV: { Verb: "get-or-empty", Key } })),
    );
    const found = keys.map(
      (key) => tryParseJson<TransactionResponse>(text)?.Results?.find?.((result) => result?.KV?.Key === key)?.KV,
    );
    if (status !== 200) throw unexpectedResponseError("reading owner and lease", status, text);
    // Consul returns a missing key as empty, but omits a key that the token may not read.
    if (found.some((entry) => entry === undefined))
      throw new AccessDeniedError(
        `the response omits ${keys.filter((_, i) => found[i] === undefined).join(" and ")}, which the token may not read`,
      );
    const [owner, lease] = found as KvEntry[];
    return {
      owner: owner.Value === null ? null : Buffer.from(owner.Value, "base64").toString("utf8").trim(),
      ownerIndex: owner.ModifyIndex,
      holder: lease.Session ?? null,
    };
  }

  private async send(path: string, body?: unknown): Promise<HttpResponse> {
    const token = this.token.read();
    if (token === undefined) throw new AccessDeniedError(`no Consul token is available: ${this.token.problem}`);
    const answer = await this.endpoints.send(path, {
      token,
      body: body === undefined ? undefined : JSON.stringify(body),
      timeoutMs: this.settings.timing.requestTimeoutMs,
    });
    if (answer.status === 409 && ACL_DENIAL_PATTERN.test(answer.text))
      throw new AccessDeniedError(formatTransactionErrors(answer.text));
    return answer;
  }

  /** Logs a failed request with its details and a fix, and returns a short reason for the protocol's state. */
  private reportFailure(error: unknown): string {
    const { keys, node, tokenFile } = this.settings;
    const why = error instanceof Error ? error.message : String(error);
    const refused =
      error instanceof AccessDeniedError || (error instanceof NoUsableResponseError && error.refused !== undefined);
    if (refused) {
      const stale = this.token.problem === undefined ? "" : ` ${this.token.problem}, so the previous token is used.`;
      this.failureLog.reportFailure(
        "consul",
        "error",
        "consul-refuses",
        `Consul refuses the token of ${tokenFile}.${stale} ` +
          `It needs key read on ${keys.owner}, key write on ${keys.lease} and session write on node ${node}. ` +
          `Put a valid token into that file, which is read for each request; a Nomad task gets one when its allocation is restarted`,
        { why },
      );
      return "Consul refuses the token";
    }
    const help = why.includes("Missing node registration")
      ? `Consul knows no node ${node}, on which to create the session: set node (or WORKER_LEASE_NODE) to the name of this node's Consul agent`
      : "Check this node's Consul agent, then the servers and whether they have a leader";
    this.failureLog.reportFailure(
      "consul",
      "warning",
      "consul-fails",
      `Consul gives no usable response; retrying. ${help}`,
      {
        why,
      },
    );
    return "Consul gives no usable response";
  }
}

/** Returns the error messages in the body of a transaction's 409 response, as one string. */
function formatTransactionErrors(text: string): string {
  const errors = tryParseJson<TransactionResponse>(text)?.Errors;
  return Array.isArray(errors) ? errors.map((error) => error?.What).join("; ") : text.trim().slice(0, 200);
}

function unexpectedResponseError(action: string, status: number, text: string) {
  return new Error(`${action} failed with HTTP status ${status} from Consul: ${text.trim().slice(0, 200)}`);
}
