/** Evaluates the results of the restore rehearsals. Shared by the guardian and `gvfx status`. */
import type { BackupStatus } from "../../contracts/backup";
import {
  REHEARSED_REPOSITORIES,
  type RehearsalStatus,
  type RehearsedRepository,
} from "../../contracts/backup-rehearsal";
import { parsePastTime } from "../shared/clock-skew";

/**
 * Grace period before a restore rehearsal is overdue. Allows for the base backup, the hourly schedule, a throttled
 * restore and one retry.
 */
const GRACE_MS = 6 * 3_600_000;

export const RESTORE_REHEARSAL_DOCS_PATH = "docs/guides/backup.md#restore-rehearsals";
export const RESTORE_REHEARSAL_LABELS = { local: "local restore rehearsal", s3: "off-site restore rehearsal" } as const;

/** Milliseconds between the rehearsals of each configured repository. */
export type RestoreRehearsalIntervals = Readonly<Partial<Record<RehearsedRepository, number>>>;

export interface RestoreRehearsalAssessment {
  readonly repository: RehearsedRepository;
  /** `pending` means that no rehearsal has finished, and the first is not overdue. */
  readonly state: "passed" | "pending" | "failed" | "overdue";
  /** Whether a successful restore rehearsal is overdue. Can also be true if the last rehearsal failed. */
  readonly overdue: boolean;
  readonly lastSuccess?: string;
  /** Recovery point that the last successful restore rehearsal reached. */
  readonly recoveryPoint?: string;
  readonly problem?: string;
}

export function assessRestoreRehearsals(
  results: RehearsalStatus,
  { firstSuccess, firstCopy }: BackupStatus,
  intervals: RestoreRehearsalIntervals,
  now: number,
): RestoreRehearsalAssessment[] {
  return REHEARSED_REPOSITORIES.flatMap((repository): RestoreRehearsalAssessment[] => {
    const intervalMs = intervals[repository];
    if (intervalMs === undefined) return [];
    const lastSuccess = results[`${repository}LastSuccess`];
    const lastFailure = results[`${repository}LastFailure`];
    // Without a backup there is nothing to rehearse, and the missing backup has its own alert.
    const since = lastSuccess ?? (repository === "local" ? firstSuccess : firstCopy);
    const ageMs = now - parsePastTime(since, now);
    const overdue = since !== undefined && !(ageMs <= intervalMs + GRACE_MS);
    const common = { repository, overdue, lastSuccess, recoveryPoint: results[`${repository}RecoveryPoint`] };
    const title = `the ${RESTORE_REHEARSAL_LABELS[repository]}`;
    if (lastFailure) {
      const cause = results[`${repository}Failure`] ?? "no cause was recorded";
      return [{ ...common, state: "failed", problem: `${title} failed at ${lastFailure}: ${cause}` }];
    }
    if (!overdue) return [{ ...common, state: lastSuccess ? "passed" : "pending" }];
    const why = Number.isNaN(ageMs)
      ? `the recorded time ${since} is not in the past`
      : `none has passed since ${since}`;
    return [{ ...common, state: "overdue", problem: `${title} is overdue: ${why}, so a restore may fail` }];
  });
}
