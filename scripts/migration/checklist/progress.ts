/**
 * Determines the migration's progress from the cluster's state and from the commands that succeeded on this machine.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { kvPaths } from "../../../contracts/kv";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { parseJson } from "../../command/json";
import { firstDeployMarkerPath } from "../../deploy/first-deploy/progress";
import { perfBaselinePath } from "../../health/acceptance/perf";
import { hasSavedRecoveryKitDigests } from "../../keys/kit/status";
import type { Connection } from "../../systems/connection";
import { ConsulCluster } from "../../systems/consul/cluster";
import { replaceFile } from "../../systems/replace-file";
import { CHECKLIST, type ChecklistCommand, type ChecklistStep, type MigrationMilestone } from "./steps";

/** Timeout for reading the migration's progress from Consul. It is short, so as not to delay a finished command. */
const READ_TIMEOUT_MS = 3_000;
const RECOMMENDED_BEFORE_CUTOVER: Readonly<Record<string, string>> = {
  alerts: "no test alert has been delivered, so an outage may not reach you",
  baseline: "legacy's latency has no baseline, which cannot be recorded after the cutover",
  kit: "there is no recovery kit, without which no backup can be read",
};

export interface MigrationProgress {
  readonly milestones: ReadonlySet<MigrationMilestone>;
  /** The checklist commands that have succeeded on this machine, each as its `ChecklistCommand.line`. */
  readonly passed: readonly string[];
}

const recordPath = ({ name }: Environment): string => join(".gvfx", name, "migration.json");

/**
 * Reads which checklist commands have succeeded on this machine. A missing or invalid file counts as empty, which only
 * makes the operator repeat checks.
 */
function readPassed(env: Environment): string[] {
  const text = existsSync(recordPath(env)) ? readText(recordPath(env)) : "";
  return z.object({ passed: z.array(z.string()) }).safeParse(parseJson(text)).data?.passed ?? [];
}

export function savePassedChecklistCommands(env: Environment, passed: readonly string[]): void {
  replaceFile(recordPath(env), `${JSON.stringify({ passed }, null, 2)}\n`);
}

export function readLocalMigrationProgress(env: Environment): MigrationProgress {
  const milestones = {
    baseline: existsSync(perfBaselinePath(env)),
    kit: hasSavedRecoveryKitDigests(env),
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
    // Consul's worker-owner key shows that all stacks are deployed, because the last one, the cutover stack, creates
    // it.
    deployed: Boolean(owner) && !existsSync(firstDeployMarkerPath(env)),
    moved: move === "pass",
    "cut-over": traffic === "nomad" && watch === "pass",
  });
  return { milestones: new Set([...milestones, ...reached]), passed };
}

const selectReached = (milestones: Partial<Record<MigrationMilestone, boolean>>): Set<MigrationMilestone> =>
  new Set(Object.entries(milestones).flatMap(([name, isReached]) => (isReached ? [name as MigrationMilestone] : [])));

/** Returns the step's commands that are left to run. */
export function listRemainingStepCommands(
  step: ChecklistStep,
  { milestones, passed }: MigrationProgress,
): ChecklistCommand[] {
  const isReached = (milestone: MigrationMilestone | undefined): boolean =>
    milestone !== undefined && milestones.has(milestone);
  // The "init" step is always done: progress can only be read once the environment file exists.
  if (step.id === "init" || isReached(step.provenBy) || isReached(step.supersededBy)) return [];
  return step.commands.filter(({ line }) => step.provenBy !== undefined || !passed.includes(line));
}

export function formatChecklistCommand({ name }: Environment, { line }: ChecklistCommand): string {
  return `${gvfxInvocation(name)} ${line.replace("--confirm production", `--confirm ${name}`)}`;
}

/** Returns a warning for each precaution that is missing before a cutover. */
export function listCutoverWarnings(env: Environment, progress = readLocalMigrationProgress(env)): string[] {
  return CHECKLIST.filter(({ id }) => id in RECOMMENDED_BEFORE_CUTOVER).flatMap((step) =>
    listRemainingStepCommands(step, progress)
      .slice(-1)
      .map(
        (command) =>
          `Warning: on this machine, ${RECOMMENDED_BEFORE_CUTOVER[step.id]}.\nFix: ${formatChecklistCommand(env, command)}`,
      ),
  );
}
