import { RECOPIED_TAG, SNAPSHOT_TAG } from "../../contracts/backup";
import { VERIFIED_FILE_PREFIX } from "../../contracts/backup-rehearsal";
import { STREAM_SNAPSHOT_TAG } from "../../contracts/backup-stream";
import { loadShellScript } from "../shell-script";
import { RETENTION_PROGRAM, SNAPSHOT_TABLE_AWK } from "./backup-retention";

/** Shell functions that open a repository, and run restic within limits of time and disk space. */
export const REPOSITORY_ACCESS_FUNCTIONS: string = loadShellScript("constructs/jobs/backup/repository.sh", {
  SNAPSHOT_TAG,
  STREAM_SNAPSHOT_TAG,
  TABLE_PROGRAM: SNAPSHOT_TABLE_AWK,
});

/** Shell functions of the backup job's `restic` task that open, list, prune, check and copy the repositories. */
export const REPOSITORY_FUNCTIONS: string = [
  REPOSITORY_ACCESS_FUNCTIONS,
  loadShellScript("constructs/jobs/backup/locks.sh"),
  loadShellScript("constructs/jobs/backup/off-site.sh"),
  loadShellScript("constructs/jobs/backup/retention.sh", { VERIFIED_FILE_PREFIX, RETENTION_PROGRAM }),
  loadShellScript("constructs/jobs/backup/repository-check.sh", { RECOPIED_TAG }),
].join("");
