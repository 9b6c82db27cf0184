/**
 * The backup job's `report` task, which ends every run, including a failed one. Records the outcome in a Nomad variable
 * for the guardian and the operator.
 */
import { sendHeartbeat } from "../shared/alert-destination";
import { tryParseJson } from "../shared/http";
import { describeError } from "../shared/errors";
import { recordRunOutcome } from "./outage-retry";
import { publishBackupRunOutcome, type BackupStatusVariableItems, type BackupReportTaskCredentials } from "./publish";
import type { BackupRunFolder, BackupSettings, BackupReportTaskContext } from "./run";
import {
  latestIsoTimestamp,
  newestRecoveryPoint,
  parseBackupSnapshotListing,
  findContinuousRecoveryWindowStart,
} from "./snapshot-table";
import { splitBackupWarnings } from "../shared/backup-warnings";

/**
 * Tolerated clock skew. A recovery point further in the future than this was recorded before the system clock was set
 * back.
 */
const MAX_CLOCK_SKEW_MS = 120_000;
const MAX_REASON_LENGTH = 400;
/** Placeholder for a restic repository id that an earlier release did not record in the status. */
const UNRECORDED_REPOSITORY_ID = "-";

interface RunOutcome {
  items: BackupStatusVariableItems;
  failure: string | undefined;
  warning: string | undefined;
}

/** The fields of the summary message of `restic backup --json` that the report reads. */
interface ResticSummary {
  snapshot_id?: string;
  total_bytes_processed?: number;
}

/** Computes the new backup status from the previous status and this run's step files. */
function computeRunOutcome(
  run: BackupRunFolder,
  previous: BackupStatusVariableItems,
  { now, copies, dataNode, backupNode }: Pick<BackupSettings, "copies" | "dataNode" | "backupNode"> & { now: number },
): RunOutcome {
  const at = new Date(now).toISOString();
  const before = withoutFutureTimes(previous, now);
  const table = (name: string) => parseBackupSnapshotListing(run.read(name), now + MAX_CLOCK_SKEW_MS);
  const checked = run.read("checked") === undefined ? before.checked : at;
  const line = (name: string) => run.read(name)?.trim();
  const summary: ResticSummary | undefined = tryParseJson(run.read("stored") ?? "");
  const node = line("node") ?? backupNode;
  const repository = line("repository") ?? "";
  const expected = expectedRepositories(before, dataNode, backupNode);
  const mismatch = repositoryMismatchMessage(run, expected[node], repository);
  const copied = copies ? (newestRecoveryPoint(table("copied")) ?? before.copied) : undefined;
  const isCopied = !copies || (run.read("copied") !== undefined && run.read("copy-failed") === undefined);
  const backlogBytes = isCopied ? undefined : line("backlog-bytes") || before.backlogBytes;
  const storageWarnings = [
    run.read("check-failed"),
    run.read("stream-warning"),
    copies ? run.read("copy-failed") : undefined,
  ];
  if (!summary?.snapshot_id || run.read("maintaining") !== undefined) {
    // A backup run whose base backup failed may still have stored a restic snapshot of the backup stream, and copied it
    // to S3.
    const failure = failureReason(run);
    const recoveryPoint = mismatch
      ? before.recoveryPoint
      : latestIsoTimestamp([before.recoveryPoint, newestRecoveryPoint(table("local"))]);
    const warning = joinWarnings(storageWarnings)
      ? joinWarnings([splitBackupWarnings(before).fallback, ...storageWarnings])
      : before.warning;
    return {
      items: omitUndefined({
        ...before,
        recoveryPoint,
        copied,
        backlogBytes,
        checked,
        warning,
        lastFailure: at,
        failure,
      }),
      failure,
      warning,
    };
  }
  // If this run used an unexpected restic repository, keep the expected id in the status, so that the next run detects
  // the mismatch too.
  if (mismatch)
    return {
      items: { ...before, repository: before.repository ?? "unknown", lastFailure: at, failure: mismatch },
      failure: mismatch,
      warning: undefined,
    };
  const fallback =
    node === dataNode
      ? `the run was on the data node, because ${backupNode} is unavailable: there is no continuous backup, ` +
        `and ${copies ? "only S3 holds a backup" : "no backup is"} outside ${dataNode}`
      : undefined;
  const warning = joinWarnings([fallback, ...storageWarnings, run.read("warnings")]);
  const snapshots = table("local");
  const stream = line("stream");
  const items = omitUndefined({
    ...before,
    recoveryPoint: line("point"),
    lastSuccess: at,
    snapshot: summary.snapshot_id,
    bytes: run.read("base-summary") === undefined ? before.bytes : String(summary.total_bytes_processed ?? 0),
    seconds: String(Math.round(now / 1000 - Number(line("began")))),
    repository,
    repositories: Object.entries({ ...expected, [node]: repository })
      .map((entry) => entry.join("="))
      .join(" "),
    node,
    dataNode,
    base: latestIsoTimestamp(snapshots.map(({ started }) => started)),
    // A run on the data node cannot see the backup node's stream, which continues when that node returns.
    ...(!fallback && { stream, recoverableFrom: stream && findContinuousRecoveryWindowStart(snapshots, stream) }),
    warning,
    copied,
    backlogBytes,
    checked,
    firstSuccess: before.firstSuccess ?? at,
    firstCopy: copied && (before.firstCopy ?? at),
  });
  return { items, failure: undefined, warning };
}

