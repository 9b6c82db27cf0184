/** The stored form of the claims: a JSON array in one key of Consul. */
import { z } from "zod";
import { parseJson } from "../command/json";
import type { ConsulCluster } from "../systems/consul/cluster";
import { CLAIM_RULES, type ClaimKind } from "./claim-rules";

const claimSchema = z.object({
  kind: z.enum(Object.keys(CLAIM_RULES) as [ClaimKind, ...ClaimKind[]]),
  /** A command that continues the work has the same id. */
  id: z.string(),
  /** "anna@laptop". */
  by: z.string(),
  /** ISO time. */
  since: z.string(),
  /** Id of the process that holds it. */
  run: z.string(),
  /** Changes every few seconds while the process runs; null: suspended. */
  beat: z.number().nullable(),
  /** A planned stop. The guardian neither pages for it nor revives jobs until that ISO time, as long as `beat` changes. */
  downtime: z.object({ step: z.string(), until: z.string() }).optional(),
  /** Stacks that a suspended restore allows to be deployed, because its volumes are consistent. */
  deployable: z.array(z.string()).readonly().optional(),
});
export type Claim = z.infer<typeof claimSchema>;

export interface ClaimStore {
  readonly kv: Pick<ConsulCluster, "read" | "write" | "remove">;
  readonly key: string;
}

const MAX_WRITE_FAILURES = 2;

/** By check-and-set, repeated while others write. @returns false if `change` declined by returning undefined */
export async function updateClaims(
  { kv, key }: ClaimStore,
  change: (claims: readonly Claim[]) => readonly Claim[] | undefined,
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
      // The write may have succeeded: the next read shows it.
      if (++failures > MAX_WRITE_FAILURES) throw error;
    }
  }
}

/** @throws Error when it is in a form that this version does not know */
export function parseClaims(value: string | undefined): readonly Claim[] {
  if (value === undefined || value === "") return [];
  // As the release wrote down its data moves: "20260101T120000Z on laptop".
  const [, id, by] = /^(\d{8}T\d{6}Z\S*) on (.+)$/.exec(value) ?? [];
  if (id !== undefined) return [{ kind: "data-move", id, by, since: parseMoveTime(id), run: id, beat: null }];
  const claims = z.array(claimSchema).safeParse(parseJson(value)).data;
  if (!claims)
    throw new Error(
      `the claims key in Consul has a value that this version cannot read (${value.slice(0, 100)}); use the newest gvfx`,
    );
  return claims;
}

const parseMoveTime = (id: string): string =>
  id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z.*$/, "$1-$2-$3T$4:$5:$6.000Z");
