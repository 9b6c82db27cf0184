/** Orders the parts of a backup stream when the data node's clock has stepped back, so that their times cannot. */
import { streamMarkSchema } from "../../../../contracts/backup-stream";

/** A time after every commit, whatever the clock showed. */
export const END_OF_TIME = new Date("9999-01-01T00:00:00Z");

/** The first mark after the clock stepped back. */
export interface ClockStep {
  readonly lsn: string;
  readonly time: Date;
}

/** Parses a mark's or a tag's `step`. Returns undefined if it is absent or invalid. */
export function parseClockStep(text: string | undefined): ClockStep | undefined {
  const [lsn, time] = streamMarkSchema.shape.step.safeParse(text).data?.split("@") ?? [];
  return lsn ? { lsn, time: new Date(time) } : undefined;
}

/** Compares the latest steps that two parts of one stream record. Positive if `a` is the later one. */
export function compareClockSteps(a: ClockStep | undefined, b: ClockStep | undefined): number {
  return Number(parseLsn(a?.lsn ?? "0/0") - parseLsn(b?.lsn ?? "0/0"));
}

export function parseLsn(lsn: string): bigint {
  const [high, low] = lsn.split("/").map((part) => BigInt(`0x${part}`));
  return (high << 32n) + low;
}
