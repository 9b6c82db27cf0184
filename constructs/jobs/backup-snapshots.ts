import {
  CURRENT_STREAM_FILE,
  IMPORT_LAG_DEADLINE_FILE,
  STREAM_FILES,
  STREAMS_FOLDER,
} from "../../contracts/backup-stream";
import { loadShellScript } from "../shell-script";
import { RESTIC_TAGS_BY_PLACEHOLDER } from "./backup-retention";

/**
 * Shell functions of the backup job's `restic` task that store base backups and WAL streams as restic snapshots, and
 * link them with tags.
 */
export const SNAPSHOT_FUNCTIONS: string = loadShellScript("constructs/jobs/backup/snapshots.sh", {
  IMPORT_UNTIL_FILE: IMPORT_LAG_DEADLINE_FILE,
  STREAMS_FOLDER,
  CURRENT_STREAM_FILE,
  IDENTITY_FILE: STREAM_FILES.identity,
  WAL_FOLDER: STREAM_FILES.wal,
  OBJECTS_FOLDER: STREAM_FILES.objects,
  MARK_FILE: STREAM_FILES.mark,
  BASE_FILE: STREAM_FILES.base,
  ENDED_FILE: STREAM_FILES.ended,
  ...RESTIC_TAGS_BY_PLACEHOLDER,
});
