/**
 * Estimates how long a data move halts trading, from the data's size and the best available transfer rates. Performs no
 * I/O.
 */
import type { Duration } from "../../../contracts/units";
import type { StoredFilesSummary, SnapshotTableSummary } from "../../data/snapshot/types";

/** Uncompressed bytes that a move copies. */
export interface DataSize {
  /** Size of Convex's documents and stored files. */
  readonly convexBytes: number;
  /** Size of the TIMESCALE_URL database without indexes, or 0 if it is not moved. */
  readonly postgresBytes: number;
}

/** The steps whose duration depends on the size of the data. */
export const SIZE_DEPENDENT_STEPS = ["export", "import", "validate", "compare", "timescale", "evidence"] as const;
export type SizeDependentStep = (typeof SIZE_DEPENDENT_STEPS)[number];

/** The data size and step durations that one move measured in this environment. */
export interface MoveMeasurement {
  readonly move: string;
  readonly size: DataSize;
  /** Duration of each step. `trial` is one export of legacy's Convex. */
  readonly seconds: Readonly<Partial<Record<SizeDependentStep | "trial", number>>>;
}

export interface StepEstimate {
  readonly step: SizeDependentStep;
  readonly seconds: number;
  /**
   * The estimate's source: the same step in an earlier move ("move"), a trial export plus reference rates for the rest
   * of the step ("trial"), or reference rates only ("reference").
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
  /** The part of `seconds` that does not depend on the data's size. */
  readonly fixedSeconds: number;
}

const GB = 1e9;
/**
 * Reference rates in seconds per GB, measured with `npm run bench:move` on two cores against a test double of Convex.
 */
const EXPORT_SECONDS_PER_GB = 40;
const REFERENCE_RATES: Readonly<Record<SizeDependentStep, { exports: number; convex: number; postgres: number }>> = {
  export: { exports: 1, convex: 25, postgres: 0 },
  import: { exports: 0, convex: 240, postgres: 0 },
  validate: { exports: 0, convex: 30, postgres: 0 },
  compare: { exports: 1, convex: 45, postgres: 0 },
  timescale: { exports: 0, convex: 0, postgres: 120 },
  evidence: { exports: 1, convex: 55, postgres: 45 },
};
/** Fixed time for setting the kill switch twice, stopping and starting the processes, and rewriting their env files. */
const FIXED_OVERHEAD_SECONDS = 30;
/**
 * Largest factor by which a measurement is scaled up. A measurement of much less data is mostly startup time, which
 * would be multiplied too.
 */
const MAX_EXTRAPOLATION_FACTOR = 10;

export const snapshotBytes = (
  tables: readonly SnapshotTableSummary[],
  files: StoredFilesSummary | null | undefined,
): number => tables.reduce((sum, { bytes }) => sum + bytes, files?.bytes ?? 0);

/**
 * Estimates the duration of the trading halt, in total and per step.
 * @param measurements of earlier moves, newest first
 */
export function estimateTradingHalt(
  size: DataSize,
  quietFor: Duration,
  measurements: readonly MoveMeasurement[],
): TradingHaltEstimate {
  const steps = SIZE_DEPENDENT_STEPS.map((step) => estimateStep(step, size, measurements))
    .filter(({ seconds }) => seconds > 0)
    .map((step) => ({ ...step, seconds: Math.ceil(step.seconds) }));
  const fixedSeconds = Math.ceil(quietFor.milliseconds / 1_000) + FIXED_OVERHEAD_SECONDS;
  return { seconds: steps.reduce((sum, { seconds }) => sum + seconds, fixedSeconds), size, steps, fixedSeconds };
}

function estimateStep(step: SizeDependentStep, size: DataSize, measurements: readonly MoveMeasurement[]): StepEstimate {
  const reference = (of: DataSize): number => referenceSeconds(step, of, referenceExportSeconds(of));
  const earlier = scaleMeasurement(step, size, measurements, reference);
  if (earlier) return { step, basis: "move", ...earlier };
  const trial =
    REFERENCE_RATES[step].exports > 0 && scaleMeasurement("trial", size, measurements, referenceExportSeconds);
  if (trial) return { step, basis: "trial", ...trial, seconds: referenceSeconds(step, size, trial.seconds) };
  return { step, basis: "reference", seconds: reference(size) };
}

const referenceExportSeconds = ({ convexBytes }: DataSize): number => (EXPORT_SECONDS_PER_GB * convexBytes) / GB;

function referenceSeconds(
  step: SizeDependentStep,
  { convexBytes, postgresBytes }: DataSize,
  exportSeconds: number,
): number {
  const { exports, convex, postgres } = REFERENCE_RATES[step];
  return exports * exportSeconds + (convex * convexBytes + postgres * postgresBytes) / GB;
}

/**
 * Scales the newest usable measurement of a step to `size`.
 * @param work returns a value proportional to the step's duration for a given size
 */
function scaleMeasurement(
  step: keyof MoveMeasurement["seconds"],
  size: DataSize,
  measurements: readonly MoveMeasurement[],
  work: (size: DataSize) => number,
): { readonly seconds: number; readonly measuredBy: string } | undefined {
  for (const { move, size: measured, seconds } of measurements) {
    const [took, scale] = [seconds[step], work(size) / work(measured)];
    if (took !== undefined && scale <= MAX_EXTRAPOLATION_FACTOR) return { seconds: took * scale, measuredBy: move };
  }
  return undefined;
}
