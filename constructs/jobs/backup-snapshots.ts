import { BASE_TAG_PREFIXES, SNAPSHOT_TAG } from "../../contracts/backup";
import {
  CURRENT_STREAM_FILE,
  STREAM_FILES,
  STREAM_SNAPSHOT_TAG,
  STREAMS_FOLDER,
  TAG_PREFIXES,
} from "../../contracts/backup-stream";
import { loadShellScript } from "../shell-script";

/**
 * Shell functions of the backup job's `restic` task that store base backups and WAL streams as restic snapshots, and
 * link them with tags.
 */
export const SNAPSHOT_FUNCTIONS: string = loadShellScript("constructs/jobs/backup-snapshots.sh", {
  STREAMS_FOLDER,
  CURRENT_STREAM_FILE,
  IDENTITY_FILE: STREAM_FILES.identity,
  WAL_FOLDER: STREAM_FILES.wal,
  OBJECTS_FOLDER: STREAM_FILES.objects,
  MARK_FILE: STREAM_FILES.mark,
  BASE_FILE: STREAM_FILES.base,
  ENDED_FILE: STREAM_FILES.ended,
  SNAPSHOT_TAG,
  STREAM_SNAPSHOT_TAG,
  RUN_PREFIX: TAG_PREFIXES.run,
  STREAM_PREFIX: TAG_PREFIXES.stream,
  FROM_PREFIX: TAG_PREFIXES.from,
  BASE_PREFIX: TAG_PREFIXES.base,
  UNTIL_PREFIX: TAG_PREFIXES.until,
  STARTED_PREFIX: BASE_TAG_PREFIXES.started,
  SYSTEM_PREFIX: BASE_TAG_PREFIXES.system,
});
