/** Measures a data move's resource usage on the lab's data node: Postgres's disk space and WAL, and Convex's memory. */
import { toConvexDatabaseName } from "../../constructs/jobs/postgres";
import { containerName } from "../constructs/names";
import { sh } from "../../contracts/shell";
import { quoteSqlLiteral } from "../../contracts/sql";
import type { Environment } from "../../environments/schema";
import { formatBytes, formatColumns } from "../../scripts/command/format";
import {
  IMPORT_DISK_BYTES_COEFFICIENTS,
  estimateSecondsOrBytesFromDataSize,
} from "../../migration/convex/reference-figures";
import { type ConvexDataSize } from "../../migration/convex/size";
import { run } from "../../scripts/systems/run";

interface DataNodeUsage {
  readonly databaseBytes: number;
  /** Total WAL that Postgres has written. */
  readonly walBytes: number;
  /** Peak resident memory of Convex's processes since its last start. */
  readonly convexPeakBytes: number;
}

export async function readDataNodeUsage({ dataPlane }: Environment): Promise<DataNodeUsage> {
  const sql = `SELECT pg_database_size(${quoteSqlLiteral(toConvexDatabaseName(dataPlane.convexInstance))}), pg_current_wal_lsn() - '0/0'`;
  // Nomad names a container after its task and its allocation's id.
  const script = sh`set -eu
container() { docker ps --format '{{.Names}}' | grep -E "^$1-[0-9a-f-]{36}$"; }
docker exec "$(container postgres)" psql -U postgres -XAtq -F ' ' -c "${sql}"
for pid in $(docker top "$(container convex)" -o pid | tail -n +2); do cat "/proc/$pid/status"; done |
  awk '$1 == "VmHWM:" { kib += $2 } END { print kib }'`;
  const { output } = await run("docker", ["exec", containerName(dataPlane.node), "sh", "-c", script]);
  const [databaseBytes, walBytes, peakKib] = output.trim().split(/\s+/).map(Number);
  if (!(databaseBytes > 0 && walBytes > 0 && peakKib > 0))
    throw new Error(`unexpected output from measuring the data node's usage: ${output}`);
  return { databaseBytes, walBytes, convexPeakBytes: 1024 * peakKib };
}

export function formatConvexImportResourceUsage(
  size: ConvexDataSize,
  importSeconds: number,
  before: DataNodeUsage,
  after: DataNodeUsage,
): string[] {
  const { convexBytes, fileBytes, documents, indexEntries } = size;
  const perSecond = (amount: number): number => Math.round(amount / importSeconds);
  const row = (what: string, bytes: number): string[] => [
    what,
    formatBytes(bytes),
    ...[convexBytes, convexBytes - fileBytes].map((of) => (of > 0 ? (bytes / of).toFixed(2) : "-")),
  ];
  const rows = [
    ["", "total", "per exported byte", "per byte of documents"],
    row("Convex's database grew", after.databaseBytes - before.databaseBytes),
    row("  predicted", estimateSecondsOrBytesFromDataSize(IMPORT_DISK_BYTES_COEFFICIENTS.database, size)),
    row("WAL written", after.walBytes - before.walBytes),
    row("  predicted", estimateSecondsOrBytesFromDataSize(IMPORT_DISK_BYTES_COEFFICIENTS.wal, size)),
  ];
  return [
    `Exported: ${convexBytes} bytes, ${fileBytes} of them files; ${documents} documents; ${indexEntries} index entries`,
    `Import rate: ${formatBytes(perSecond(convexBytes))}/s, ${perSecond(documents)} documents/s, ${perSecond(indexEntries)} index entries/s`,
    ...formatColumns(rows, (column) => column > 0),
    `Convex's database: ${formatBytes(before.databaseBytes)} before, ${formatBytes(after.databaseBytes)} after`,
    `Convex's peak memory: ${formatBytes(before.convexPeakBytes)} before, ${formatBytes(after.convexPeakBytes)} after`,
  ];
}
