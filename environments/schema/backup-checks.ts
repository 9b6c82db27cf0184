/** Validates the backup settings against each other and against the rest of the environment. */
import { STREAM_REPORT_SECONDS } from "../../contracts/backup-stream";
import { convertIntervalToCron } from "../../contracts/schedule";
import { Duration, Size } from "../../contracts/units";
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";
import { isDisposableEnvironment } from "../sandbox";

/** Minimum backup interval. With a shorter one, a backup would still be running when the next one starts. */
const SHORTEST_INTERVAL = Duration.minutes(5);
/**
 * Time allowed for the backup run that follows a failed one, when validating `lateAfter`. A longer backup interval
 * replaces this value, because a run's steps after copying the data may take a whole interval.
 */
const RETRY_RUN_ALLOWANCE = Duration.minutes(10);
/**
 * RPO for losing the data node while the continuous backup is not running. It must cover one backup interval plus the
 * time that a backup run needs to store its copy.
 */
const DATA_NODE_RPO = Duration.minutes(15);
const TIME_TO_STORE_RUN = Duration.minutes(5);
/** Minimum `maxSlotWal`: two WAL segments. With less, every switch to a new segment could break the WAL chain. */
const SMALLEST_SLOT_WAL = Size.mebibytes(32);
/**
 * Minimum `maxLag`: three status intervals of the backup stream. Its status may be one interval old, and one more
 * update may fail.
 */
const SHORTEST_LAG = Duration.seconds(3 * STREAM_REPORT_SECONDS);
const DAY = Duration.days(1);
const BACKUP_FIELD_PATH = "dataPlane.backup";

export function validateBackupSettings(env: Environment): ValidationFinding[] {
  const { vault } = env;
  const { backup } = env.dataPlane;
  const { clusterSnapshots } = backup;
  const findings: ValidationFinding[] = [...intervalFindings(backup), ...streamFindings(backup)];
  if (backup.objectRetention.milliseconds === 0 || backup.objectRetention.milliseconds % DAY.milliseconds !== 0)
    findings.push({
      path: `${BACKUP_FIELD_PATH}.objectRetention`,
      message: `${backup.objectRetention} is not a whole number of days, which the object store requires`,
      example: "30d",
    });
  if (backup.interval.isLongerThan(backup.checkEvery))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.checkEvery`,
      message: `${backup.checkEvery} is shorter than the interval ${backup.interval}: the check is part of a run`,
      example: "24h",
    });
  if (clusterSnapshots.vault?.permitted && !vault)
    findings.push({
      path: `${BACKUP_FIELD_PATH}.clusterSnapshots.vault`,
      message: "enables Vault snapshots, but the environment has no vault section; remove it",
    });
  if (clusterSnapshots.vault?.permitted && vault) {
    const { ca } = clusterSnapshots.vault;
    const path = `${BACKUP_FIELD_PATH}.clusterSnapshots.vault.ca`;
    if (ca && "file" in ca && !isDisposableEnvironment(env))
      findings.push({
        path: `${path}.file`,
        message:
          "is not allowed for real machines: their synth reads no files, to stay reproducible; set pem to the certificate's text",
      });
    if (ca && !vault.address.startsWith("https:"))
      findings.push({ path, message: `is given, but vault.address ${vault.address} is not https; remove it` });
  }
  return findings;
}

function streamFindings({
  interval,
  baseEvery,
  keepWal,
  maxSlotWal,
  maxLag,
}: Environment["dataPlane"]["backup"]): ValidationFinding[] {
  const findings: ValidationFinding[] = [];
  if (interval.isLongerThan(baseEvery))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.baseEvery`,
      message: `${baseEvery} is shorter than the interval ${interval}: a base backup is part of a run`,
      example: "24h",
    });
  if (baseEvery.isLongerThan(keepWal))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.keepWal`,
      message: `${keepWal} is shorter than baseEvery ${baseEvery}: a restore needs all WAL since its base backup`,
      example: baseEvery.toString(),
    });
  if (maxSlotWal.bytes < SMALLEST_SLOT_WAL.bytes)
    findings.push({
      path: `${BACKUP_FIELD_PATH}.maxSlotWal`,
      message: `${maxSlotWal} is less than two WAL segments (${SMALLEST_SLOT_WAL}): the WAL chain would break with a healthy receiver`,
      example: "4GiB",
    });
  if (SHORTEST_LAG.isLongerThan(maxLag))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.maxLag`,
      message: `${maxLag} is shorter than ${SHORTEST_LAG}: the stream reports every ${STREAM_REPORT_SECONDS} s, so one late report would trigger an alert`,
      example: "2m",
    });
  return findings;
}

function intervalFindings({ interval, keepLast, lateAfter }: Environment["dataPlane"]["backup"]): ValidationFinding[] {
  if (SHORTEST_INTERVAL.isLongerThan(interval))
    return [
      {
        path: `${BACKUP_FIELD_PATH}.interval`,
        message: `${interval} is shorter than ${SHORTEST_INTERVAL}: backups would overlap`,
        example: "10m",
      },
    ];
  try {
    convertIntervalToCron(interval);
  } catch (error) {
    return [{ path: `${BACKUP_FIELD_PATH}.interval`, message: (error as Error).message, example: "10m" }];
  }
  const findings: ValidationFinding[] = [];
  const needed = Math.ceil(DAY.milliseconds / interval.milliseconds);
  if (keepLast < needed)
    findings.push({
      path: `${BACKUP_FIELD_PATH}.keepLast`,
      message:
        `is ${keepLast}, which at one every ${interval} covers less than a day, after which the daily backups take over: ` +
        `an error noticed in the evening could not be rolled back to the morning; keep at least ${needed}`,
      example: needed,
    });
  if (interval.plus(TIME_TO_STORE_RUN).isLongerThan(DATA_NODE_RPO))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.interval`,
      message: `${interval} plus up to ${TIME_TO_STORE_RUN} to store a run exceeds the RPO of ${DATA_NODE_RPO} for losing the data node`,
      example: "10m",
    });
  const run = interval.isLongerThan(RETRY_RUN_ALLOWANCE) ? interval : RETRY_RUN_ALLOWANCE;
  const soonest = interval.times(2).plus(run);
  if (soonest.isLongerThan(lateAfter))
    findings.push({
      path: `${BACKUP_FIELD_PATH}.lateAfter`,
      message: `${lateAfter} is shorter than twice the interval ${interval} plus ${run} for a run: a single failed run would trigger an alert`,
      example: soonest.toString(),
    });
  return findings;
}