function joinWarnings(texts: readonly (string | undefined)[]): string | undefined {
  const lines = texts.flatMap((text) => (text ?? "").split("\n")).filter(Boolean);
  return [...new Set(lines)].join("; ").slice(0, MAX_REASON_LENGTH) || undefined;
}

/**
 * Corrects a backup status written before the clock stepped back. Future run and check times are set to just before
 * `now`. Future recovery points are removed, because they would look fresh while backups fail.
 */
function withoutFutureTimes(status: BackupStatusVariableItems, now: number): BackupStatusVariableItems {
  const items = { ...status };
  for (const name of ["lastSuccess", "lastFailure", "checked", "firstSuccess", "firstCopy"])
    if (Date.parse(items[name]) >= now) items[name] = new Date(now - 1).toISOString();
  for (const name of ["recoveryPoint", "copied", "base"])
    if (Date.parse(items[name]) > now + MAX_CLOCK_SKEW_MS) delete items[name];
  return items;
}

function omitUndefined(items: Record<string, string | undefined>): BackupStatusVariableItems {
  return Object.fromEntries(
    Object.entries(items).filter(([, value]) => value !== undefined),
  ) as BackupStatusVariableItems;
}

/**
 * Returns the expected restic repository id for each node that has stored a backup. Returns none after the data node
 * has changed, because a node may have been replaced. Earlier releases recorded only the backup node's id, or no id.
 */
function expectedRepositories(
  before: BackupStatusVariableItems,
  dataNode: string,
  backupNode: string,
): Record<string, string> {
  if (!before.lastSuccess || (before.dataNode ?? dataNode) !== dataNode) return {};
  if (before.repositories) return Object.fromEntries(before.repositories.split(" ").map((entry) => entry.split("=")));
  return { [backupNode]: before.repository ?? UNRECORDED_REPOSITORY_ID };
}

/**
 * Returns a failure message if this run used a different restic repository than the node's earlier runs, for example
 * because the disk is not mounted. Returns undefined if the operator has accepted the new repository.
 */
function repositoryMismatchMessage(
  run: BackupRunFolder,
  expected: string | undefined,
  repository: string,
): string | undefined {
  if (expected === undefined || expected === repository || run.read("accepted") !== undefined) return undefined;
  if (expected === UNRECORDED_REPOSITORY_ID && run.read("new-repository") === undefined) return undefined;
  return (
    `the repository on the volume gvfx-backup is not the one that earlier runs used ` +
    `(it is ${repository.slice(0, 8) || "unknown"}, it was ${expected.slice(0, 8)}): ` +
    `the disk is not mounted, or was replaced. Mount it. If it was replaced, accept the new one: touch accept-repository in the volume's folder (docs/guides/backup.md)`
  );
}

function failureReason(run: BackupRunFolder): string {
  const recordedFailure = run.read("failed")?.trim();
  if (recordedFailure) return recordedFailure.slice(0, MAX_REASON_LENGTH);
  const killed = (when: string, task: string): string =>
    `the run was killed or stopped ${when}: see the log of the task ${task}`;
  if (run.read("maintaining") !== undefined) return killed("during the off-site copy, retention or check", "restic");
  if (run.read("plan") === undefined) return killed("before it stored anything", "restic or collect");
  if (run.read("dumped") === undefined) return killed("while it copied Postgres", "database");
  if (run.read("collected") === undefined) return killed("while it copied the objects", "collect");
  return killed("while it stored the base backup", "restic");
}

/**
 * Waits for the backup run to end, then updates the backup status and sends the heartbeat.
 * @throws Error if Nomad did not store the status, so that the guardian reports the run as failed
 */
export async function reportBackupRunWhenEnded(
  run: BackupRunFolder,
  settings: BackupSettings,
  access: BackupReportTaskCredentials,
  runtime: BackupReportTaskContext,
): Promise<void> {
  await runtime.ended;
  const { before, after } = await publishBackupRunOutcome(settings, access, runtime, (previous) => {
    const outcome = computeRunOutcome(run, previous, { ...settings, now: runtime.now() });
    const { failure, warning } = outcome;
    recordRunOutcome(settings.volume, "backup", failure !== undefined);
    const summary = failure ? `the backup failed: ${failure}` : `the backup is incomplete: ${warning}`;
    const alert = { source: "gvfx-backup", severity: failure ? "critical" : "warning", summary };
    return { ...outcome, ...((failure ?? warning) && { alert }) };
  });
  const { failure, warning, items } = after;
  if (failure === undefined && items.recoveryPoint !== before.recoveryPoint)
    await sendHeartbeat(settings.alerts, access.alertSecrets).catch((error) =>
      runtime.log(`the dead man's heartbeat cannot be sent: ${describeError(error)}`),
    );
  runtime.log(
    failure === undefined
      ? `stored as ${items.snapshot}, recovery point ${items.recoveryPoint}${warning ? `; ${warning}` : ""}`
      : `failed: ${failure}`,
  );
}
