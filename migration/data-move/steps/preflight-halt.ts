/** The preflight's findings about the trading halt: how long it takes, and what it puts at risk. */
import { POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { describeSqliteExport, type SqliteExportPlan } from "../../convex/sqlite-export";
import { formatDuration } from "../../../scripts/command/format";
import {
  decideArchive,
  describeArchiveDecision,
  type ArchiveDecision,
  type ArchiveEvidence,
} from "../archive-decision";
import { ARCHIVED_MARKET_DATA_TABLES, estimateTradingHalt, type TradingHaltEstimate } from "../estimate";
import { formatEstimate } from "../estimate-format";
import {
  assessTradingHaltRisk,
  describeTradingHaltRisk,
  describeObsoleteConvexTableRows,
  countObsoleteConvexTableRows,
  type TradingHaltRisk,
  type ObsoleteConvexTableRowCounts,
} from "../risk";
import type { DataMoveStepContext, DataMoveSettings } from "../step";
import { measureDataSize } from "./capacity";

/**
 * The preflight's findings about the trading halt. Every field is unset if another problem prevents determining which
 * data would be moved.
 */
export interface TradingHaltForecast {
  readonly estimate?: TradingHaltEstimate;
  readonly archive?: ArchiveDecision;
  /** Estimated halt without and with the archive. Set only if Convex has market data rows that the app does not read. */
  readonly alternatives?: { readonly fullSeconds: number; readonly archiveSeconds: number };
  readonly risk?: TradingHaltRisk;
  readonly unreadRows?: ObsoleteConvexTableRowCounts;
  /** The predicted cost of exporting legacy's Convex. Set only if that Convex uses SQLite. */
  readonly sqlite?: SqliteExportPlan;
  /** Why the data's size could not be read. */
  readonly estimateError?: string;
}

interface LegacyData extends ArchiveEvidence {
  readonly sqlite: SqliteExportPlan | undefined;
  readonly movesPostgres: boolean;
}

export async function forecastTradingHalt(
  {
    clients,
    settings,
    options,
    measurements = [],
  }: Pick<DataMoveStepContext, "clients" | "settings" | "options" | "measurements">,
  legacy: LegacyData,
): Promise<TradingHaltForecast> {
  const { counts, sqlite, movesPostgres } = legacy;
  const archive = decideArchive(settings, legacy);
  const size = {
    ...(await measureDataSize(clients, counts, movesPostgres)),
    ...(sqlite && { reloadedRows: sqlite.reloadedRows }),
  };
  const full = estimateTradingHalt(size, settings.quietFor, measurements);
  const unreadRows = countObsoleteConvexTableRows(counts, settings.switchesOn);
  const findings = {
    archive,
    sqlite,
    unreadRows,
    risk: await assessTradingHaltRisk(clients.api, options.appCannotTrade),
  };
  if (!archive.archived && !unreadRows[POSTGRES_STORAGE_FLAGS.marketData]) return { ...findings, estimate: full };
  const imported = await clients.source.size(
    new Map([...counts].filter(([table]) => !ARCHIVED_MARKET_DATA_TABLES.includes(table))),
  );
  const reduced = estimateTradingHalt({ ...size, imported }, settings.quietFor, measurements);
  return {
    ...findings,
    estimate: archive.archived ? reduced : full,
    alternatives: { fullSeconds: full.seconds, archiveSeconds: reduced.seconds },
  };
}

export function describeHaltEstimate(
  { estimate, archive, alternatives, risk, unreadRows = {}, sqlite, estimateError }: TradingHaltForecast,
  settings: DataMoveSettings,
): string[] {
  if (!estimate)
    return [`The trading halt could not be estimated: ${estimateError ?? "legacy's data could not be inspected"}`];
  const format = (seconds: number): string => formatDuration(seconds * 1_000);
  return [
    ...formatEstimate(estimate, settings),
    ...(alternatives
      ? [
          `  A full import: ${format(alternatives.fullSeconds)}. With the market tables archived: ${format(alternatives.archiveSeconds)}.`,
        ]
      : []),
    ...(archive ? describeArchiveDecision(archive) : []),
    ...(sqlite ? [describeSqliteExport(sqlite)] : []),
    ...(risk ? describeTradingHaltRisk(risk) : []),
    ...describeObsoleteConvexTableRows(unreadRows),
  ];
}
