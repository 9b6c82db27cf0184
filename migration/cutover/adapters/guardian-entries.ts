/** Reads the event log (ledger) of the guardian, the monitoring job, from Nomad variables. */
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import type { NomadVariablesClient } from "../../../scripts/systems/nomad/variables";
import { parseGuardianLedgerEntry } from "../guardian";
import type { GuardianLedgerEntry } from "../guardian-entry";

/** Formats a time as the prefix that runtime/guardian/ledger.ts gives to entry names, such as 20260101T120000000Z. */
const entryNamePrefix = (time: Date): string => time.toISOString().replace(/[-:.]/g, "");

/**
 * Reads the event log of the guardian (the monitoring job) from `since` onwards. Includes the last earlier entry, which
 * gives the state at `since`.
 */
export async function readGuardianLedgerEntries(
  variables: NomadVariablesClient,
  since: Date,
): Promise<GuardianLedgerEntry[]> {
  const paths = await variables.list(GUARDIAN_LEDGER_PATH_PREFIX);
  const name = (path: string): string => path.slice(GUARDIAN_LEDGER_PATH_PREFIX.length + 1);
  const first = paths.findIndex((path) => name(path) >= entryNamePrefix(since));
  const wanted = paths.slice(Math.max(0, (first === -1 ? paths.length : first) - 1));
  return (await variables.readAll(wanted)).flatMap((items) => parseGuardianLedgerEntry(items) ?? []);
}
