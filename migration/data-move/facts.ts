/**
 * The results that each step of a data move stores in the journal, for later steps, the undo and the move's final
 * report. They must not contain secrets.
 */
import type { ImportBackupResult } from "../convex/import-backup";
import type { ChangeLogCheckpoint } from "../convex/write-marker";
import type { StoredFilesSummary, SnapshotTableSummary } from "../snapshot/types";
import type { KillSwitchSetting } from "../systems/legacy-api";
import type { DatabaseWriterProcess } from "../../scripts/systems/legacy/types";
import type { TradingHaltEstimate } from "./estimate";

/** An env file in the legacy checkout, and the keys in it that the move changes. */
export interface EnvFile {
  readonly path: string;
  readonly keys: readonly string[];
}

export interface DataMoveStepResults {
  readonly preflight: {
    /** The legacy processes that were running before the move, and are restarted after it. */
    readonly running: readonly DatabaseWriterProcess[];
    /** Env files that set CONVEX_URL, or TIMESCALE_URL if that database is moved too. Highest precedence first. */
    readonly envFiles: readonly EnvFile[];
    /** Number of rows in the platform's Convex before the move. */
    readonly targetRows: number;
    /** Names of the environment variables that legacy's Convex has and the platform's lacks. */
    readonly variables: readonly string[];
    /** The data move verdict and JSON report that Consul held before this move. */
    readonly evidence: { readonly verdict: string | null; readonly record: string | null };
    readonly timescale: boolean;
    /** Set if the preflight decided to archive the market tables. Later changes of settings do not affect the move. */
    readonly archive?: true;
    /** Timescale's continuous aggregates and policies, which are not moved. */
    readonly leftBehind?: readonly string[];
    /** Set if the platform's Convex may be erased to free the space of replaced data. */
    readonly erasure?: {
      /** Whether to erase the platform's Convex before the import, because earlier imports left data in it. */
      readonly beforeImport: boolean;
      /** Names of the platform Convex's environment variables. Each has the same value in legacy's Convex. */
      readonly variables: readonly string[];
    };
    /** The estimated trading halt. Journals of earlier releases may lack it. */
    readonly estimate?: TradingHaltEstimate;
  };
  /** Duration of a trial export of legacy's Convex, and the halt estimate derived from it. */
  readonly trial: { readonly seconds: number | null; readonly estimate?: TradingHaltEstimate };
  readonly "keep-target": {
    /**
     * File name, on the legacy host, of the dump of the platform's Postgres. Undefined if that database had no tables.
     */
    readonly database?: string;
    readonly file: string;
    readonly rows: number;
    readonly counts: Readonly<Record<string, number>>;
  };
  readonly erase: { readonly erased: boolean };
  readonly functions: { readonly app: string };
  readonly variables: { readonly set: readonly string[] };
  /**
   * Result of the disk space check. `stream` is the id of the continuous backup's WAL stream at the time of that check,
   * before the import.
   */
  readonly capacity: { readonly stream?: string };
  readonly announce: { readonly told: boolean };
  readonly "note-trading": {
    readonly agents: readonly string[];
    readonly killSwitch: KillSwitchSetting | null;
    readonly impossible: string | null;
  };
  readonly "halt-trading": Record<string, never>;
  readonly orders: { readonly reconciled: number };
  readonly stop: Record<string, never>;
  readonly quiet: { readonly counts: Readonly<Record<string, number>>; readonly newestRun: string | null };
  readonly export: ExportedSnapshot & {
    /** The snapshot without market data rows. Set only if they are archived. */
    readonly imported?: ExportedSnapshot;
    /** Position in legacy Convex's change log just before the export. Set only if tables are archived. */
    readonly legacyMarker?: ChangeLogCheckpoint;
  };
  readonly import: Record<string, never>;
  readonly validate: { readonly tables: number };
  readonly compare: {
    readonly tables: number;
    readonly documents: number;
    readonly files: number;
    /**
     * Position in legacy Convex's change log, taken when its data matched the snapshot. Later steps check for writes
     * after this position. Unset if the change log cannot be read.
     */
    readonly legacyMarker?: ChangeLogCheckpoint;
  };
  readonly timescale: { readonly tables: number; readonly rows: number } | null;
  readonly "close-runs": { readonly closed: number };
  readonly evidence: Record<string, never>;
  readonly switch: { readonly files: readonly string[] };
  readonly start: { readonly at: string };
  readonly writing: { readonly run: string | null };
  readonly "resume-trading": Record<string, never>;
  readonly archive: { readonly copies: readonly string[] };
  readonly record: Record<string, never>;
  readonly backup: ImportBackupResult;
}

export interface ExportedSnapshot {
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
  readonly tables: readonly SnapshotTableSummary[];
  readonly files: StoredFilesSummary | null;
}
