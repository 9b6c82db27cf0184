/** Facts about the Postgres server that its job, the deploy and doctor share. */

/** Shell command that prints the major version of an image's server, as in the file PG_VERSION. */
export const MAJOR_VERSION_COMMAND = String.raw`postgres --version | sed 's/^[^0-9]*\([0-9]*\).*/\1/'`;

/**
 * File in Postgres's data folder that holds the collation version of the image that wrote the data. Postgres records
 * that version too, but reports a mismatch only after it has started, and only as a warning.
 */
export const COLLATION_VERSION_FILE = "gvfx-collation";

/** SQL that lists the databases whose recorded collation version is not the image's, or returns NULL. */
export const STALE_COLLATIONS_QUERY =
  "SELECT string_agg(datname, ', ' ORDER BY datname) FROM pg_database " +
  "WHERE datallowconn AND datcollversion IS DISTINCT FROM pg_database_collation_actual_version(oid)";

export const UPGRADE_GUIDE = "docs/guides/maintenance.md#another-major-or-collation-version";
export const REINDEX_GUIDE = "docs/guides/maintenance.md#rebuild-the-indexes";

/** Connection pool size of each backend job's process, as in the app's own deployment. */
export const BACKEND_JOB_DB_POOL_SIZE = 2;

/**
 * `max_wal_size` during a Convex import: with fewer checkpoints, Postgres logs far fewer full-page images. The unusual
 * value distinguishes it from an operator's own setting.
 */
export const IMPORT_MAX_WAL_MIB = 8191;
