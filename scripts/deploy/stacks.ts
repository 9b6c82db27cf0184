/** Deploys several stacks in order, and stops at the first plan that the operator declines. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { findMissingState, missingStateError } from "../../constructs/state/missing-state";
import { STATEFUL_JOBS } from "../../contracts/volumes";
import { readEnvironmentImageLock } from "../../environments/files";
import type { Environment } from "../../environments/schema";
import { confirm as confirmWithOperator, type Consent } from "../command/confirm";
import { describePlan } from "./diff/describe";
import { describeFailedPlan } from "./diff/failed-plan";
import { readPlan, type PlannedChange } from "./diff/plan";
import { mapAddressesToConstructPaths } from "./diff/planner";
import { listDestructiveChanges, formatDiffText, type StackPlanOutcome } from "./diff/report";
import { requireExistingState } from "../../constructs/state/former-states";
import { gvfxInvocation } from "../command/invocation";
import { settleAll } from "../../runtime/shared/settle";
import { RunFailed } from "../systems/run";
import { secretStoreName } from "../systems/secret-store";
import { terraformBinary } from "../systems/terraform/binary";
import type { SynthResult } from "../systems/terraform/synth-cache";
import type { StackId, Terraform } from "../systems/terraform/terraform";
import type { LockedApplyRunner } from "./claim";
import { findDataNodeChange, type DataNodeChange } from "./data-node-change";
import { requireStackDependencies } from "./dependencies";
import { deployStack, listPlannedJobs } from "./deploy";
import { describeMinioImageAdvisory } from "./image-advisory";
import { isFirstDeploy, stepsAfterFirstDeploy } from "./next-steps";
import { findPostgresImageChange, type ImageChange } from "./postgres-image";
import { assertPlanMatchesStack } from "./reviewed-plan";
import { requireRevokedVariablesDeleted } from "./revoked-variables";
import { isDisposableEnvironment, isSandboxStack } from "../../environments/sandbox";

export interface DeployStacksOptions {
  readonly terraform: Terraform;
  /** Synthesizes the stacks from the current environment and source files. */
  readonly synthesize: (env: Environment) => Promise<SynthResult>;
  /** Describes the missing secrets that the jobs would wait for, one sentence per job. */
  readonly lackedSecrets: (env: Environment, jobs: readonly string[]) => Promise<readonly string[]>;
  /**
   * Describes, before the confirmation prompt, how the foundation stack would change an existing Nomad cluster. Throws
   * to block the deploy.
   * @default nothing
   */
  readonly reviewFoundation?: () => Promise<string | undefined>;
  /** Checks a move of Postgres to another node before the prompt. Throws to block the deploy. @default no check */
  readonly reviewDataNode?: (change: DataNodeChange) => Promise<void>;
  /** Describes a Postgres image change before the confirmation prompt. Throws to block the deploy. @default nothing */
  readonly reviewPostgresImage?: (change: ImageChange) => Promise<string>;
  /**
   * Allows jobs to initialize empty data volumes. Called once a plan that creates a job with a volume is confirmed.
   * @default does nothing
   */
  readonly permitFirstBoot?: () => Promise<void>;
  /** Work that overlaps the planning, and must end before a plan with changes is shown. @default none */
  readonly beforeConfirm?: () => Promise<void>;
  /** How the operator confirms each plan. */
  readonly consent: Consent;
  readonly underClaim?: LockedApplyRunner;
  /** Path of a saved plan that an operator has reviewed. Valid only when deploying a single stack. */
  readonly reviewed?: string;
  /** Whether to deploy even if a prerequisite stack has pending changes. */
  readonly alone: boolean;
  /** Whether the deploy is a step of `gvfx release`. @default false */
  readonly isRelease?: boolean;
  /** Selects the planned changes to apply; the others stay pending. @default all are applied */
  readonly only?: (change: PlannedChange) => boolean;
  readonly write: (text: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Plans, confirms and applies each stack. Stops early after foundation's first deploy.
 * @returns false if the operator declined a plan or interrupted the deploy
 * @throws Error that states why a stack was not deployed, and the fix
 */
export async function deployStacks(
  env: Environment,
  ids: readonly StackId[],
  options: DeployStacksOptions,
): Promise<boolean> {
  const steps: string[] = [];
  for (const stack of ids) {
    if (options.signal.aborted) return false;
    const { made, first } = await prepareStackDeploy(env, stack, options);
    if (!(await planAndApply(env, stack, made, ids, options))) return false;
    if (!first || isDisposableEnvironment(env)) continue;
    steps.push(...stepsAfterFirstDeploy(env, stack));
    // Stop after the foundation stack's first deploy: the later stacks need secrets that do not exist yet.
    if (stack === "foundation") break;
  }
  const advisory = describeMinioImageAdvisory(readEnvironmentImageLock(env), gvfxInvocation(env.name));
  if (advisory) options.write(advisory);
  if (steps.length > 0) options.write(["Next:", ...steps.map((step) => `  ${step}`)].join("\n"));
  return true;
}

/** Deploys one stack like {@link deployStacks}, but does not print the next steps. */
export async function deployOneStack(env: Environment, stack: StackId, options: DeployStacksOptions): Promise<boolean> {
  const { made } = await prepareStackDeploy(env, stack, options);
  return planAndApply(env, stack, made, [stack], options);
}

/**
 * Synthesizes the stacks, and determines whether this is the stack's first deploy. Throws if its Terraform state is
 * lost.
 */
async function prepareStackDeploy(
  env: Environment,
  stack: StackId,
  { synthesize, terraform }: DeployStacksOptions,
): Promise<{ readonly made: SynthResult; readonly first: boolean }> {
  requireExistingState(env);
  const missing = findMissingState(env, stack);
  if (missing) throw missing;
  const made = await synthesize(env);
  const deployed = await terraform.deployed(stack).catch(() => undefined);
  const isEmptyFoundation = stack === "foundation" && deployed?.length === 0;
  if (env.backend.kind === "hcp" && isEmptyFoundation && existsSync(env.nomad.caFile))
    throw missingStateError(env, `workspace ${env.backend.workspacePrefix}-${stack}`);
  return { made, first: deployed !== undefined && isFirstDeploy(stack, deployed) };
}

async function planAndApply(
  env: Environment,
  stack: StackId,
  made: SynthResult,
  ids: readonly StackId[],
  options: DeployStacksOptions,
): Promise<boolean> {
  const { terraform, lackedSecrets, consent, underClaim, reviewed, alone, write, signal } = options;
  const gvfx = gvfxInvocation(env.name);
  if (reviewed !== undefined)
    await assertPlanMatchesStack(
      stack,
      readFileSync(join(terraform.folder(stack), "cdk.tf.json"), "utf8"),
      reviewed,
      gvfx,
    );

  const paths = mapAddressesToConstructPaths(made.stacks[stack]);
  const formatOutcome = (outcome: StackPlanOutcome): string =>
    formatDiffText({ environment: env.name, stacks: [outcome], guardrails: { held: made.held } });
  // The earlier stacks are planned at the same time as this one. Their refusal comes first: it may be why its plan fails.
  const before = made.stacks[stack].dependencies.filter((id) => !isSandboxStack(id) && !ids.includes(id));
  const dependencies = requireStackDependencies(env, stack, alone ? [] : before, { terraform, write });
  const confirm = async (plan: unknown): Promise<boolean> => {
    await dependencies;
    await options.beforeConfirm?.();
    const outcome: StackPlanOutcome = {
      outcome: "planned",
      ...describePlan(readPlan(stack, plan), paths, options.isRelease),
    };
    write(formatOutcome(outcome));
    const lacked = await lackedSecrets(env, listPlannedJobs(stack, plan));
    if (lacked.length > 0)
      throw new Error(
        `${stack} was not deployed: its jobs would wait for secrets that are not in ${secretStoreName(env)}.\n  ${lacked.join("\n  ")}\nFix: ${gvfx} secrets init`,
      );
    if (stack === "foundation") await requireRevokedVariablesDeleted(env, plan, made.stacks, terraform);
    const review = stack === "foundation" ? await options.reviewFoundation?.() : undefined;
    if (review) write(review);
    const nodeChange = findDataNodeChange(stack, plan);
    if (nodeChange) await options.reviewDataNode?.(nodeChange);
    const imageChange = findPostgresImageChange(stack, plan);
    if (imageChange && options.reviewPostgresImage) {
      write(`Checking the new Postgres image, which ${env.dataPlane.node} may have to pull first`);
      write(await options.reviewPostgresImage(imageChange));
    }
    const dangers = listDestructiveChanges({ environment: env.name, stacks: [outcome], guardrails: { held: 0 } });
    if (!(await confirmPlan(stack, dangers.length > 0, consent))) return false;
    if (createsStatefulJob(stack, plan)) await options.permitFirstBoot?.();
    return true;
  };
  const began = Date.now();
  const seconds = (): string => ((Date.now() - began) / 1_000).toFixed(0);
  try {
    const deploying = deployStack(env, stack, {
      terraform,
      reviewed,
      synthesized: made.stacks[stack].terraform,
      only: options.only,
      confirm,
      underClaim,
      say: (line) => write(`[${seconds().padStart(4)} s] ${line}`),
      signal,
    });
    const [, outcome] = await settleAll([dependencies, deploying]);
    write(
      {
        deployed: `${stack}: deployed in ${seconds()} s`,
        unchanged: `${stack}: no change`,
        declined: `${stack}: not deployed`,
      }[outcome],
    );
    return outcome !== "declined";
  } catch (error) {
    if (!(error instanceof RunFailed) || !error.command.startsWith(`${terraformBinary()} plan`)) throw error;
    const log = error.log ? `\nFull output: ${error.log}` : "";
    throw new Error(`${formatOutcome(describeFailedPlan(stack, error, paths))}${log}`, { cause: error });
  }
}

/**
 * Asks for confirmation. A destructive deploy requires typing the stack's name, because "y" can be pressed out of
 * habit.
 */
function confirmPlan(stack: string, dangerous: boolean, consent: Consent): Promise<boolean> {
  return confirmWithOperator(consent, {
    refusal: `${stack} was not deployed`,
    flag: "--yes",
    ...(dangerous
      ? {
          question: `The destructive changes listed above can cause an outage or permanent data loss. To apply them, type the stack's name (${stack}):`,
          word: stack,
        }
      : { question: `Deploy ${stack}?` }),
  });
}

function createsStatefulJob(stack: StackId, plan: unknown): boolean {
  return readPlan(stack, plan).changes.some(
    ({ address, action }) => action === "create" && STATEFUL_JOBS.some((job) => address === `nomad_job.${job}`),
  );
}
