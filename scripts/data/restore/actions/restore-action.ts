/** Runs `gvfx data restore`: inspects the nodes, plans, confirms, executes and reports. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { toConvexDatabaseName } from "../../../../constructs/jobs/postgres";
import { ProblemError } from "../../../../contracts/problem";
import { listBackedUpServices } from "../../../../contracts/service-volumes";
import type { Environment } from "../../../../environments/schema";
import { findMissingConfirmation } from "../../../command/confirm";
import { UserError } from "../../../command/errors";
import { EXIT_CODE } from "../../../command/exit-codes";
import { takeClaimOrAskToContinueWithout } from "../../../procedure/open-claims";
import { replaceFile } from "../../../systems/replace-file";
import { createRestoreRunWithNodeLock } from "../node/owner-mutex";
import type { RestoreCommandContext } from "../context";
import { FAR_FUTURE_RECOVERY_TIME } from "../../../../runtime/restore/clock-step";
import {
  parseAcceptDamageOption,
  type RestoredDataDefect,
  type RestoredDataDefectKind,
} from "../../../../runtime/restore/damage";
import { matchPostgresImage, type PostgresImageMatch } from "../plan/postgres-image";
import { RESTORE_CONSUL_LOCK_ID, runRestore } from "../procedure";
import { maxRestoreDowntime, type RestoreJobClient } from "../swap/jobs";
import { inspectJobs, inspectNodes } from "../plan/inspection";
import { parseTimeOrAge, parseRecoveryTime } from "./time-options";
import { planRestore } from "../plan/plan";
import {
  chooseRestorePoint,
  requireTargetIsNewestRecoveryPoint,
  type RestorePointSelector,
} from "../../../../runtime/restore/points";
import { findBackups, readManifests } from "../select/points-source";
import { findRestoreRecord, listVerifiedRestoreRecords } from "../verify/record";
import { isRecoveryPointTooOld, buildRestoreReport, type RestoreReport } from "./report";
import { createSshRestoreOperations } from "../ssh-operations";
import { haltTradingBeforeVolumeSwap } from "./follow-up-actions";
import { formatFileTimestamp } from "../swap/swap";
import { formatPlan, formatProblems, formatReport } from "./format-restore";
import { recoveryTargetTime } from "../../../../runtime/restore/restore-point";
import {
  inPlaceRestoreCommandLine,
  type NodeFacts,
  type BackupRepositoryLocation,
  type RestoreFacts,
  type RestoreMode,
  type RestorePlan,
  type RestorePointWithSource,
  type UnreachableNode,
} from "../types";

export interface RestoreOptions {
  readonly at?: string;
  readonly time?: string;
  readonly node?: string;
  readonly snapshot?: string;
  readonly from: string;
  readonly beside?: boolean;
  readonly inPlace?: boolean;
  readonly volume?: string;
  readonly rehearse?: boolean;
  readonly acceptDamage?: readonly string[];
  readonly confirm?: string;
  readonly plan: boolean;
  readonly undo?: boolean;
  readonly start?: boolean;
  readonly discardOld?: boolean;
  readonly takeOver?: string;
  readonly yes?: boolean;
  readonly json: boolean;
}

export async function runRestoreCommand(context: RestoreCommandContext, options: RestoreOptions): Promise<number> {
  const { env, access, json, write, logError, gvfx, now } = context;
  const startedAt = now();
  const prepared = await inspectAndPlan(context, options, startedAt);
  if ("problems" in prepared) {
    if (json) write(JSON.stringify({ environment: env.name, problems: prepared.problems }, null, 2));
    else logError(formatProblems(prepared.problems));
    return 1;
  }
  const { plan, bytes, image, warnings } = prepared;
  if (!json) write(formatPlan(plan, startedAt));
  if (options.plan) {
    if (json) write(JSON.stringify({ environment: env.name, plan, warnings }, null, 2));
    else for (const warning of warnings) write(`  Warning: ${warning}`);
    return 0;
  }
  if (plan.request.mode === "in-place") {
    const refusal = findMissingConfirmation(
      env.name,
      options.confirm,
      `This replaces the data of "${env.name}" with its backup as of ${recoveryTargetTime(plan.request.point).toISOString()}. The replaced data is kept for --undo.`,
      `${inPlaceRestoreCommandLine(gvfx, env.name, plan.request)}${options.takeOver === undefined ? "" : ` --take-over ${options.takeOver}`}`,
    );
    if (refusal) throw new UserError(refusal);
  }
  const jobs: RestoreJobClient | undefined = plan.request.mode === "in-place" ? access.jobs() : undefined;
  // If an earlier run already fetched and verified the data, do not open the backup repository: it or its key may be
  // lost.
  const sources = plan.steps.some(({ kind }) => kind === "fetch")
    ? { repository: await access.repository(plan.request.from), objectstore: await access.objectstore() }
    : undefined;
  const { run, mutex } = createRestoreRunWithNodeLock(context, plan.request.target, options.takeOver);
  const operations = createSshRestoreOperations({
    env,
    images: access.images,
    postgresImage: image,
    plan,
    run,
    machine: (node) => access.machine(node),
    sources,
    jobs,
    variables: access.sshVariables,
    signal: context.signal,
    now,
  });
  const execution = await runRestore(plan, operations, {
    mutex,
    async claim() {
      const claim = jobs && (await takeClaimOrAskToContinueWithout(context, "restore", RESTORE_CONSUL_LOCK_ID));
      context.markChanged();
      return claim;
    },
    beforeSwap: () => haltTradingBeforeVolumeSwap(context),
    progress: context.progress,
    signal: context.signal,
    convexDatabase: toConvexDatabaseName(env.dataPlane.convexInstance),
    bytes,
    gvfx,
    downtime: (stopped) => maxRestoreDowntime(env, stopped),
  });
  const volumes = listBackedUpServices(env).map(
    ({ name }) =>
      `the volume of ${name} is not part of this restore. If the data node or its disk has changed: ${gvfx} data restore --volume ${name} --confirm ${env.name}`,
  );
  const isSwapped = plan.request.mode === "in-place" && execution.outcome === "done";
  const result = isSwapped ? { ...execution, next: [...volumes, ...execution.next] } : execution;
  const report = buildRestoreReport(env, plan, result, startedAt, now(), prepared);
  const files = writeReport(context.reports, report, startedAt);
  write(json ? JSON.stringify(report, null, 2) : formatReport(report, files));
  if (execution.outcome === "interrupted") return EXIT_CODE.interrupted;
  if (execution.outcome === "failed") return 2;
  return report.verdict !== "not proven" && !isRecoveryPointTooOld(report) ? 0 : 1;
}

type PreparedRestore =
  | (PostgresImageMatch & {
      readonly plan: RestorePlan;
      readonly bytes: number;
      /**
       * The data defects that `--accept-damage` allowed in an earlier restore, if this restore reuses that restore's
       * files.
       */
      readonly damage?: readonly RestoredDataDefect[];
    })
  | { readonly problems: readonly { readonly what: string; readonly fix: string }[] };

