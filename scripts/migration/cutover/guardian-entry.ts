/** An entry that the guardian writes to the cutover's ledger. */
import { z } from "zod";

/**
 * Schema of the entries that runtime/guardian/ledger.ts writes. A periodic summary entry also has one "<verdict>:
 * <reason>" field for each rollback trigger that the running guardian supports.
 */
export const guardianEntrySchema = z.looseObject({
  kind: z.string(),
  at: z.iso.datetime(),
  verdict: z.string().optional(),
  trigger: z.string().optional(),
  reason: z.string().optional(),
});

export type GuardianEntry = z.infer<typeof guardianEntrySchema>;
