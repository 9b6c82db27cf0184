/**
 * Results of the automatic restore rehearsals. gvfx-backup-rehearsal writes them; `status`, the guardian and the
 * backup's retention read them.
 */

export const REHEARSAL_JOB = "gvfx-backup-rehearsal";

/** The restic repositories that get restore tests (rehearsals): the one on the backup node, and the off-site copy. */
export const REHEARSED_REPOSITORIES = ["local", "s3"] as const;
export type RehearsedRepository = (typeof REHEARSED_REPOSITORIES)[number];

/** Nomad variable that holds the RehearsalStatus. */
export const REHEARSAL_STATUS_VARIABLE = "gvfx/backup/rehearsal";

/** Results of the restore tests (rehearsals) of one restic repository. Times are ISO 8601. */
interface RehearsalResults {
  /** End time of the latest successful rehearsal. */
  readonly LastSuccess: string;
  /** Recovery point that the latest successful rehearsal restored. */
  readonly RecoveryPoint: string;
  /** Duration of the latest successful rehearsal, in seconds. */
  readonly Seconds: string;
  /** End time of the latest rehearsal, if it failed. Removed by the next successful rehearsal. */
  readonly LastFailure: string;
  /** One-line cause of the failure at `LastFailure`. Removed by the next successful rehearsal. */
  readonly Failure: string;
}

/** Items of REHEARSAL_STATUS_VARIABLE, such as `localLastSuccess` and `s3Failure`. */
export type RehearsalStatus = { readonly [Item in `${RehearsedRepository}${keyof RehearsalResults}`]?: string };

/**
 * Prefix of the files `verified-local` and `verified-s3` on the backup volume. Each holds the run id of the newest base
 * backup that passed a rehearsal from that repository.
 */
export const VERIFIED_FILE_PREFIX = "verified-";

/**
 * Prefix of the files `rehearsed-local` and `rehearsed-s3` on the backup volume, which determine when the next restore
 * test is due. Each holds the latest test's start in Unix seconds, its base backup's run id, and `started`, `passed`,
 * `failed` or `empty`.
 */
export const REHEARSED_FILE_PREFIX = "rehearsed-";

/**
 * File on the backup volume with which the operator requests a restore test of the local and the off-site repository.
 */
export const REHEARSAL_DUE_FILE = "rehearsal-due";
