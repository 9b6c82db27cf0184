/** The steps that protect the platform's disks and backups from the import. */
import { findCapacityProblems, estimateImportDiskSpace } from "../../convex/capacity";
import { backUpAfterImport } from "../../convex/import-backup";
import { refineDataSizeEstimate, type DataSize } from "../estimate";
import { createDataMoveRefusalError, type DataMoveStep } from "../step";
import type { DataMoveClients } from "../clients";

export async function measureDataSize(
  { source, timescale }: DataMoveClients,
  counts: ReadonlyMap<string, number>,
  movesPostgres: boolean,
): Promise<DataSize> {
  const convex = { ...(await source.size(counts)), concurrentExports: (await source.markWrites()) !== undefined };
  if (!movesPostgres) return { ...convex, postgresBytes: 0 };
  if (!timescale)
    throw new Error(
      "dataMove.timescale is not set, so the size of the Postgres database at TIMESCALE_URL cannot be measured",
    );
  return { ...convex, postgresBytes: await timescale.bytes() };
}

/** Repeats the preflight's disk space check just before trading is halted, with the trial export's exact size. */
export const checkNodeDiskSpaceStep: DataMoveStep<"capacity"> = {
  id: "capacity",
  title: "Check the nodes' disk space",
  phase: "prepare",
  readOnly: true,
  async run({ clients, attempts, fact, optionalFact: maybe }) {
    // Skip the disk space check if trading is already halted. This happens when resuming a move that was started by an
    // older gvfx version without this step.
    if (attempts("halt-trading") > 0) return {};
    const exact = maybe("trial")?.estimate?.size;
    const size = exact
      ? refineDataSizeEstimate(exact)
      : await measureDataSize(clients, await clients.source.counts(), fact("preflight").timescale);
    const [usage, { stream }] = await Promise.all([clients.storage.usage(), clients.storage.backupState()]);
    const problems = findCapacityProblems(estimateImportDiskSpace(size, usage));
    if (problems.length > 0) throw createDataMoveRefusalError(problems);
    return { stream };
  },
};

/**
 * Takes a Postgres base backup after trading has resumed. Without it, a restore before the next daily backup would
 * replay the whole import from the WAL.
 */
export const takeBaseBackupStep: DataMoveStep<"backup"> = {
  id: "backup",
  title: "Request a base backup, and wait for it",
  phase: "thaw",
  run: ({ clients: { storage, clock }, optionalFact: maybe, signal }) =>
    backUpAfterImport(storage, maybe("capacity")?.stream, { clock, signal }),
};
