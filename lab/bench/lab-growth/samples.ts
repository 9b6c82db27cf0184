/** The samples of `npm run bench:growth`, and their file: one JSON object per line. */
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { z } from "zod";

const numbersByName = z.record(z.string(), z.number());

const sampleSchema = z.object({
  /** When the sample was taken, in epoch milliseconds. */
  at: z.number(),
  /** The database in which the running worker stores market data. */
  marketData: z.enum(["Postgres", "Convex"]),
  databaseBytes: numbersByName,
  /** Position in the WAL, in bytes. */
  walBytes: z.number(),
  bucketBytes: numbersByName,
  /** Postgres's counters of inserted and updated rows, keyed by "database.table". A crash of Postgres resets them. */
  insertedRows: numbersByName,
  updatedRows: numbersByName,
  /** Current number of documents, by Convex table. */
  documents: numbersByName,
  /**
   * Memory use and start time of each Nomad task, keyed by "<task> on <node>". `memoryBytes` is anonymous plus shared
   * memory, which counts against the task's limit and cannot be reclaimed.
   */
  tasks: z.record(z.string(), z.object({ memoryBytes: z.number(), startedAt: z.string(), isDouble: z.boolean() })),
});

export type DiskAndMemoryUsageSample = z.infer<typeof sampleSchema>;

export function appendSample(file: string, sample: DiskAndMemoryUsageSample): void {
  mkdirSync(dirname(file), { recursive: true });
  appendFileSync(file, `${JSON.stringify(sample)}\n`);
}

/** Reads a file of samples. Ignores an unfinished last line, which a killed run may leave. */
export function readSamples(file: string): DiskAndMemoryUsageSample[] {
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  return lines.map((line, index) => {
    try {
      return sampleSchema.parse(JSON.parse(line));
    } catch {
      throw new Error(`line ${index + 1} of ${file} is not a sample.\nFix: name a file that bench:growth wrote`);
    }
  });
}
