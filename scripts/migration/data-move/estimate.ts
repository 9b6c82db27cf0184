/** Estimates how long a move halts trading, from the size of the data and the best rates that are known. Pure. */
import type { Duration } from "../../../contracts/units";
import type { SnapshotFiles, SnapshotTable } from "../../data/snapshot/types";

/** Uncompressed bytes that a move copies. */
export interface DataSize {
  /** Documents and stored files. */
  readonly convexBytes: number;
  /** The database of TIMESCALE_URL, without indexes; 0 when it is not moved. */
  readonly postgresBytes: number;
}

/** The steps whose time follows the size of the data. */
export const DATA_STEPS = ["export", "import", "validate", "compare", "timescale", "evidence"] as const;
export type DataStep = (typeof DATA_STEPS)[number];

/** What one move has measured on this system. */
export interface Measurement {
  readonly move: string;
  readonly size: DataSize;
  /** `trial` is one export of legacy's Convex. */
  readonly seconds: Readonly<Partial<Record<DataStep | "trial", number>>>;
}

export interface StepEstimate {
  readonly step: DataStep;
  readonly seconds: number;
  /** `move`: this step of an earlier move. `trial`: a trial export, and reference rates for the rest of the step. */
  readonly basis: "move" | "trial" | "reference";
  /** The move that measured it. */
  readonly measuredBy?: string;
}

export interface HaltEstimate {
  /** From the kill switch on until it is as it was, if no order is open and the worker writes as soon as it starts. */
  readonly seconds: number;
  readonly size: DataSize;
  readonly steps: readonly StepEstimate[];
  /** The part that does not depend on the data. */
  readonly fixedSeconds: number;
}

const GB = 1e9;
/** Reference rates in seconds per GB, from `npm run bench:move` on two cores, where Convex is a double. */
const EXPORT_SECONDS_PER_GB = 40;
const REFERENCE: Readonly<Record<DataStep, { exports: number; convex: number; postgres: number }>> = {
  export: { exports: 1, convex: 25, postgres: 0 },
  import: { exports: 0, convex: 240, postgres: 0 },
  validate: { exports: 0, convex: 30, postgres: 0 },
  compare: { exports: 1, convex: 45, postgres: 0 },
  timescale: { exports: 0, convex: 0, postgres: 120 },
  evidence: { exports: 1, convex: 55, postgres: 45 },
};
/** Setting the kill switch twice, stopping and starting the processes, and rewriting their env files. */
const PROCESS_SECONDS = 30;
/** A measurement of much less data is mostly start-up time, which would be multiplied too. */
const MAX_SCALE = 10;

export const snapshotBytes = (tables: readonly SnapshotTable[], files: SnapshotFiles | null | undefined): number =>
  tables.reduce((sum, { bytes }) => sum + bytes, files?.bytes ?? 0);

/** @param measurements the newest first */
export function estimateHalt(size: DataSize, quietFor: Duration, measurements: readonly Measurement[]): HaltEstimate {
  const steps = DATA_STEPS.map((step) => estimateStep(step, size, measurements))
    .filter(({ seconds }) => seconds > 0)
    .map((step) => ({ ...step, seconds: Math.ceil(step.seconds) }));
  const fixedSeconds = Math.ceil(quietFor.milliseconds / 1_000) + PROCESS_SECONDS;
  return { seconds: steps.reduce((sum, { seconds }) => sum + seconds, fixedSeconds), size, steps, fixedSeconds };
}

function estimateStep(step: DataStep, size: DataSize, measurements: readonly Measurement[]): StepEstimate {
  const reference = (of: DataSize): number => referenceSeconds(step, of, referenceExport(of));
  const earlier = scaleMeasurement(step, size, measurements, reference);
  if (earlier) return { step, basis: "move", ...earlier };
  const trial = REFERENCE[step].exports > 0 && scaleMeasurement("trial", size, measurements, referenceExport);
  if (trial) return { step, basis: "trial", ...trial, seconds: referenceSeconds(step, size, trial.seconds) };
  return { step, basis: "reference", seconds: reference(size) };
}

const referenceExport = ({ convexBytes }: DataSize): number => (EXPORT_SECONDS_PER_GB * convexBytes) / GB;

function referenceSeconds(step: DataStep, { convexBytes, postgresBytes }: DataSize, exportSeconds: number): number {
  const { exports, convex, postgres } = REFERENCE[step];
  return exports * exportSeconds + (convex * convexBytes + postgres * postgresBytes) / GB;
}

/** The newest usable measurement of a step, scaled to `size`. @param work grows with the size as the step's time does */
function scaleMeasurement(
  step: keyof Measurement["seconds"],
  size: DataSize,
  measurements: readonly Measurement[],
  work: (size: DataSize) => number,
): { readonly seconds: number; readonly measuredBy: string } | undefined {
  for (const { move, size: measured, seconds } of measurements) {
    const [took, scale] = [seconds[step], work(size) / work(measured)];
    if (took !== undefined && scale <= MAX_SCALE) return { seconds: took * scale, measuredBy: move };
  }
  return undefined;
}