async function inspectAndPlan(
  context: RestoreCommandContext,
  options: RestoreOptions,
  now: Date,
): Promise<PreparedRestore> {
  const { env, access, signal, progress, gvfx } = context;
  const mode: RestoreMode = options.inPlace ? "in-place" : options.rehearse ? "rehearse" : "beside";
  const selector = parseSelector(options, now, gvfx);
  const accept = options.acceptDamage && parseAcceptDamageOption(options.acceptDamage);
  const inspecting = progress.step("inspect the nodes and the backups");
  const [nodes, jobs] = await Promise.all([
    inspectNodes(env, access, signal),
    mode === "in-place" ? inspectJobs(access, signal) : undefined,
  ]);
  const destination = options.node ?? env.dataPlane.node;
  const proven = mode === "in-place" ? listVerifiedRestoreRecords(nodes, destination) : [];
  const { point, from, manifest } =
    findRestoreRecord(proven, selector.snapshot, selector.to, accept) ??
    (await choosePointFromRepository(context, nodes, selector, options.from, destination, accept).catch(
      (error: unknown) => {
        if (signal.aborted || proven.length === 0 || isUnrecoverableTimeError(error)) throw error;
        throw new Error(
          `${error instanceof Error ? error.message : String(error)}; ` +
            `to use the data that is already restored and verified on ${destination}, which needs no backup repository, run: ` +
            `${proven.map((record) => inPlaceRestoreCommandLine(gvfx, env.name, { ...record, target: destination })).join(", or ")}`,
          { cause: error },
        );
      },
    ));
  const target = chooseTargetNode(env, options, mode, from);
  inspecting.done(`backup ${point.id.slice(0, 8)} of ${point.time.toISOString()}`);
  const objectBytes = Object.values(manifest.objects).reduce((sum, bucket) => sum + bucket.bytes, 0);
  const bytes = manifest.postgres.bytes + objectBytes + (point.replay?.bytes ?? 0);
  const facts: RestoreFacts = {
    environment: env.name,
    gvfx,
    dataNode: env.dataPlane.node,
    nodes,
    bytes,
    objectBytes,
    jobs,
  };
  const planned = planRestore(facts, {
    mode,
    point,
    target,
    from,
    ...(options.takeOver === undefined ? {} : { takeOver: options.takeOver }),
  });
  if ("problems" in planned) return planned;
  const { plan } = planned;
  const executes = !options.plan && (mode !== "in-place" || options.confirm === env.name);
  const match = await matchPostgresImage(context, plan, manifest, jobs, executes);
  if ("problems" in match) return match;
  if (!accept || plan.steps.some(({ kind }) => kind === "fetch")) return { ...match, plan, bytes };
  const unknown = accept.map((kind) => ({ kind, what: `unknown: the record in ${plan.folder} is unreadable` }));
  const damage = findRestoreRecord(proven, point.id, point.replay?.to, accept)?.damage ?? unknown;
  return { ...match, plan, bytes, damage };
}

