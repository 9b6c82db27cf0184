/** An entry that the guardian writes to the cutover's ledger. */
import { z } from "zod";

/**
 * A guardian entry, as written by runtime/guardian/ledger.ts. A summary also has one "<verdict>: <reason>" item per
 * trigger, except for triggers that an older guardian does not know.
 */
export const guardianEntrySchema = z.looseObject({
  kind: z.string(),
  at: z.iso.datetime(),
  verdict: z.string().optional(),
  trigger: z.string().optional(),
  reason: z.string().optional(),
});

export type GuardianEntry = z.infer<typeof guardianEntrySchema>;
