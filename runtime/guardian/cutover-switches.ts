/**
 * Performs the in-cluster part of a rollback with check-and-set writes to Consul: first the worker owner, then the
 * traffic switch. The new owner is `nobody`, not `legacy`, because the operator starts the legacy worker after
 * confirming that Nomad's worker has stopped.
 */
import { HttpStatusError, sendHttpRequest, tryParseJson, type HttpResponse } from "../shared/http";

/**
 * Consul KV flags value ("GVRB" in ASCII) that marks a key as written by a guardian's rollback. It lets the next
 * guardian finish a rollback that was interrupted between its two writes.
 */
export const ROLLBACK_MARKER_KV_FLAGS = 0x47565242;

/**
 * Maximum check-and-set attempts while another client keeps changing a Consul key. After that, the guardian's main loop
 * retries in its next round.
 */
const MAX_CAS_ATTEMPTS = 3;
const TIMEOUT_MS = 5_000;

export interface CutoverSwitchKvState {
  value: string;
  index: number;
  flags: number;
}

export interface CutoverSwitchChange {
  key: string;
  from: string;
  to: string;
}

/** An entry of Consul's KV store. */
export interface KvEntry {
  /** The key's value, Base64-encoded. */
  Value?: string | null;
  ModifyIndex: number;
  Flags?: number;
  /** ID of the session that holds the key's lock. */
  Session?: string;
}

export class CutoverSwitches {
  constructor(
    private readonly consul: { address: string; token: string },
    private readonly keys: { workerOwner: string; traffic: string },
  ) {}

  /**
   * Reads the worker owner and traffic switches from the Consul leader.
   * @throws If Consul does not return both values.
   */
  async read(): Promise<{ owner: CutoverSwitchKvState; traffic: CutoverSwitchKvState }> {
    const [owner, traffic] = await Promise.all([this.readKey(this.keys.workerOwner), this.readKey(this.keys.traffic)]);
    return { owner, traffic };
  }

  /**
   * Moves the worker and the traffic off Nomad. Does nothing unless Nomad owns the worker or an earlier rollback is
   * unfinished. Idempotent.
   * @param onMove Called immediately after each key is changed.
   * @returns "done" if at least one key was changed.
   * @throws If Consul is unreachable or the keys keep changing. The caller should retry.
   */
  async rollBack(onMove: (move: CutoverSwitchChange) => void): Promise<"done" | "nothing to do"> {
    let { owner, traffic } = await this.read();
    let tries = 0;
    let done = false;
    const reportMove = (key: string, from: string, to: string) => {
      done = true;
      onMove({ key, from, to });
    };
    while (owner.value === "nomad") {
      if ((tries += 1) > MAX_CAS_ATTEMPTS)
        throw new Error(
          `check-and-set of ${this.keys.workerOwner} conflicted with another client ${MAX_CAS_ATTEMPTS} times`,
        );
      if (await this.checkAndSet(this.keys.workerOwner, owner, "nobody", ROLLBACK_MARKER_KV_FLAGS))
        reportMove(this.keys.workerOwner, "nomad", "nobody");
      ({ owner, traffic } = await this.read());
    }
    tries = 0;
    // Leave the traffic switch unchanged if another client has set either key since the guardian changed the owner.
    while (isRollbackUnfinished(owner, traffic)) {
      if ((tries += 1) > MAX_CAS_ATTEMPTS)
        throw new Error(
          `check-and-set of ${this.keys.traffic} conflicted with another client ${MAX_CAS_ATTEMPTS} times`,
        );
      if (await this.checkAndSet(this.keys.traffic, traffic, "legacy", ROLLBACK_MARKER_KV_FLAGS))
        reportMove(this.keys.traffic, "nomad", "legacy");
      ({ owner, traffic } = await this.read());
    }
    return done ? "done" : "nothing to do";
  }

  private async readKey(key: string): Promise<CutoverSwitchKvState> {
    const { status, text } = await this.request("GET", key, "consistent");
    if (status !== 200) throw new HttpStatusError(status, `GET of ${key} answered ${status}`);
    const entry = tryParseJson<KvEntry[]>(text)?.[0];
    if (typeof entry?.Value !== "string") throw new Error(`Consul returned no value for the key ${key}`);
    return {
      value: Buffer.from(entry.Value, "base64").toString("utf8").trim(),
      index: Number(entry.ModifyIndex),
      flags: Number(entry.Flags),
    };
  }

  /** Writes a key with check-and-set. Returns false if the key has changed since `seen` was read. */
  private async checkAndSet(key: string, seen: CutoverSwitchKvState, to: string, flags: number): Promise<boolean> {
    const { status, text } = await this.request("PUT", key, `cas=${seen.index}&flags=${flags}`, to);
    if (status !== 200) throw new HttpStatusError(status, `PUT of ${key} answered ${status}`);
    return text.trim() === "true";
  }

  request(method: string, key: string, query: string, body?: string): Promise<HttpResponse> {
    return sendHttpRequest(`${this.consul.address}/v1/kv/${key}?${query}`, {
      method,
      headers: { "x-consul-token": this.consul.token, ...(body === undefined ? {} : { "content-type": "text/plain" }) },
      body,
      timeoutMs: TIMEOUT_MS,
    });
  }
}

/**
 * Returns whether a guardian's rollback stopped halfway: it set the worker's owner to `nobody`, but the traffic switch
 * still points to Nomad and has not been written since.
 */
export function isRollbackUnfinished(owner: CutoverSwitchKvState, traffic: CutoverSwitchKvState): boolean {
  return (
    owner.value === "nobody" &&
    owner.flags === ROLLBACK_MARKER_KV_FLAGS &&
    traffic.value === "nomad" &&
    traffic.index < owner.index
  );
}