function chooseTargetNode(
  env: Pick<Environment, "dataPlane">,
  { node }: RestoreOptions,
  mode: RestoreMode,
  from: BackupRepositoryLocation,
): string {
  return node ?? (mode === "rehearse" && from.kind === "local" ? from.node : env.dataPlane.node);
}

/**
 * Parses the options that select a recovery point, before any connection is made.
 * @throws Error for an invalid time or id
 */
function parseSelector({ at, time, snapshot }: RestoreOptions, now: Date, gvfx: string): RestorePointSelector {
  if (snapshot !== undefined && !/^[0-9a-f]{4,64}$/.test(snapshot))
    throw new Error(
      `--snapshot ${snapshot} is not a restore point id: give at least four of its hex digits; see: ${gvfx} data backups`,
    );
  return {
    at: at === undefined ? undefined : parseTimeOrAge(at, now),
    // With `--snapshot`, accept a future time: a backup taken with a wrong clock can be dated in the future.
    to:
      time === undefined ? undefined : parseRecoveryTime(time, snapshot === undefined ? now : FAR_FUTURE_RECOVERY_TIME),
    snapshot,
  };
}

const isUnrecoverableTimeError = (error: unknown): boolean =>
  error instanceof ProblemError && error.id === "time-not-recoverable";

/**
 * Selects a recovery point in the repository, and reads its manifest.
 * @throws Error that lists the available backups, or says why none can be read
 */
async function choosePointFromRepository(
  context: RestoreCommandContext,
  nodes: readonly (NodeFacts | UnreachableNode)[],
  selector: RestorePointSelector,
  place: string,
  destination: string,
  accept: readonly RestoredDataDefectKind[] | undefined,
): Promise<RestorePointWithSource> {
  const { env, gvfx } = context;
  const backups = await findBackups(context, place, { nodes, destination });
  const point = chooseRestorePoint(backups, selector, `${gvfx} data backups`, env.nomad.namespace);
  if (accept?.includes("unmarked-wal")) requireTargetIsNewestRecoveryPoint(backups, point, selector);
  const manifest = (await readManifests(context, backups, [point])).get(point.id);
  if (!manifest)
    throw new Error(
      `backup ${point.id.slice(0, 8)} has no readable manifest: it was not made by this platform's job, or is damaged; choose another: ${gvfx} data backups`,
    );
  return { point: { ...point, accept }, from: backups.source, manifest };
}

/** Writes the report as JSON and as text, and returns both paths. */
function writeReport(folder: string, report: RestoreReport, startedAt: Date): string[] {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const base = join(folder, `${formatFileTimestamp(startedAt)}-${report.mode}`);
  replaceFile(`${base}.json`, `${JSON.stringify(report, null, 2)}\n`, { secret: true });
  replaceFile(`${base}.txt`, `${formatReport(report, [])}\n`, { secret: true });
  return [`${base}.json`, `${base}.txt`];
}
