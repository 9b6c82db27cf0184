/** Runs the project's app in a temporary folder, and reads the jobs and settings of its stacks. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ApiJob } from "../../../constructs/nomad/api";
import { unescapeTemplates } from "../../../contracts/escaping";
import type { ImageLock } from "../../../contracts/images";
import { REVIEW_CONTEXT_KEY, type ReviewContext } from "../../../contracts/review-context";
import { STACK_IDS } from "../../../contracts/stacks";
import { SETTINGS_OUTPUT } from "../../../contracts/variables";
import { isRecord, parseJson } from "../../command/json";
import { orderStacks, readSynthesizedStacks, type TerraformJson } from "../../systems/terraform/manifest";
import { buildAppVariables, findProjectApp } from "../../systems/terraform/project-app";

/**
 * Returns the stacks of the app that cdktf.json names, by name and in deployment order. They are for review only
 * (contracts/review-context.ts).
 * @param selector the value of GVFX_ENV
 * @param variables the app's environment variables
 * @throws Error with the app's output, if it fails or omits the platform's stacks
 */
export function synthesizeProject(
  selector: string,
  images: ImageLock,
  variables: Readonly<Record<string, string | undefined>>,
): Record<string, TerraformJson> {
  const app = findProjectApp();
  const context = { ...app.context, [REVIEW_CONTEXT_KEY]: { images } satisfies ReviewContext };
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-review-"));
  try {
    const env = { ...variables, ...buildAppVariables(context, selector, { outdir }) };
    const { status, stdout, stderr, error } = spawnSync(app.program, app.args, {
      env,
      encoding: "utf8",
      maxBuffer: Infinity,
    });
    if (status !== 0)
      throw new Error(`${app.label} failed, so the stacks are unknown.\n${error?.message ?? (stdout + stderr).trim()}`);
    const stacks = existsSync(join(outdir, "manifest.json")) ? readSynthesizedStacks(outdir) : {};
    const missing = STACK_IDS.filter((id) => !Object.hasOwn(stacks, id));
    if (missing.length > 0)
      throw new Error(
        `${app.label} does not declare the platform's stacks ${missing.join(", ")}, so their jobs are unknown.\n` +
          "Fix: declare them in main.ts with runApp((app, environment) => { declareStacks(app, environment); })",
      );
    return Object.fromEntries(orderStacks(stacks).map((id) => [id, stacks[id].terraform]));
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
}

/** The items of Nomad variables, by the variable's path. */
export type Settings = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** Returns the job in a `jobspec` argument, or undefined if that is not Nomad's JSON. */
export function parseJobspec(jobspec: unknown): ApiJob | undefined {
  const job = parseJson(unescapeTemplates(String(jobspec)));
  return isRecord(job) ? ((job.Job ?? job) as ApiJob) : undefined;
}

export interface ProjectJob {
  /** The job's ID. If another namespace has the same one, the namespace comes first. */
  readonly name: string;
  readonly job: ApiJob;
  /** False if the job contains a Terraform expression, whose value only an apply knows. */
  readonly isLiteral: boolean;
}

/**
 * Returns the Nomad jobs of the stacks.
 * @throws Error if one cannot be read, so that no check or job file silently omits it
 */
export function listJobs(stacks: readonly TerraformJson[]): ProjectJob[] {
  const jobs: ProjectJob[] = [];
  for (const [address, { jobspec }] of stacks.flatMap((stack) => Object.entries(stack.resource?.nomad_job ?? {}))) {
    const job = parseJobspec(jobspec);
    if (!job)
      throw new Error(`nomad_job.${address} is not a JSON job, so it cannot be read.\nFix: declare it with HclJob`);
    const name = jobs.some(({ name }) => name === job.ID) ? `${job.Namespace}.${job.ID}` : job.ID;
    jobs.push({ name, job, isLiteral: !/(?<!\$)\$\{|(?<!%)%\{/.test(String(jobspec)) });
  }
  return jobs;
}

/** Returns the market catalog and the tuning, which contain no secrets. */
export function readSettings(stacks: readonly TerraformJson[]): Settings {
  const outputs = stacks.flatMap(({ output }) => output?.[SETTINGS_OUTPUT] ?? []).filter(({ sensitive }) => !sensitive);
  return Object.assign({}, ...outputs.map(({ value }) => (isRecord(value) ? value : {}))) as Settings;
}
