/** The format of the event log (ledger) entries that the guardian, the monitoring job, writes and the cutover reads. */
import { z } from "zod";

/**
 * Schema of the event log entries that the guardian (the monitoring job) writes in runtime/guardian/ledger.ts. A
 * periodic summary entry also has one "<verdict>: <reason>" field for each rollback trigger that the deployed guardian
 * supports.
 */
export const guardianLedgerEntrySchema = z.looseObject({
  kind: z.string(),
  at: z.iso.datetime(),
  verdict: z.string().optional(),
  trigger: z.string().optional(),
  reason: z.string().optional(),
});

export type GuardianLedgerEntry = z.infer<typeof guardianLedgerEntrySchema>;
