/** Stores the claims (cluster-wide locks of commands) as a JSON array in a single Consul key. */
import { z } from "zod";
import { parseJson } from "../command/json";
import type { ConsulCluster } from "../systems/consul/cluster";
import { CLAIM_RULES, type ClaimKind } from "./claim-rules";

const claimSchema = z.object({
  kind: z.enum(Object.keys(CLAIM_RULES) as [ClaimKind, ...ClaimKind[]]),
  /**
   * Identifies the work that holds this lock, such as one data migration. A command that resumes the work uses the same
   * id.
   */
  id: z.string(),
  /** User and host that took the claim, for example "anna@laptop". */
  by: z.string(),
  /** ISO time at which the claim was first taken. */
  since: z.string(),
  /** Random id of the process that holds the claim. */
  run: z.string(),
  /** Heartbeat counter, which changes every few seconds while the lock's holder runs. Null once it has stopped. */
  beat: z.number().nullable(),
  /**
   * Planned downtime. While the lock's heartbeat continues, the watchdog job (the guardian) neither alerts nor restarts
   * jobs before the ISO time `until`, and for at most `limitMs`, in case this clock is ahead of the nodes.
   */
  downtime: z.object({ step: z.string(), until: z.string(), limitMs: z.number().optional() }).optional(),
  /**
   * Stacks that may be deployed while this restore is interrupted. Set only if the restore left the data volumes
   * consistent.
   */
  deployable: z.array(z.string()).readonly().optional(),
});
export type ProcedureClaim = z.infer<typeof claimSchema>;

export interface ClaimStore {
  readonly kv: Pick<ConsulCluster, "read" | "write" | "remove">;
  readonly key: string;
}

const MAX_WRITE_FAILURES = 2;

/**
 * Applies `change` to the stored claims (locks) with check-and-set, and retries on conflicts.
 * @returns false if `change` declined by returning undefined
 */
export async function updateClaims(
  { kv, key }: ClaimStore,
  change: (claims: readonly ProcedureClaim[]) => readonly ProcedureClaim[] | undefined,
): Promise<boolean> {
  for (let failures = 0; ;) {
    const seen = await kv.read(key);
    const claims = parseClaims(seen?.value);
    const next = change(claims);
    if (next === undefined) return false;
    if (JSON.stringify(next) === JSON.stringify(claims)) return true;
    try {
      if (next.length > 0 ? await kv.write(key, JSON.stringify(next), seen) : !seen || (await kv.remove(key, seen)))
        return true;
    } catch (error) {
      // Retry after a failed write. If the write was applied despite the error, the next read of the Consul key shows
      // that.
      if (++failures > MAX_WRITE_FAILURES) throw error;
    }
  }
}

/**
 * Parses the value of the Consul key that holds the claims (the commands' locks).
 * @throws Error if this version does not know the value's format
 */
export function parseClaims(value: string | undefined): readonly ProcedureClaim[] {
  if (value === undefined || value === "") return [];
  // Also accept the plain-text format in which an earlier platform release stored a data migration's lock:
  // "20260101T120000Z on laptop".
  const [, id, by] = /^(\d{8}T\d{6}Z\S*) on (.+)$/.exec(value) ?? [];
  if (id !== undefined) return [{ kind: "data-move", id, by, since: parseMoveTime(id), run: id, beat: null }];
  const claims = z.array(claimSchema).safeParse(parseJson(value)).data;
  if (!claims)
    throw new Error(
      `the Consul key that lists running procedures (claims) has a value that this version cannot read (${value.slice(0, 100)}); use the newest gvfx`,
    );
  return claims;
}

const parseMoveTime = (id: string): string =>
  id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z.*$/, "$1-$2-$3T$4:$5:$6.000Z");
