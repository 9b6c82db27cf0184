/**
 * The awk programs that decide which restic snapshots to keep. They use awk because not every restic image has jq. They
 * do not read the clock, so retention depends solely on the repository's contents.
 */
import { BASE_BACKUP_TAG_PREFIXES, RECOPIED_TAG, RETENTION_TAG_PREFIXES, SNAPSHOT_TAG } from "../../contracts/backup";
import { STREAM_SNAPSHOT_TAG, RESTIC_STREAM_TAG_PREFIXES } from "../../contracts/backup-stream";
import { loadShellScript } from "../shell-script";

/** An awk function that converts an RFC 3339 timestamp to Unix seconds. */
const AWK_EPOCH_FUNCTION = `function epoch(text,   year, month, days, zone, offset) {
  year = substr(text, 1, 4) + 0
  month = substr(text, 6, 2) + 0
  if (month < 3) { year -= 1; month += 12 }
  days = 365 * year + int(year / 4) - int(year / 100) + int(year / 400) + int((153 * (month - 3) + 2) / 5) + substr(text, 9, 2) - 719469
  zone = substr(text, length(text) - 5)
  offset = zone ~ /^[-+]/ ? (substr(zone, 1, 1) == "-" ? -1 : 1) * (substr(zone, 2, 2) * 3600 + substr(zone, 5, 2) * 60) : 0
  match(text, /:[0-9][0-9]:[0-9.]+/)
  return days * 86400 + substr(text, 12, 2) * 3600 + substr(text, 15, 2) * 60 + substr(text, 18, RLENGTH - 4) - offset
}
`;

/** Maps placeholder names in the backup's shell scripts to the restic snapshot tags and tag prefixes that fill them. */
export const RESTIC_TAGS_BY_PLACEHOLDER: Readonly<Record<string, string>> = {
  SNAPSHOT_TAG,
  STREAM_SNAPSHOT_TAG,
  RUN_PREFIX: RESTIC_STREAM_TAG_PREFIXES.run,
  STREAM_PREFIX: RESTIC_STREAM_TAG_PREFIXES.stream,
  FROM_PREFIX: RESTIC_STREAM_TAG_PREFIXES.from,
  BASE_PREFIX: RESTIC_STREAM_TAG_PREFIXES.base,
  UNTIL_PREFIX: RESTIC_STREAM_TAG_PREFIXES.until,
  STARTED_PREFIX: BASE_BACKUP_TAG_PREFIXES.started,
  SYSTEM_PREFIX: BASE_BACKUP_TAG_PREFIXES.system,
  STEP_PREFIX: RESTIC_STREAM_TAG_PREFIXES.step,
  ORDER_PREFIX: RETENTION_TAG_PREFIXES.order,
  CONTENT_PREFIX: RETENTION_TAG_PREFIXES.content,
  VERIFIED_LOCAL_PREFIX: RETENTION_TAG_PREFIXES.verifiedLocal,
  VERIFIED_S3_PREFIX: RETENTION_TAG_PREFIXES.verifiedS3,
  FALLBACK_PREFIX: RETENTION_TAG_PREFIXES.fallback,
};

/** An awk program that converts `restic snapshots --json` into a table with one row per snapshot. */
export const SNAPSHOT_TABLE_AWK: string =
  AWK_EPOCH_FUNCTION +
  loadShellScript("constructs/jobs/backup/table.awk", {
    ...RESTIC_TAGS_BY_PLACEHOLDER,
    RECOPIED_TAG,
  });

/** An awk program that reads the snapshot table, newest first, and prints the rows that the retention policy keeps. */
export const RETENTION_PROGRAM: string = AWK_EPOCH_FUNCTION + loadShellScript("constructs/jobs/backup/retention.awk");
