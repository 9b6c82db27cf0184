/** The `report` task of a test restore (rehearsal): runs the restore engine, and publishes the outcome. */
import { join } from "node:path";
import {
  REHEARSAL_JOB,
  REHEARSAL_STATUS_VARIABLE,
  REHEARSED_FILE_PREFIX,
  VERIFIED_FILE_PREFIX,
} from "../../contracts/backup-rehearsal";
import { recordRunOutcome } from "./outage-retry";
import { publishBackupRunOutcome, type BackupReportTaskCredentials } from "./publish";
import { rehearseRestore, type RehearsalOutcome, type RestoreRehearsalSettings } from "./rehearsal";
import type { BackupRunFolder, BackupStepContext, BackupReportTaskContext } from "./run";
import { replaceFileAtomically } from "./stream-files";

const MAX_REASON_LENGTH = 400;

/** Result of a test restore. `started` means that it was killed before finishing, so the next run repeats it. */
type Verdict = Exclude<RehearsalOutcome, { state: "empty" }> | { state: "started"; reason: string };

export async function reportRestoreRehearsal(
  run: BackupRunFolder,
  settings: RestoreRehearsalSettings,
  access: BackupReportTaskCredentials,
  context: BackupReportTaskContext,
): Promise<void> {
  const verified = await Promise.race([rehearseRestore(run, settings, context), context.ended]);
  // The `database` task ends on this file, and Nomad then stops this task.
  if (verified) run.write("outcome", "");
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

function describeEarlyEnd(run: BackupRunFolder): Verdict {
  const failure = run.read("failed")?.trim();
  if (failure) return { state: "failed", reason: failure };
  const task = run.read("fetched") === undefined ? "fetch" : "database";
  return { state: "started", reason: `${task}: it was killed or stopped, for example at its memory limit` };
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
