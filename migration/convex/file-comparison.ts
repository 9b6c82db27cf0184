/** Implements `--against SIDE` for validate and diff, which compares a snapshot file with a running Convex. */
import type { Connection } from "../../scripts/systems/connection";
import type { CutoverSide } from "../../scripts/systems/sides";
import type { ProgressReporter } from "../../scripts/command/progress";
import { openSnapshot } from "../snapshot/open";
import type { SnapshotValidationReport, TableDiff } from "../snapshot/types";
import { diffSnapshotWithInstanceExport, compareSnapshotWithInstance, type ComparisonReport } from "./comparison";
import { requireSafeSqliteTableScan } from "./sqlite-export";
import { localDataPath, createConvexClients, type ConvexDependencies } from "./sides";

/** Compares an already validated snapshot with a running Convex. @throws if either cannot be read */
export async function compareSnapshotWithConvex(
  connection: Connection,
  report: SnapshotValidationReport,
  side: CutoverSide,
  io: ConvexDependencies & { readonly progress?: ProgressReporter },
): Promise<ComparisonReport> {
  const { instance } = await createConvexClients(connection, side, io);
  await instance.version();
  await requireSafeSqliteTableScan(instance, io);
  const snapshot = await openSnapshot(report.path);
  try {
    return await compareSnapshotWithInstance(report, snapshot, instance, {
      criticalTables: connection.env.dataMove.criticalTables,
      progress: io.progress,
      signal: io.signal,
    });
  } finally {
    await snapshot.close();
  }
}

/**
 * Diffs a snapshot file with a running Convex. Documents that only Convex has count as "added".
 * @throws if either cannot be read
 */
export async function diffSnapshotWithConvex(
  connection: Connection,
  path: string,
  side: CutoverSide,
  io: ConvexDependencies & { readonly progress?: ProgressReporter },
): Promise<readonly TableDiff[]> {
  const { instance, cli } = await createConvexClients(connection, side, io);
  await instance.version();
  await requireSafeSqliteTableScan(instance, io);
  return diffSnapshotWithInstanceExport(path, instance, cli, {
    folder: localDataPath(connection.env, "snapshots"),
    progress: io.progress,
    signal: io.signal,
  });
}
