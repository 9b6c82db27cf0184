/** One stack, deployed: what its plan says, that very plan and nothing else. `gvfx deploy`, the lab and the pipeline all do it here. */
import type { Environment } from "../../environments/schema";
import { readPlan } from "./diff/plan";
import { planFile, withPlans } from "./diff/planned";
import { connectAsDeployer } from "../systems/terraform/nomad";
import type { AnyStackId, Terraform } from "../systems/terraform/terraform";
import type { UnderClaim } from "./claim";
import { followDeployments } from "./follow";

export interface DeployOptions {
  readonly terraform: Pick<Terraform, "plan" | "show" | "applyPlan">;
  /** A plan that was looked at before. @default it is planned now */
  readonly reviewed?: string;
  /** Is shown the plan, as `terraform show -json` has it. @returns whether to go on. @default always */
  readonly confirm?: (plan: unknown) => Promise<boolean>;
  /** @default no claim: `lab up` creates Consul itself, and applies stacks in parallel */
  readonly underClaim?: UnderClaim;
  readonly say: (line: string) => void;
  /** Aborted, Terraform ends what it has begun and begins nothing more. @default an interrupt at the terminal does that */
  readonly signal?: AbortSignal;
}

export type Deployed = "unchanged" | "declined" | "deployed";

/** @throws Error that says what failed, and why Nomad did not take a job */
export async function deployStack(env: Environment, stack: AnyStackId, options: DeployOptions): Promise<Deployed> {
  const { terraform, reviewed } = options;
  if (reviewed !== undefined) return applied(env, stack, await terraform.show(stack, reviewed), reviewed, options);
  return withPlans(env, async (folder) => {
    const file = planFile(folder, stack);
    const plan = await terraform.plan(stack, file);
    return plan === undefined ? "unchanged" : applied(env, stack, plan, file, options);
  });
}

async function applied(
  env: Environment,
  stack: AnyStackId,
  plan: unknown,
  file: string,
  {
    terraform,
    confirm = async () => true,
    underClaim = (_, apply) => apply(() => undefined),
    say,
    signal,
  }: DeployOptions,
): Promise<Deployed> {
  if (!(await confirm(plan))) return "declined";
  const jobs = jobsOf(stack, plan);
  const nomad = jobs.length > 0 ? connectAsDeployer(env, stack) : undefined;
  // Outputs are for programs, which ask Terraform for them.
  let ended = false;
  const onLine = (line: string): void => {
    ended ||= line === "Outputs:";
    if (!ended && tells(line, nomad !== undefined)) say(line);
  };
  await underClaim(stack, async (track) => {
    // Taking the claim can take seconds.
    if (signal?.aborted) throw new Error(`interrupted before ${stack} was applied`);
    const following = nomad && followDeployments(nomad, jobs, Date.now(), say);
    try {
      await terraform.applyPlan(stack, file, {
        signal,
        onLine(line) {
          track(line);
          onLine(line);
        },
      });
    } finally {
      following?.stop();
    }
  });
  return "deployed";
}

/** Jobs that a plan deploys. */
export function jobsOf(stack: string, plan: unknown): string[] {
  return readPlan(stack, plan).changes.flatMap(({ type, address, action }) =>
    type === "nomad_job" && ["create", "update", "replace"].includes(action)
      ? [address.slice("nomad_job.".length)]
      : [],
  );
}

/** Of a job that is followed, Terraform's "Still modifying…" says less than Nomad. */
function tells(line: string, followed: boolean): boolean {
  return line !== "" && !(followed && /^nomad_job\.\S+: Still /.test(line));
}
