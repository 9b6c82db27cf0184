/** Implements `--against SIDE` for validate and diff, which compares a snapshot file with a running Convex. */
import type { Connection } from "../../systems/connection";
import type { CutoverSide } from "../../systems/sides";
import type { Progress } from "../../command/progress";
import { openSnapshot } from "../snapshot/open";
import type { SnapshotReport, TableDiff } from "../snapshot/types";
import { diffWithInstance, compareWithInstance, type ComparisonReport } from "./comparison";
import { dataFolder, createConvexClients, type ConvexDependencies } from "./sides";

/** Compares an already validated snapshot with a running Convex. @throws if either cannot be read */
export async function compareSnapshotWithConvex(
  connection: Connection,
  report: SnapshotReport,
  side: CutoverSide,
  io: ConvexDependencies & { readonly progress?: Progress },
): Promise<ComparisonReport> {
  const { instance } = await createConvexClients(connection, side, io);
  await instance.version();
  const snapshot = await openSnapshot(report.path);
  try {
    return await compareWithInstance(report, snapshot, instance, {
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
  io: ConvexDependencies & { readonly progress?: Progress },
): Promise<readonly TableDiff[]> {
  const { instance, cli } = await createConvexClients(connection, side, io);
  await instance.version();
  return diffWithInstance(path, instance, cli, {
    folder: dataFolder(connection.env, "snapshots"),
    progress: io.progress,
    signal: io.signal,
  });
}
