import { SNAPSHOT_TAG } from "../../contracts/backup";
import { STREAM_SNAPSHOT_TAG } from "../../contracts/backup-stream";
import { loadShellScript } from "../shell-script";
import { RETENTION_PROGRAM, TABLE_PROGRAM } from "./backup-retention";

/** Shell functions of the backup job's `restic` task that open, list, prune, check and copy the repositories. */
export const REPOSITORY_FUNCTIONS: string = loadShellScript("constructs/jobs/backup-repository.sh", {
  SNAPSHOT_TAG,
  STREAM_SNAPSHOT_TAG,
  TABLE_PROGRAM,
  RETENTION_PROGRAM,
});
