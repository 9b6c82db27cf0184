/** The rehearsal's last task: verifies the objects, deletes the restored copy, and publishes the outcome. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  REHEARSAL_JOB,
  REHEARSAL_STATUS_VARIABLE,
  REHEARSED_FILE_PREFIX,
  VERIFIED_FILE_PREFIX,
} from "../../contracts/backup-rehearsal";
import { describeError } from "../guardian/http";
import { sendAlertWithRetries, StatusVariable, type ReportTaskCredentials } from "./publish";
import { verifyRestoredObjects } from "./rehearsal-objects";
import type { BackupRunFolder, BackupSettings, BackupStepContext } from "./run";
import { replaceFileAtomically } from "./stream-files";

const MAX_REASON_LENGTH = 400;

export interface RehearsalSettings extends Pick<BackupSettings, "environment" | "namespace" | "alerts"> {
  /** Mount path of the backup volume. */
  volume: string;
}

type Verdict = { state: "passed"; recoveryPoint: string } | { state: "failed"; reason: string };
/** `started` (interrupted) and `empty` say nothing about the backup. The next run repeats the rehearsal. */
type Outcome = Verdict | { state: "started" | "empty" };

export async function reportRehearsal(
  run: BackupRunFolder,
  settings: RehearsalSettings,
  access: ReportTaskCredentials,
  context: BackupStepContext,
): Promise<void> {
  const plan = run.readKeyValues("plan");
  if (!plan) return context.log("no rehearsal was due");
  // Nomad restarts this task if it cannot publish. The copy is deleted by then, so the outcome is saved.
  const saved = run.read("outcome");
  const outcome: Outcome = saved ? JSON.parse(saved) : await decideOutcome(run, plan.previous, context.log);
  rmSync(run.path("restored"), { recursive: true, force: true });
  run.write("outcome", JSON.stringify(outcome));
  context.log(`${plan.repository}: ${JSON.stringify(outcome)}`);

  const record = (prefix: string, line: string): Promise<void> =>
    replaceFileAtomically(join(settings.volume, prefix + plan.repository), [Buffer.from(`${line}\n`)]);
  if (outcome.state === "passed") await record(VERIFIED_FILE_PREFIX, plan.run);
  if (outcome.state === "passed" || outcome.state === "failed")
    await publishVerdict(outcome, plan, settings, access, context);
  // This comes last, so that a rehearsal whose verdict was not published is repeated.
  await record(REHEARSED_FILE_PREFIX, `${plan.began} ${plan.run} ${outcome.state}`);
}

/** @param previous the state in which the repository's previous rehearsal ended */
async function decideOutcome(run: BackupRunFolder, previous: string, log: BackupStepContext["log"]): Promise<Outcome> {
  const failure = run.read("failed")?.trim();
  if (failure) return { state: "failed", reason: failure };
  if (run.read("recovered") === undefined)
    return previous === "started"
      ? { state: "failed", reason: "two rehearsals in a row were killed, for example at their memory limit" }
      : { state: "started" };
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
  settings: RehearsalSettings,
  access: ReportTaskCredentials,
  context: BackupStepContext,
): Promise<void> {
  const at = new Date(context.now()).toISOString();
  const results =
    verdict.state === "failed"
      ? { LastFailure: at, Failure: verdict.reason.slice(0, MAX_REASON_LENGTH) }
      : {
          LastSuccess: at,
          RecoveryPoint: verdict.recoveryPoint,
          Seconds: String(Math.round(context.now() / 1000 - Number(began))),
        };
  const variable = new StatusVariable({ ...settings, statusVariable: REHEARSAL_STATUS_VARIABLE }, access, context);
  const { before } = await variable.update((previous) => {
    const { [`${repository}Failure`]: _reason, [`${repository}LastFailure`]: _time, ...items } = previous;
    for (const [name, value] of Object.entries(results)) items[repository + name] = value;
    return { items };
  });

  const subject = `the restore rehearsal from the ${repository === "s3" ? "off-site" : "local"} repository`;
  const alert = (severity: string, summary: string): Promise<void> =>
    sendAlertWithRetries(settings, access, context, severity, summary, { source: REHEARSAL_JOB, repository });
  // A failure is alerted again only if its task or step differs. The details after those vary from run to run.
  const [current, previous] = [results.Failure, before[`${repository}Failure`]].map((text) =>
    text?.split(": ", 2).join(),
  );
  if (current === previous) return;
  if (results.Failure === undefined) await alert("info", `${subject} passes again`);
  else await alert("critical", `${subject} failed: ${results.Failure}. See docs/guides/rehearsals.md`);
}
