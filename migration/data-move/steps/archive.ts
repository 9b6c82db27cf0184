/**
 * Archives the market tables (../archive-decision.ts): imports a snapshot without their rows, and keeps the complete
 * snapshot on the app nodes.
 */
import { isDeepStrictEqual } from "node:util";
import { ARCHIVED_MARKET_DATA_TABLES } from "../estimate";
import type { ExportedSnapshot } from "../facts";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";

/**
 * Returns the snapshot that the move imports: the one without market data if that is archived, else the full export.
 */
export function selectSnapshotToImport({ fact }: Pick<DataMoveStepContext, "fact">): ExportedSnapshot {
  return fact("export").imported ?? fact("export");
}

/** Writes a snapshot without the market data rows, and verifies that it otherwise equals the complete snapshot. */
export async function createSnapshotWithoutMarketData(
  { clients, file }: DataMoveStepContext,
  complete: ExportedSnapshot,
): Promise<ExportedSnapshot> {
  const path = file("reduced-legacy.zip");
  await clients.snapshots.reduce(complete.file, path, ARCHIVED_MARKET_DATA_TABLES);
  const { problems, bytes, sha256, tables, files = null } = await clients.snapshots.validate(path);
  const expected = complete.tables.filter(
    ({ name, documents }) => documents > 0 && !ARCHIVED_MARKET_DATA_TABLES.includes(name),
  );
  const found = tables.filter(({ documents }) => documents > 0);
  if (problems.length > 0 || !isDeepStrictEqual([found, files], [expected, complete.files]))
    throw createDataMoveRefusalError([
      `${path} should equal the Convex export minus the archived market data tables, but does not ` +
        `(${problems[0]?.what ?? "the digests differ"}), so it was not imported. ` +
        "Fix: check this machine's disk, and resume the move",
    ]);
  return { file: path, bytes, sha256, tables, files };
}

/**
 * Copies the complete snapshot to both app nodes. It runs after trading has resumed, because the upload may be slow.
 * Until then, legacy's own Convex still has the archived rows.
 */
export const copyFullSnapshotToNodesStep: DataMoveStep<"archive"> = {
  id: "archive",
  title: "If market tables are archived, copy the complete export to both app nodes",
  phase: "thaw",
  async run({ clients, fact, move, say }) {
    const copies = fact("export").imported ? await clients.storage.keepArchive(fact("export"), `${move}.zip`) : [];
    for (const copy of copies) say(`verified: ${copy}`);
    return { copies };
  },
};
