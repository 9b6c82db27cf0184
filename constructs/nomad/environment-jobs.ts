/** Connects an app's jobs with the patches and waivers of its environment. */
import { App } from "cdktf";
import type { Construct } from "constructs";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { recordWaiver } from "../guardrails/waivers";
import { NomadJob } from "./job";

const ENVIRONMENTS = new WeakMap<App, Environment>();

/**
 * Records each waiver in the stack of its job, and remembers the environment for the jobs that main.ts adds.
 * @param fallback the stack for the waivers of jobs that are not generated
 * @throws ProblemError if a patch names no generated job
 */
export function connectEnvironment(fallback: Construct, env: Environment): void {
  const app = App.of(fallback);
  ENVIRONMENTS.set(app, env);
  const jobs = new Map<string, NomadJob>(
    app.node.findAll().flatMap((job) => (job instanceof NomadJob ? [[job.spec.id, job] as const] : [])),
  );
  const unknown = Object.keys(env.patches ?? {}).filter((id) => !jobs.get(id)?.spec.patch);
  if (unknown.length > 0)
    throw new ProblemError(
      "patch-of-unknown-job",
      { unknown },
      `patches names ${unknown.map((id) => JSON.stringify(id)).join(", ")}, which the environment does not generate, so nothing would change.\n` +
        `Fix: use one of ${[...jobs.keys()].sort().join(", ")}`,
    );
  for (const waiver of env.waivers ?? []) recordWaiver(jobs.get(waiver.job) ?? fallback, waiver);
}

/** Returns the environment of a construct's app, or undefined before `declareStacks`. */
export function findEnvironment(scope: Construct): Environment | undefined {
  return ENVIRONMENTS.get(App.of(scope));
}

/** Moves a job's waivers to the stack of `scope`. */
export function recordWaiversOf(scope: Construct, { waivers = [] }: Environment, job: string): void {
  for (const waiver of waivers) if (waiver.job === job) recordWaiver(scope, waiver);
}
