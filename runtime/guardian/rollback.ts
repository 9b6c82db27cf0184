/**
 * The in-cluster part of the roll-back, by check-and-set on Consul's keys: first it
 * takes the worker from Nomad, then the traffic. The new owner is `nobody`, not `legacy`:
 * the operator starts the legacy worker, after proof that Nomad's is gone.
 */
import { call, parsed, type Answer } from "./http";

/** Flags of the key, set in the same write. By them a guardian that died between the two steps finishes the roll-back. "GV" and "RB" in ASCII. */
export const ROLLED_BACK_BY_GUARDIAN = 0x47565242;

/** How often a key is read again when another client changes it at the same moment. After that, the next round tries. */
const TRIES = 3;
const TIMEOUT_MS = 5_000;

export interface Switch {
  value: string;
  index: number;
  flags: number;
}

export interface Move {
  key: string;
  from: string;
  to: string;
}

/** An entry of Consul's KV store. */
export interface KvEntry {
  /** Base64. */
  Value?: string | null;
  ModifyIndex: number;
  Flags?: number;
  /** ID of the session that holds the key's lock. */
  Session?: string;
}

export class Switches {
  constructor(
    private readonly consul: { address: string; token: string },
    private readonly keys: { workerOwner: string; traffic: string },
  ) {}

  /**
   * @returns as the servers' leader has them
   * @throws when Consul does not say
   */
  async read(): Promise<{ owner: Switch; traffic: Switch }> {
    const [owner, traffic] = await Promise.all([this.readKey(this.keys.workerOwner), this.readKey(this.keys.traffic)]);
    return { owner, traffic };
  }

  /**
   * Takes the worker and the traffic away from Nomad. Does nothing unless Nomad
   * owns the worker, or a roll-back that began was not finished. Safe to repeat.
   * @param moved told of each key as soon as it is moved
   * @returns done: at least one key was moved
   * @throws when Consul does not answer or the keys keep changing; call it again
   */
  async rollBack(moved: (move: Move) => void): Promise<"done" | "nothing to do"> {
    let { owner, traffic } = await this.read();
    let tries = 0;
    let done = false;
    const tell = (key: string, from: string, to: string) => {
      done = true;
      moved({ key, from, to });
    };
    while (owner.value === "nomad") {
      if ((tries += 1) > TRIES)
        throw new Error(`${this.keys.workerOwner} changed ${TRIES} times while it was being moved`);
      if (await this.move(this.keys.workerOwner, owner, "nobody", ROLLED_BACK_BY_GUARDIAN))
        tell(this.keys.workerOwner, "nomad", "nobody");
      ({ owner, traffic } = await this.read());
    }
    tries = 0;
    // An owner that another client has set since stays as it is. So does traffic that was set after the owner.
    while (unfinished(owner, traffic)) {
      if ((tries += 1) > TRIES) throw new Error(`${this.keys.traffic} changed ${TRIES} times while it was being moved`);
      if (await this.move(this.keys.traffic, traffic, "legacy", ROLLED_BACK_BY_GUARDIAN))
        tell(this.keys.traffic, "nomad", "legacy");
      ({ owner, traffic } = await this.read());
    }
    return done ? "done" : "nothing to do";
  }

  private async readKey(key: string): Promise<Switch> {
    const { status, text } = await this.request("GET", key, "consistent");
    if (status !== 200) throw new Error(`GET of ${key} answered ${status}`);
    const entry = parsed<KvEntry[]>(text)?.[0];
    if (typeof entry?.Value !== "string") throw new Error(`GET of ${key} answered without a value`);
    return {
      value: Buffer.from(entry.Value, "base64").toString("utf8").trim(),
      index: Number(entry.ModifyIndex),
      flags: Number(entry.Flags),
    };
  }

  /** @returns false: changed since it was seen */
  private async move(key: string, seen: Switch, to: string, flags: number): Promise<boolean> {
    const { status, text } = await this.request("PUT", key, `cas=${seen.index}&flags=${flags}`, to);
    if (status !== 200) throw new Error(`PUT of ${key} answered ${status}`);
    return text.trim() === "true";
  }

  request(method: string, key: string, query: string, body?: string): Promise<Answer> {
    return call(`${this.consul.address}/v1/kv/${key}?${query}`, {
      method,
      headers: { "x-consul-token": this.consul.token, ...(body === undefined ? {} : { "content-type": "text/plain" }) },
      body,
      timeoutMs: TIMEOUT_MS,
    });
  }
}

/** The guardian took the worker away, and no client has set the traffic since. */
export function unfinished(owner: Switch, traffic: Switch): boolean {
  return (
    owner.value === "nobody" &&
    owner.flags === ROLLED_BACK_BY_GUARDIAN &&
    traffic.value === "nomad" &&
    traffic.index < owner.index
  );
}
