/** Orders a backup stream's snapshots by WAL position after the data node's clock was set back (a clock step). */
import { streamRecoveryPointSchema } from "../../contracts/backup-stream";

/** A time later than any commit's, even if the data node's clock was wrong. */
export const FAR_FUTURE_RECOVERY_TIME = new Date("9999-01-01T00:00:00Z");

/** WAL position and time of the backup stream's first recovery point after the data node's clock was set back. */
export interface BackwardClockStep {
  readonly lsn: string;
  readonly time: Date;
}

/**
 * Parses a `step` value (`LSN@time`), which records where the data node's clock was set back. It comes from a backup
 * stream's position file or a restic tag. Returns undefined if it is absent or invalid.
 */
export function parseClockStep(text: string | undefined): BackwardClockStep | undefined {
  const [lsn, time] = streamRecoveryPointSchema.shape.step.safeParse(text).data?.split("@") ?? [];
  return lsn ? { lsn, time: new Date(time) } : undefined;
}

/**
 * Orders two backward jumps of the data node's clock by WAL position. Positive if `a` is later; undefined sorts first.
 */
export function compareClockStepsByLsn(a: BackwardClockStep | undefined, b: BackwardClockStep | undefined): number {
  return Number(parseLsn(a?.lsn ?? "0/0") - parseLsn(b?.lsn ?? "0/0"));
}

export function parseLsn(lsn: string): bigint {
  const [high, low] = lsn.split("/").map((part) => BigInt(`0x${part}`));
  return (high << 32n) + low;
}
