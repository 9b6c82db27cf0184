/**
 * Estimates how long a data move halts trading, from the data's size and the best available transfer rates. Performs no
 * I/O.
 */
import { POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { REPLACED_CONVEX_TABLES } from "./replaced-tables";
import type { Duration } from "../../contracts/units";
import {
  TRADING_HALT_OVERHEAD_SECONDS,
  POSTGRES_MOVE_SECONDS_PER_BYTE,
  CONVEX_DURATION_COEFFICIENTS,
  SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW,
  CONVEX_WRITE_BYTES_COEFFICIENTS,
  CONVEX_WRITE_LIMIT_BYTES_PER_SECOND,
  estimateSecondsOrBytesFromDataSize,
} from "../convex/reference-figures";
import { TYPICAL_CANDLE_DOCUMENT_SIZE, computeDataSize, type ConvexDataSize } from "../convex/size";
import type { StoredFilesSummary, SnapshotTableSummary } from "../snapshot/types";

/** The tables whose rows an archiving move does not import. */
export const ARCHIVED_MARKET_DATA_TABLES: readonly string[] = REPLACED_CONVEX_TABLES[POSTGRES_STORAGE_FLAGS.marketData];

/** The data that a move copies. */
export interface DataSize extends ConvexDataSize {
  /** Size of the TIMESCALE_URL database without indexes, or 0 if it is not moved. */
  readonly postgresBytes: number;
  /** Whether verification can export both Convex instances concurrently. Requires legacy Convex's change log. */
  readonly concurrentExports: boolean;
  /**
   * Number of redundant row reads in one export of legacy's Convex. Set only if that Convex uses SQLite, where every
   * page of results rereads the rest of its table.
   */
  readonly reloadedRows?: number;
  /**
   * Size of the data that is imported. Set only if the market tables are archived.
   */
  readonly imported?: ConvexDataSize;
}

/** The steps whose duration depends on the size of the data. */
export const SIZE_DEPENDENT_STEPS = ["export", "import", "validate", "compare", "timescale", "evidence"] as const;
type SizeDependentStep = (typeof SIZE_DEPENDENT_STEPS)[number];

/** The data size and step durations that one move measured in this environment. */
export interface DataMoveSizeAndDurations {
  readonly move: string;
  readonly size: DataSize;
  /** Duration of each step, in seconds. `trial` is the duration of one trial export of legacy's Convex. */
  readonly seconds: Readonly<Partial<Record<SizeDependentStep | "trial", number>>>;
}

export interface StepEstimate {
  readonly step: SizeDependentStep;
  readonly seconds: number;
  /**
   * The estimate's source: the same step in an earlier move ("move"), a trial export plus built-in benchmark rates for
   * the rest of the step ("trial"), or those benchmark rates only ("reference").
   */
  readonly basis: "move" | "trial" | "reference";
  /** Id of the move whose measurement the estimate is based on. */
  readonly measuredBy?: string;
}

export interface TradingHaltEstimate {
  /**
   * Time from enabling the kill switch to restoring it, assuming that no order is open and the worker writes as soon as
   * it starts.
   */
  readonly seconds: number;
  readonly size: DataSize;
  readonly steps: readonly StepEstimate[];
  /** The part of the estimated trading halt that does not depend on the data's size. */
  readonly fixedSeconds: number;
}

/**
 * Largest factor by which an earlier move's step duration is extrapolated to more data. A duration measured on very
 * little data is mostly startup time, which does not grow with the data.
 */
const MAX_EXTRAPOLATION_FACTOR = 10;

/**
 * Refines an estimated data size with the exact figures from a snapshot.
 * @param estimated the estimate from the move's journal; older gvfx versions recorded only the byte count, or nothing
 */
export function refineDataSizeEstimate(
  estimated: Partial<DataSize> = {},
  snapshot?: { readonly tables: readonly SnapshotTableSummary[]; readonly files?: StoredFilesSummary | null },
): DataSize {
  const { convexBytes = 0, fileBytes = 0, postgresBytes = 0, concurrentExports = false } = estimated;
  const { documents = convexBytes / TYPICAL_CANDLE_DOCUMENT_SIZE.bytes } = estimated;
  const { indexEntries = documents * TYPICAL_CANDLE_DOCUMENT_SIZE.indexEntries } = estimated;
  const indexesPerDocument = documents > 0 ? indexEntries / documents : TYPICAL_CANDLE_DOCUMENT_SIZE.indexEntries;
  const convex = snapshot
    ? computeDataSize(snapshot.tables, snapshot.files, () => indexesPerDocument)
    : { convexBytes, fileBytes, documents, indexEntries };
  const { reloadedRows } = estimated;
  const kept = snapshot?.tables.filter(({ name }) => !ARCHIVED_MARKET_DATA_TABLES.includes(name));
  const imported =
    estimated.imported && kept ? computeDataSize(kept, snapshot?.files, () => indexesPerDocument) : estimated.imported;
  return {
    ...convex,
    postgresBytes,
    concurrentExports,
    ...(imported && { imported }),
    ...(reloadedRows !== undefined && { reloadedRows }),
  };
}

/**
 * Estimates the duration of the trading halt, in total and per step.
 * @param measurements of earlier moves, newest first
 */
export function estimateTradingHalt(
  size: DataSize,
  quietFor: Duration,
  measurements: readonly DataMoveSizeAndDurations[],
): TradingHaltEstimate {
  const steps = SIZE_DEPENDENT_STEPS.map((step) => estimateStep(step, size, measurements))
    .filter(({ seconds }) => seconds > 0)
    .map((step) => ({ ...step, seconds: Math.ceil(step.seconds) }));
  const fixedSeconds = Math.ceil(quietFor.milliseconds / 1_000) + TRADING_HALT_OVERHEAD_SECONDS;
  return { seconds: steps.reduce((sum, { seconds }) => sum + seconds, fixedSeconds), size, steps, fixedSeconds };
}

function estimateStep(
  step: SizeDependentStep,
  size: DataSize,
  measurements: readonly DataMoveSizeAndDurations[],
): StepEstimate {
  const reference = (of: DataSize): number => referenceSeconds(step, of, referenceExportSeconds(of));
  const earlier = scaleMeasurement(step, size, measurements, reference);
  if (earlier) return { step, basis: "move", ...earlier };
  const includesExport = referenceSeconds(step, size, 1) > referenceSeconds(step, size, 0);
  const trial = includesExport && scaleMeasurement("trial", size, measurements, referenceExportSeconds);
  if (trial) return { step, basis: "trial", ...trial, seconds: referenceSeconds(step, size, trial.seconds) };
  return { step, basis: "reference", seconds: reference(size) };
}

/** Estimates the duration of one export of legacy's Convex from the built-in benchmark rates. */
const referenceExportSeconds = (size: DataSize): number =>
  estimateSecondsOrBytesFromDataSize(CONVEX_DURATION_COEFFICIENTS.export, size) +
  (size.reloadedRows ?? 0) * SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW.seconds;

/**
 * Estimates a step's duration from the built-in benchmark rates.
 * @param exportSeconds duration of one export of legacy's Convex
 */
function referenceSeconds(step: SizeDependentStep, size: DataSize, exportSeconds: number): number {
  const { imported = size } = size;
  const seconds = (operation: keyof typeof CONVEX_DURATION_COEFFICIENTS, of: ConvexDataSize = imported): number =>
    estimateSecondsOrBytesFromDataSize(CONVEX_DURATION_COEFFICIENTS[operation], of);
  const diff = seconds("diffSnapshots", size);
  switch (step) {
    case "export":
      // With an archive, a second snapshot without market data is also written and validated.
      return exportSeconds + seconds("validateSnapshot", size) + (size.imported ? 2 * seconds("validateSnapshot") : 0);
    case "import": {
      const throttled =
        estimateSecondsOrBytesFromDataSize(CONVEX_WRITE_BYTES_COEFFICIENTS, imported) /
        CONVEX_WRITE_LIMIT_BYTES_PER_SECOND;
      return Math.max(seconds("importDocuments"), throttled) + seconds("importFiles");
    }
    case "validate":
      return seconds("validateImport");
    case "compare":
      if (size.imported) return seconds("export") + seconds("diffSnapshots");
      // Both Convex instances export in parallel, but the two snapshot comparisons run one after the other.
      if (size.concurrentExports) return exportSeconds + 2 * diff;
      // Assume that exporting the platform's Convex takes as long as exporting legacy's. If legacy's is slowed by
      // SQLite's redundant row reads, use the benchmark rate instead.
      return (size.reloadedRows ? seconds("export") : exportSeconds) + diff;
    case "timescale":
      return POSTGRES_MOVE_SECONDS_PER_BYTE.copy * size.postgresBytes;
    case "evidence":
      return (
        (size.concurrentExports ? 0 : exportSeconds + diff) +
        POSTGRES_MOVE_SECONDS_PER_BYTE.compare * size.postgresBytes
      );
  }
}

/**
 * Extrapolates a step's duration in the newest comparable earlier move to a data set of `size`.
 * @param work returns a value proportional to the step's duration for a given size
 */
function scaleMeasurement(
  step: keyof DataMoveSizeAndDurations["seconds"],
  size: DataSize,
  measurements: readonly DataMoveSizeAndDurations[],
  work: (size: DataSize) => number,
): { readonly seconds: number; readonly measuredBy: string } | undefined {
  for (const { move, size: measured, seconds } of measurements) {
    const [took, scale] = [seconds[step], work(size) / work(measured)];
    if (took !== undefined && scale <= MAX_EXTRAPOLATION_FACTOR) return { seconds: took * scale, measuredBy: move };
  }
  return undefined;
}
