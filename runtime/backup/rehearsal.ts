/**
 * Drives the restore engine (runtime/restore) in the rehearsal job. Only the `report` task's image has Bun, so the
 * engine runs there. It exchanges numbered step files with the `fetch` and `database` tasks, which have the tools.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { RESTIC_STREAM_TAG_PREFIXES } from "../../contracts/backup-stream";
import { sh } from "../../contracts/shell";
import { REMOVE_WORK_FOLDER, type RestoreHost } from "../restore/host";
import { createRecoveryOperations, type RecoverySettings } from "../restore/operations";
import { findNewestRestorePoint } from "../restore/points";
import { recoveryTargetTime, type RestorePoint } from "../restore/restore-point";
import { catalogSnapshots, findTagValue, parseSnapshots } from "../restore/snapshots";
import { listRecoverySteps, performRecoveryStep, type RecoveryFindings } from "../restore/steps";
import { VerificationFailed } from "../restore/verification-failed";
import { describeError } from "../shared/errors";
import type { BackupRunFolder, BackupSettings, BackupStepContext } from "./run";

const POLL_INTERVAL_MS = 50;
/** A time that is later than the present by more than this was left by a clock step. */
const CLOCK_TOLERANCE_MS = 1_000;

/** Gives a script the shell that RestoreHost.run promises. */
const SCRIPT_PRELUDE = sh`set -eu
export LC_ALL=C
fail() { printf '%s\\n' "$*" >&2; exit 1; }
trap ${REMOVE_WORK_FOLDER} EXIT
`;

export type RestoreRehearsalSettings = Pick<BackupSettings, "environment" | "namespace" | "alerts" | "volume"> &
  Pick<RecoverySettings, "convexDatabase" | "recoverySeconds">;

/** `empty` (the backup predates Convex's first start) is neither a pass nor a failure. */
export type RehearsalOutcome =
  { state: "passed"; recoveryPoint: string } | { state: "failed"; reason: string } | { state: "empty" };

/** Never settles if no rehearsal is due, or if another task fails or is killed. */
export async function rehearseRestore(
  run: BackupRunFolder,
  settings: RestoreRehearsalSettings,
  { now, log }: BackupStepContext,
): Promise<RehearsalOutcome> {
  const found: RecoveryFindings = { files: undefined, fingerprint: undefined, damage: [] };
  try {
    const point = await chooseUntilFetched(run, settings.namespace, now);
    const operations = createRecoveryOperations(createTaskHost(run), point, {
      ...settings,
      folder: run.path("restored"),
      checksRowsAreIndexed: true,
    });
    for (const step of listRecoverySteps(point))
      log(`${step}: ${await performRecoveryStep(step, [], operations, found, settings.convexDatabase)}`);
    log(`recovered to ${found.stream?.lsn ?? "the end of the base backup"}`);
    return { state: "passed", recoveryPoint: point.replay?.to.toISOString() ?? found.files!.manifest.startedAt };
  } catch (error) {
    if (!(error instanceof VerificationFailed)) return { state: "failed", reason: describeError(error) };
    const { problems, kind } = error;
    if (!kind && found.fingerprint?.convex.length === 0 && (found.stream ?? found.files)!.inventory.length === 0)
      return { state: "empty" };
    for (const problem of problems) log(problem);
    return { state: "failed", reason: problems[0] + (problems.length > 1 ? `, and ${problems.length - 1} more` : "") };
  }
}

/**
 * Answers each listing of the `fetch` task with "BASE RUN STREAM", or with an empty line and the reason.
 * @returns the last answer's recovery point, which is the one that the task has fetched
 */
async function chooseUntilFetched(run: BackupRunFolder, namespace: string, now: () => number): Promise<RestorePoint> {
  let point: RestorePoint | undefined;
  for (let number = 1; ; number++) {
    const listing = await waitFor(
      () => run.read(`snapshots-${number}`) ?? (run.read("fetched") === undefined ? undefined : null),
    );
    if (listing === null) return point!;
    try {
      const chosen = chooseRehearsedPoint(listing, namespace, now());
      point = chosen.point;
      const source = point.replay?.source;
      run.write(`choice-${number}`, `${point.id} ${chosen.run} ${source?.kind === "snapshot" ? source.id : ""}\n`);
    } catch (error) {
      run.write(`choice-${number}`, `\n${describeError(error).replaceAll("\n", " ")}\n`);
    }
  }
}

/**
 * Returns the recovery point that a restore from this repository chooses by default, and its base backup's run id. If
 * that point is in the future, it must not hide the backups that follow it, so the newest of those is returned.
 * @param listing output of `restic snapshots --json`
 * @throws Error if the repository holds no base backup
 */
export function chooseRehearsedPoint(
  listing: string,
  namespace: string,
  now: number,
): { point: RestorePoint; run: string } {
  const snapshots = parseSnapshots(listing, namespace);
  const { bases, streams } = catalogSnapshots(snapshots);
  const isPast = (time: Date): boolean => +time <= now + CLOCK_TOLERANCE_MS;
  const newest = findNewestRestorePoint({ bases, streams });
  if (!newest) throw new Error("it holds no base backup");
  const point = isPast(recoveryTargetTime(newest))
    ? newest
    : (findNewestRestorePoint({
        bases: bases.filter(({ time }) => isPast(time)),
        streams: streams.filter(({ until }) => isPast(until)),
      }) ?? newest);
  const { tags } = snapshots.find(({ id }) => id === point.id)!;
  return { point, run: findTagValue(tags, RESTIC_STREAM_TAG_PREFIXES.run) || "-" };
}

/** Returns a host whose scripts the `database` task runs, in order. A script that fails ends that task, and so the run. */
function createTaskHost(run: BackupRunFolder): RestoreHost {
  let scripts = 0;
  const submit = async (script: string): Promise<string[]> => {
    const number = ++scripts;
    run.write(`script-${number}`, script);
    const output = await waitFor(() => run.read(`output-${number}`));
    return output === "" ? [] : output.replace(/\n$/, "").split("\n");
  };
  return {
    run: (script) => submit(SCRIPT_PRELUDE + script),
    runInPostgresImage(program, volume, variables) {
      const environment = Object.entries({ ...variables, PGDATA: `${volume}/pgdata` });
      const words = environment.map(([name, value]) => `${name}=${value}`);
      return submit(sh`exec env ${words} sh "$NOMAD_TASK_DIR"/${program}.sh`);
    },
  };
}

async function waitFor<T>(read: () => T | undefined): Promise<T> {
  for (;;) {
    const value = read();
    if (value !== undefined) return value;
    await sleep(POLL_INTERVAL_MS);
  }
}
