/** Decides whether a data move archives Convex's market data tables, or imports them. Performs no I/O. */
import { isEnvFlagEnabled, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { DATABASE_WRITER_PROCESSES, type HostStatus } from "../../scripts/systems/legacy/types";
import { ARCHIVED_MARKET_DATA_TABLES } from "./estimate";
import type { DataMoveStepResults } from "./facts";
import type { DataMoveSettings } from "./step";

const FLAG = POSTGRES_STORAGE_FLAGS.marketData;

export interface ArchiveDecision {
  readonly archived: boolean;
  readonly reason: string;
}

export interface ArchiveEvidence {
  /** Row counts of legacy's Convex, by table. */
  readonly counts: ReadonlyMap<string, number>;
  readonly host: HostStatus;
  /** The effective values of legacy's env files, with which the move restarts the processes. */
  readonly envValues: Readonly<Record<string, string>>;
  /** The result of this move's first preflight, if a resume repeats it. */
  readonly earlier?: Pick<DataMoveStepResults["preflight"], "archive">;
}

/** Without `dataMove.archiveMarketData`, archives only if every source shows that nothing reads those tables. */
export function decideArchive(
  { archiveMarketData, switchesOn, criticalTables }: DataMoveSettings,
  { counts, host, envValues, earlier }: ArchiveEvidence,
): ArchiveDecision {
  if (archiveMarketData !== undefined)
    return { archived: archiveMarketData, reason: `dataMove.archiveMarketData is ${archiveMarketData}` };
  const imported = (reason: string): ArchiveDecision => ({ archived: false, reason });
  if (!switchesOn.includes(FLAG)) return imported(`${FLAG} is off in the environment`);
  if (!isEnvFlagEnabled(envValues[FLAG])) return imported(`legacy's env files do not turn ${FLAG} on`);
  const reader = DATABASE_WRITER_PROCESSES.find(
    (name) => host.writers[name].running && !isEnvFlagEnabled(host.writers[name].variables[FLAG]),
  );
  if (reader) return imported(`the running legacy ${reader} does not have ${FLAG} on`);
  const critical = criticalTables.find((table) => ARCHIVED_MARKET_DATA_TABLES.includes(table));
  if (critical) return imported(`dataMove.criticalTables names ${critical}`);
  if (!ARCHIVED_MARKET_DATA_TABLES.some((table) => counts.get(table))) return imported("they have no rows");
  if (earlier && !earlier.archive) return imported("this move began without an archive");
  return { archived: true, reason: "the app reads market data from Postgres, on the legacy host and on the platform" };
}

export function describeArchiveDecision({ archived, reason }: ArchiveDecision): string[] {
  if (!archived) return [`Convex's market tables are imported: ${reason}.`];
  return [
    `Convex's market tables are archived, not imported: ${reason}.`,
    "  The complete export is kept in gvfx-archive/ on both app nodes. To import them, set dataMove.archiveMarketData to false.",
  ];
}
