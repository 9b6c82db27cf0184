/** Import mode: raises Postgres's `max_wal_size` for a bulk load, and suppresses the backup lag alert meanwhile. */
import { IMPORT_MAX_WAL_MIB } from "../../contracts/postgres";
import { Duration } from "../../contracts/units";
import { errorMessage } from "../../scripts/command/format";

/**
 * How long the backup lag alert stays suppressed each time import mode is switched on or renewed. The backup stream can
 * catch up in this time, and the suppression expires by itself if the operator's machine dies.
 */
export const BACKUP_LAG_ALERT_MUTE_DURATION = Duration.minutes(10);
const RENEWAL_INTERVAL = Duration.minutes(1);

export interface PostgresImportModeControl {
  /** Raises or resets `max_wal_size`. Switching on also suppresses the backup lag alert. Idempotent. */
  setImportMode(on: boolean): Promise<void>;
}

/** Returns the psql script that raises or resets `max_wal_size`, unless the operator set it with ALTER SYSTEM. */
export function buildImportModeSql(on: boolean): string {
  const stored = "SELECT FROM pg_file_settings WHERE name = 'max_wal_size' AND sourcefile LIKE '%.auto.conf'";
  const change = on
    ? `SELECT 'ALTER SYSTEM SET max_wal_size = ${IMPORT_MAX_WAL_MIB}' WHERE NOT EXISTS (${stored})`
    : `SELECT 'ALTER SYSTEM RESET max_wal_size' WHERE EXISTS (${stored} AND setting = '${IMPORT_MAX_WAL_MIB}')`;
  return `${change} \\gexec\nSELECT pg_reload_conf();`;
}

/**
 * Runs a bulk load with Postgres's `max_wal_size` raised (import mode). A failure to raise or reset it is only a
 * warning, so that trading is not halted for longer.
 */
export async function withPostgresImportMode<T>(
  storage: PostgresImportModeControl,
  say: (line: string) => void,
  load: () => Promise<T>,
): Promise<T> {
  const enter = (): Promise<void> =>
    storage
      .setImportMode(true)
      .catch((error: unknown) =>
        say(
          `Warning: Postgres could not be tuned for the import (max_wal_size), so the import may write more WAL and fire the backup lag alert: ${errorMessage(error)}`,
        ),
      );
  let entered = enter();
  await entered;
  const timer = setInterval(() => (entered = entered.then(enter)), RENEWAL_INTERVAL.milliseconds);
  try {
    return await load();
  } finally {
    clearInterval(timer);
    await entered;
    await leavePostgresImportMode(storage, say);
  }
}

export function leavePostgresImportMode(
  storage: PostgresImportModeControl,
  say: (line: string) => void,
): Promise<void> {
  return storage
    .setImportMode(false)
    .catch((error: unknown) =>
      say(
        `Warning: max_wal_size was not reset after the import, so Postgres may keep 8 GiB of WAL until its next restart: ${errorMessage(error)}\n` +
          "Fix: gvfx secrets restart gvfx-postgres",
      ),
    );
}
