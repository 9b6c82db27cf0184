/** `--against SIDE` of validate and diff: opens the side, the snapshot, and compares. */
import type { Connection } from "../../systems/connection";
import type { Side } from "../../systems/sides";
import type { Progress } from "../../command/progress";
import { openSnapshot } from "../snapshot/open";
import type { SnapshotReport, TableDiff } from "../snapshot/types";
import { diffAgainst, validateAgainst, type AgainstReport } from "./against";
import { dataFolder, openSide, type ConvexDependencies } from "./sides";

/** A snapshot that was checked offline already, against a running Convex. @throws when either cannot be read */
export async function validateFileAgainst(
  connection: Connection,
  report: SnapshotReport,
  side: Side,
  io: ConvexDependencies & { readonly progress?: Progress },
): Promise<AgainstReport> {
  const { instance } = await openSide(connection, side, io);
  await instance.version();
  const snapshot = await openSnapshot(report.path);
  try {
    return await validateAgainst(report, snapshot, instance, {
      criticalTables: connection.env.dataMove.criticalTables,
      progress: io.progress,
      signal: io.signal,
    });
  } finally {
    await snapshot.close();
  }
}

/** What a running Convex has in addition to the snapshot is "added". @throws when either cannot be read */
export async function diffFileAgainst(
  connection: Connection,
  path: string,
  side: Side,
  io: ConvexDependencies & { readonly progress?: Progress },
): Promise<readonly TableDiff[]> {
  const { instance, cli } = await openSide(connection, side, io);
  await instance.version();
  return diffAgainst(path, instance, cli, {
    folder: dataFolder(connection.env, "snapshots"),
    progress: io.progress,
    signal: io.signal,
  });
}
