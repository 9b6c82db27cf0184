/**
 * Determines the migration's progress from the cluster's state and from the commands that succeeded on this machine.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { kvPaths } from "../../contracts/kv";
import { readText } from "../../contracts/text-file";
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../../scripts/command/invocation";
import { parseJson } from "../../scripts/command/json";
import { firstDeployMarkerPath } from "../../scripts/deploy/first-deploy/progress";
import { latencyBaselineSchema, perfBaselinePath } from "../../scripts/health/acceptance/perf";
import { isEmptyTerraformState, listStateFiles } from "../../scripts/keys/kit/files";
import { listFilesChangedSinceKit } from "../../scripts/keys/kit/status";
import type { Connection } from "../../scripts/systems/connection";
import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { replaceFile } from "../../scripts/systems/replace-file";
import { getDataMovesFolder } from "../data-move/journal";
import { isDataMoveOrUndoHalfDone } from "../data-move/state";
import { findLastDataMove, listStoredDataMoves } from "../data-move/stored-moves";
import { CHECKLIST, type ChecklistCommand, type ChecklistStep, type MigrationMilestone } from "./steps";

/** Timeout for reading the migration's progress from Consul. It is short, so as not to delay a finished command. */
const READ_TIMEOUT_MS = 3_000;
const RECOMMENDED_BEFORE_CUTOVER: Readonly<Record<string, string>> = {
  alerts: "no test alert has been delivered, so an outage may not reach you",
  baseline: "legacy's latency has no baseline, which cannot be recorded after the cutover",
};

export interface MigrationProgress {
  readonly milestones: ReadonlySet<MigrationMilestone>;
  /** The checklist commands that have succeeded on this machine, each as its `ChecklistCommand.line`. */
  readonly passed: readonly string[];
}

const recordPath = ({ name }: Environment): string => join(".gvfx", name, "migration.json");
const readJsonFile = (path: string): unknown => (existsSync(path) ? parseJson(readText(path)) : undefined);

/**
 * Reads which checklist commands have succeeded on this machine. A missing or invalid file counts as empty, which only
 * makes the operator repeat checks.
 */
function readPassed(env: Environment): string[] {
  return z.object({ passed: z.array(z.string()) }).safeParse(readJsonFile(recordPath(env))).data?.passed ?? [];
}

export function savePassedChecklistCommands(env: Environment, passed: readonly string[]): void {
  replaceFile(recordPath(env), `${JSON.stringify({ passed }, null, 2)}\n`);
}

export function readLocalMigrationProgress(env: Environment): MigrationProgress {
  const changedSinceKit = listFilesChangedSinceKit(env);
  const milestones = {
    baseline: latencyBaselineSchema.safeParse(readJsonFile(perfBaselinePath(env))).data?.side === "legacy",
    kit: changedSinceKit !== undefined,
    "current-kit": changedSinceKit?.length === 0,
    retired: env.legacy.retired,
  };
  return { milestones: selectReached(milestones), passed: readPassed(env) };
}

/**
 * Reads the migration's progress from Consul and from local files.
 * @throws Error if a deployed environment's Consul cannot be read
 */
export async function readMigrationProgress(connection: Connection): Promise<MigrationProgress> {
  const { env } = connection;
  const { addresses, token, transport } = connection.consul();
  const consul = new ConsulCluster(addresses, token, { ...transport, signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
  const keys = kvPaths(env.nomad.namespace);
  const entries = await consul
    .readAll(keys.workerOwner, keys.traffic, keys.dataMove, `${keys.evidence}/watch`)
    .catch((error: unknown) => {
      // Ignore an unreachable Consul before the first deploy, which is recognized by the absence of Nomad's CA file.
      if (existsSync(env.nomad.caFile)) throw error;
      return [];
    });
  const [owner, traffic, move, watch] = entries.map(({ Value }) => Value);
  const { milestones, passed } = readLocalMigrationProgress(env);
  const reached = selectReached({
    // The last stack, the cutover stack, creates Consul's worker-owner key.
    deployed: Boolean(owner) && !isPartlyDeployed(env),
    // A move records its verdict before it restarts legacy, so the verdict alone does not show that it finished.
    moved: move === "pass" && !hasHalfDoneMove(env),
    "cut-over": traffic === "nomad" && watch === "pass",
  });
  return { milestones: new Set([...milestones, ...reached]), passed };
}

/** Returns whether the first deploy is unfinished on this machine, or `deploy --alone` has skipped a stack. */
function isPartlyDeployed(env: Environment): boolean {
  const applied = listStateFiles(env).map((file) => existsSync(file) && !isEmptyTerraformState(readFileSync(file)));
  return existsSync(firstDeployMarkerPath(env)) || (applied.includes(true) && applied.includes(false));
}

function hasHalfDoneMove({ name }: Environment): boolean {
  const last = findLastDataMove(listStoredDataMoves(getDataMovesFolder(name)));
  return last !== undefined && isDataMoveOrUndoHalfDone(last.journal.entries());
}

const selectReached = (milestones: Partial<Record<MigrationMilestone, boolean>>): Set<MigrationMilestone> =>
  new Set(Object.entries(milestones).flatMap(([name, isReached]) => (isReached ? [name as MigrationMilestone] : [])));

/** Returns the step's commands that are left to run. */
export function listRemainingStepCommands(
  { declined }: Environment,
  step: ChecklistStep,
  { milestones, passed }: MigrationProgress,
): ChecklistCommand[] {
  const isReached = (milestone: MigrationMilestone | undefined): boolean =>
    milestone !== undefined && milestones.has(milestone);
  // The "init" step is always done: progress can only be read once the environment file exists.
  if (step.id === "init" || isReached(step.provenBy) || isReached(step.supersededBy)) return [];
  if (step.safeguard && declined?.[step.safeguard] !== undefined) return [];
  return step.commands.filter(({ line }) => step.provenBy !== undefined || !passed.includes(line));
}

export function formatChecklistCommand({ name }: Environment, { line }: ChecklistCommand): string {
  return `${gvfxInvocation(name)} ${line.replace("--confirm production", `--confirm ${name}`)}`;
}

/** Returns a warning for each recommended step that was left out before a cutover. */
export function listCutoverWarnings(env: Environment, progress = readLocalMigrationProgress(env)): string[] {
  return CHECKLIST.filter(({ id }) => id in RECOMMENDED_BEFORE_CUTOVER).flatMap((step) =>
    listRemainingStepCommands(env, step, progress)
      .slice(-1)
      .map(
        (command) =>
          `Warning: on this machine, ${RECOMMENDED_BEFORE_CUTOVER[step.id]}.\nFix: ${formatChecklistCommand(env, command)}`,
      ),
  );
}
