/** Recovers a restored database: Postgres must reach the recovery target, read every row, and find no corruption. */
import { NO_CHECKSUMS_NOTE } from "../../contracts/backup";
import { parseFingerprint, type DatabaseFingerprint } from "./fingerprint";
import type { RestoreHost } from "./host";
import { VerificationFailed } from "./verification-failed";
import type { WalReplayEnd } from "./wal-replay";

export interface DatabaseRecoverySettings {
  /** Name of Convex's database. */
  readonly convexDatabase: string;
  /** Timeout for Postgres to replay the WAL. @default RECOVERY_SECONDS */
  readonly recoverySeconds?: number;
  /** Whether pg_amcheck also verifies that each row is indexed, which is slower. @default false */
  readonly checksRowsAreIndexed?: boolean;
}

export interface DatabaseVerificationResult extends DatabaseFingerprint {
  /** Findings of pg_amcheck and pg_checksums. */
  readonly corruption: readonly string[];
  /** Errors from queries of the restored tables. If there are any, the row counts and hashes are incomplete. */
  readonly unreadable: readonly string[];
  /** Whether the cluster has data checksums. */
  readonly checksums: boolean;
}

/** Recovery replays the WAL of up to one base backup interval (`baseEvery`), at tens of megabytes per second. */
const RECOVERY_SECONDS = 3_600;

/** Server settings for the recovery. Passed on the command line, so that none persists in the restored folder. */
const POSTGRES_SETTINGS = [
  // For the verification's queries. The Nomad job has its own setting.
  "shared_buffers=64MB",
  "archive_mode=off",
  "autovacuum=off",
  // Skip fsync during recovery: the restored folder is synced once, before it is marked as verified.
  "fsync=off",
  // All WAL is already in pg_wal. Recovery ends on a new timeline, so new WAL cannot be confused with the old
  // timeline's.
  "restore_command=false",
  "recovery_target_timeline=current",
  "recovery_target_action=promote",
  "wal_recycle=off",
  // Disable hot standby, which would require max_connections and other limits to be at least the primary's highest
  // values.
  "hot_standby=off",
];

/**
 * Starts Postgres on a restored volume, replays the WAL, reads every row, checks pages and indexes, and stops it cleanly.
 * @param volume recovery modifies its pgdata
 * @param end recovery target, which Postgres must reach in order to start. Without one, it replays the base backup's WAL
 * @throws VerificationFailed if Postgres rejects the files
 */
export async function recoverDatabase(
  host: RestoreHost,
  volume: string,
  { convexDatabase, recoverySeconds = RECOVERY_SECONDS, checksRowsAreIndexed }: DatabaseRecoverySettings,
  end?: WalReplayEnd,
): Promise<DatabaseVerificationResult> {
  const target = !end ? [] : end.lsn ? [`recovery_target_lsn=${end.lsn}`] : ["recovery_target=immediate"];
  const lines = await host.runInPostgresImage("recover", volume, {
    SERVER_OPTIONS: [...POSTGRES_SETTINGS, ...target].map((setting) => `-c ${setting}`).join(" "),
    RECOVERY_SECONDS: String(recoverySeconds),
    AMCHECK_OPTIONS: checksRowsAreIndexed ? "--heapallindexed" : "",
    CONVEX_DATABASE: convexDatabase,
  });
  const prefixes = ["refused ", "corrupt ", "unreadable ", "note "];
  const [refused, corruption, unreadable, notes] = prefixes.map((prefix) =>
    lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length).trim()),
  );
  if (refused.length > 0) throw new VerificationFailed([...refused, ...corruption]);
  const fingerprint = parseFingerprint(lines.filter((line) => !prefixes.some((prefix) => line.startsWith(prefix))));
  return { ...fingerprint, corruption, unreadable, checksums: !notes.includes(NO_CHECKSUMS_NOTE) };
}
