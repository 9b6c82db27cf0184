/** The `report` task of a test restore (rehearsal): verifies the restored MinIO objects, and publishes the outcome. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  REHEARSAL_JOB,
  REHEARSAL_STATUS_VARIABLE,
  REHEARSED_FILE_PREFIX,
  VERIFIED_FILE_PREFIX,
} from "../../contracts/backup-rehearsal";
import { describeError } from "../shared/errors";
import { recordRunOutcome } from "./outage-retry";
import { publishBackupRunOutcome, type BackupReportTaskCredentials } from "./publish";
import { verifyRestoredObjects } from "./rehearsal-objects";
import type { BackupRunFolder, BackupSettings, BackupStepContext, BackupReportTaskContext } from "./run";
import { replaceFileAtomically } from "./stream-files";

const MAX_REASON_LENGTH = 400;
const POLL_INTERVAL_MS = 500;

export type RestoreRehearsalSettings = Pick<BackupSettings, "environment" | "namespace" | "alerts" | "volume">;

/** Result of a test restore. `started` means that it was killed before finishing, so the next run repeats it. */
type Verdict = { state: "passed"; recoveryPoint: string } | { state: "failed" | "started"; reason: string };
/** Outcome of a test restore. `empty` (the backup predates Convex's first start) is neither a pass nor a failure. */
type Outcome = Verdict | { state: "empty" };

export async function reportRestoreRehearsal(
  run: BackupRunFolder,
  settings: RestoreRehearsalSettings,
  access: BackupReportTaskCredentials,
  context: BackupReportTaskContext,
): Promise<void> {
  const verified = await Promise.race([verifyOnceRecovered(run, context.log), context.ended]);
  await context.ended;
  if (run.read("not-due") !== undefined) return context.log("no rehearsal was due");
  // Attribute a run that ended before it selected a restic repository to the local one, which always exists.
  const plan = run.readKeyValues("plan") ?? { repository: "local", run: "-", began: "0" };
  const outcome = verified ?? describeEarlyEnd(run);
  context.log(`${plan.repository}: ${JSON.stringify(outcome)}`);

  const record = (prefix: string, line: string): Promise<void> =>
    replaceFileAtomically(join(settings.volume, prefix + plan.repository), [Buffer.from(`${line}\n`)]);
  if (outcome.state === "passed") await record(VERIFIED_FILE_PREFIX, plan.run);
  if (outcome.state !== "empty") await publishVerdict(outcome, plan, settings, access, context);
  // Record the test restore as done only after publishing its result, so that it is repeated if publishing fails.
  await record(REHEARSED_FILE_PREFIX, `${plan.began} ${plan.run} ${outcome.state}`);
}

/** Waits for the restored Postgres, verifies the objects, and writes the result for the waiting `database` task. */
async function verifyOnceRecovered(run: BackupRunFolder, log: BackupStepContext["log"]): Promise<Outcome> {
  while (run.read("recovered") === undefined) await sleep(POLL_INTERVAL_MS);
  const outcome = await verifyObjects(run, log);
  run.write("outcome", JSON.stringify(outcome));
  return outcome;
}

function describeEarlyEnd(run: BackupRunFolder): Verdict {
  const failure = run.read("failed")?.trim();
  if (failure) return { state: "failed", reason: failure };
  const task = run.read("fetched") === undefined ? "fetch" : "database";
  return { state: "started", reason: `${task}: it was killed or stopped, for example at its memory limit` };
}

async function verifyObjects(run: BackupRunFolder, log: BackupStepContext["log"]): Promise<Outcome> {
  try {
    const { isEmpty, problems, recoveryPoint } = await verifyRestoredObjects(run.path("restored"));
    if (isEmpty) return { state: "empty" };
    if (problems.length === 0) return { state: "passed", recoveryPoint };
    for (const problem of problems) log(problem);
    return { state: "failed", reason: problems[0] + (problems.length > 1 ? `, and ${problems.length - 1} more` : "") };
  } catch (error) {
    return { state: "failed", reason: `the objects cannot be verified: ${describeError(error)}` };
  }
}

async function publishVerdict(
  verdict: Verdict,
  { repository, began }: Record<string, string>,
  settings: RestoreRehearsalSettings,
  access: BackupReportTaskCredentials,
  context: BackupStepContext,
): Promise<void> {
  const at = new Date(context.now()).toISOString();
  const results =
    verdict.state !== "passed"
      ? { LastFailure: at, Failure: verdict.reason.slice(0, MAX_REASON_LENGTH) }
      : {
          LastSuccess: at,
          RecoveryPoint: verdict.recoveryPoint,
          Seconds: String(Math.round(context.now() / 1000 - Number(began))),
        };
  const subject = `the restore rehearsal from the ${repository === "s3" ? "off-site" : "local"} repository`;
  const summary = `${subject} failed: ${results.Failure}. See docs/guides/backup.md#restore-rehearsals`;
  const alert =
    results.Failure === undefined ? undefined : { source: REHEARSAL_JOB, severity: "critical", summary, repository };
  recordRunOutcome(settings.volume, `rehearsal-${repository}`, alert !== undefined);
  await publishBackupRunOutcome(
    { ...settings, statusVariable: REHEARSAL_STATUS_VARIABLE },
    access,
    context,
    (previous) => {
      const { [`${repository}Failure`]: _reason, [`${repository}LastFailure`]: _time, ...items } = previous;
      for (const [name, value] of Object.entries(results)) items[repository + name] = value;
      return { items, alert };
    },
  );
}
