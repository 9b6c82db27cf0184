/** What each step leaves in the journal for the steps after it, for the undo and for the record. Never a secret. */
import type { SnapshotFiles, SnapshotTable } from "../../data/snapshot/types";
import type { KillSwitch } from "../../systems/app/trading";
import type { Writer } from "../../systems/legacy/types";
import type { HaltEstimate } from "./estimate";

/** A file of the legacy checkout, and which of the keys that this move changes it sets. */
export interface EnvFile {
  readonly path: string;
  readonly keys: readonly string[];
}

export interface Facts {
  readonly preflight: {
    /** Writers that ran, and so run again afterwards. */
    readonly running: readonly Writer[];
    /** Files that set CONVEX_URL, or TIMESCALE_URL where its database moves too; the one that counts first. */
    readonly envFiles: readonly EnvFile[];
    /** Rows that the target had. */
    readonly targetRows: number;
    /** Names of Convex's environment variables that the target lacks. */
    readonly variables: readonly string[];
    /** What the gate said before this move. */
    readonly evidence: { readonly verdict: string | null; readonly record: string | null };
    readonly timescale: boolean;
    /** Continuous aggregates and policies of Timescale, which are not moved. */
    readonly leftBehind?: readonly string[];
    /** Left out when the size of the data could not be read. */
    readonly estimate?: HaltEstimate;
  };
  /** How long an export of legacy's Convex takes, and the estimate that follows from that. */
  readonly trial: { readonly seconds: number | null; readonly estimate?: HaltEstimate };
  readonly "keep-target": {
    /** Name of the dump of the platform's database on the legacy host; undefined where it had no table. */
    readonly database?: string;
    readonly file: string;
    readonly rows: number;
    readonly counts: Readonly<Record<string, number>>;
  };
  readonly functions: { readonly app: string };
  readonly variables: { readonly set: readonly string[] };
  readonly announce: { readonly told: boolean };
  readonly "note-trading": {
    readonly agents: readonly string[];
    readonly killSwitch: KillSwitch | null;
    readonly impossible: string | null;
  };
  readonly "halt-trading": Record<string, never>;
  readonly orders: { readonly reconciled: number };
  readonly stop: Record<string, never>;
  readonly quiet: { readonly counts: Readonly<Record<string, number>>; readonly newestRun: string | null };
  readonly export: ExportFacts;
  readonly import: Record<string, never>;
  readonly validate: { readonly tables: number };
  readonly compare: { readonly tables: number; readonly documents: number; readonly files: number };
  readonly timescale: { readonly tables: number; readonly rows: number } | null;
  readonly "close-runs": { readonly closed: number };
  readonly evidence: Record<string, never>;
  readonly switch: { readonly files: readonly string[] };
  readonly start: { readonly at: string };
  readonly writing: { readonly run: string | null };
  readonly "resume-trading": Record<string, never>;
  readonly record: Record<string, never>;
}

export interface ExportFacts {
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
  readonly tables: readonly SnapshotTable[];
  readonly files: SnapshotFiles | null;
}
