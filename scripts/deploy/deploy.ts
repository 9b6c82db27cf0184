/** Deploys one stack by applying exactly one saved plan. Used by `gvfx deploy`, the sandbox and the pipeline. */
import type { Environment } from "../../environments/schema";
import { readPlan, type PlannedChange } from "./diff/plan";
import { planFilePath, withTemporaryPlanFolder } from "../systems/terraform/plan-files";
import type { TerraformJson } from "../systems/terraform/manifest";
import { connect } from "../systems/connect";
import { NomadOperatorClient } from "../systems/nomad/operator";
import { connectToNomadWithDeployToken } from "../systems/terraform/nomad";
import type { StackId, Terraform } from "../systems/terraform/terraform";
import { saveStandaloneTradingCli } from "../trading/emergency/save";
import type { LockedApplyRunner } from "./claim";
import { followDeployments } from "./deployment-progress";
import { stopSystemJobsBeforeReplacement } from "./replaced-jobs";
import { requireUneditedTailnetPolicy } from "./tailnet-policy";
import { listEnvironmentWarnings } from "../../environments/warnings";

interface DeployOptions {
  readonly terraform: Pick<Terraform, "plan" | "show" | "applyPlan">;
  /** Path of a saved plan that was already reviewed. @default a new plan is created */
  readonly reviewed?: string;
  /** The configuration that the new plan must have. @default whichever is in the stack's folder */
  readonly synthesized?: TerraformJson;
  /** Selects the planned changes to apply; the others stay pending. @default all are applied */
  readonly only?: (change: PlannedChange) => boolean;
  /** Receives the plan, as printed by `terraform show -json`, and returns whether to apply it. @default always apply */
  readonly confirm?: (plan: unknown) => Promise<boolean>;
  /**
   * Runs the apply while holding the Consul lock that blocks conflicting gvfx commands.
   * @default no lock, because a sandbox creates Consul itself and applies stacks in parallel
   */
  readonly underClaim?: LockedApplyRunner;
  /** Receives progress messages. Terraform's full output goes to a log file. */
  readonly say: (line: string) => void;
  /** Receives messages that must stay on screen: Terraform's warnings and the log's path. @default `say` */
  readonly notify?: (line: string) => void;
  /** Receives the reason why a job is stuck, which must be shown immediately. @default `say` */
  readonly warn?: (text: string) => void;
  /**
   * On abort, Terraform finishes its running operations and starts no new ones.
   * @default only a terminal interrupt stops it
   */
  readonly signal?: AbortSignal;
}

type DeployOutcome = "unchanged" | "declined" | "deployed";

/**
 * Plans a stack (or loads its reviewed plan), confirms the plan and applies it.
 * @throws Error that states what failed, including why Nomad rejected a job
 */
export async function deployStack(env: Environment, stack: StackId, options: DeployOptions): Promise<DeployOutcome> {
  const outcome = await planAndApply(env, stack, options);
  // Rebuild the standalone emergency copy of `gvfx trading`, which depends on the app and cutover stacks.
  if (outcome !== "declined" && ["app", "cutover"].includes(stack))
    saveStandaloneTradingCli(env, options.notify ?? options.say);
  return outcome;
}

async function planAndApply(env: Environment, stack: StackId, options: DeployOptions): Promise<DeployOutcome> {
  const { terraform, reviewed, synthesized, only, say, notify, warn = say } = options;
  if (stack === "app") for (const { what, fix } of listEnvironmentWarnings(env)) warn(`Warning: ${what}.\nFix: ${fix}`);
  if (reviewed !== undefined)
    return confirmAndApply(env, stack, await terraform.show(stack, reviewed), reviewed, options);
  return withTemporaryPlanFolder(env, async (folder) => {
    const file = planFilePath(folder, stack);
    let plan = await terraform.plan(stack, file, { synthesized, say, notify });
    const changes = only && plan !== undefined ? readPlan(stack, plan).changes : [];
    const left = changes.filter((change) => !only?.(change)).map(({ address }) => address);
    if (left.length > 0) {
      warn(`These changes were not confirmed, and stay pending: ${left.join(", ")}.\nFix: gvfx deploy ${stack}`);
      const targets = changes.map(({ address }) => address).filter((address) => !left.includes(address));
      plan = targets.length > 0 ? await terraform.plan(stack, file, { synthesized, targets, say, notify }) : undefined;
    }
    return plan === undefined ? "unchanged" : confirmAndApply(env, stack, plan, file, options);
  });
}

async function confirmAndApply(
  env: Environment,
  stack: StackId,
  plan: unknown,
  file: string,
  {
    terraform,
    reviewed,
    synthesized,
    confirm,
    underClaim = (_, apply) => apply(() => undefined),
    say,
    notify,
    warn = say,
    signal,
  }: DeployOptions,
): Promise<DeployOutcome> {
  if (confirm && !(await confirm(plan))) return "declined";
  // Without a review or a confirmation, the plan is as recent as a second one would be.
  if (stack === "foundation" && (confirm || reviewed !== undefined))
    await requireUneditedTailnetPolicy(env, plan, () => {
      say("checking that the tailnet's policy was not edited since the plan");
      const quiet = { synthesized, say: (): void => undefined, notify: (): void => undefined };
      return withTemporaryPlanFolder(env, (folder) => terraform.plan(stack, planFilePath(folder, stack), quiet));
    });
  const jobs = listPlannedJobs(stack, plan);
  const nomad = jobs.length > 0 ? connectToNomadWithDeployToken(env, stack) : undefined;
  if (jobs.length > 0 && !nomad && env.backend.kind === "hcp")
    warn("Failing tasks are not shown during this deploy: that needs NOMAD_TOKEN and Nomad's CA file on this machine.");
  await underClaim(stack, async (track) => {
    // Check for an interrupt here, because acquiring the deploy's Consul lock can take seconds.
    if (signal?.aborted) throw new Error(`interrupted before ${stack} was applied`);
    if (nomad) {
      const operator = new NomadOperatorClient(nomad.endpoint);
      await stopSystemJobsBeforeReplacement(nomad, operator, listPlannedJobs(stack, plan, ["replace"]), {
        say,
        signal,
      });
    }
    const following = nomad && followDeployments(nomad, connect(env), jobs, { say, warn });
    try {
      await terraform.applyPlan(stack, file, { signal, onLine: track, say, notify });
    } finally {
      following?.stop();
    }
  });
  return "deployed";
}

/** Lists the IDs of the Nomad jobs for which a plan has one of the actions. */
export function listPlannedJobs(stack: string, plan: unknown, actions = ["create", "update", "replace"]): string[] {
  return readPlan(stack, plan).changes.flatMap(({ type, address, action, after }) => {
    if (type !== "nomad_job" || !actions.includes(action)) return [];
    // The platform names each resource after its job, but main.ts need not.
    return [
      typeof after.name === "string" ? after.name : address.slice(address.indexOf("nomad_job.") + "nomad_job.".length),
    ];
  });
}
