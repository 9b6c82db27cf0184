/** Reads the warnings in the backup's status. */
import type { BackupStatus } from "../../contracts/backup";

/**
 * Splits a status's warnings. If the last successful run was on the data node, the first warning says so, and is
 * returned as `fallback`.
 */
export function splitBackupWarnings({ warning, node, dataNode }: BackupStatus): {
  fallback: string | undefined;
  others: string[];
} {
  const others = warning?.split("; ") ?? [];
  return { fallback: node !== undefined && node === dataNode ? others.shift() : undefined, others };
}
