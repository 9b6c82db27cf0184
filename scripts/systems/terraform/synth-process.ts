/** Synthesizes the stacks by running the project's app in a child process, and checks what it wrote. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { usesEnvironmentBackend } from "../../../constructs/state/state-location";
import { installStacks } from "../../../constructs/state/working-directories";
import { ProblemError } from "../../../contracts/problem";
import { STACK_IDS } from "../../../contracts/stacks";
import { getGvfxEnvValue } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { CHECKED_FILE } from "../../../environments/synth-request";
import { showNotice } from "../../command/notices";
import { allowInDryRun } from "../../command/write-guard";
import { run, RunFailed } from "../run";
import { readSynthesizedStacks, type SynthesizedStack } from "./manifest";
import { buildAppVariables, findProjectApp, type ProjectApp } from "./project-app";
import { describeTypeScriptConflict } from "./typescript-version";
import { isDisposableEnvironment, RESERVED_STACK_IDS } from "../../../environments/sandbox";

export interface SynthResult {
  readonly stacks: Readonly<Record<string, SynthesizedStack>>;
  /** Number of guardrails (policy checks on the stacks) that passed. */
  readonly held: number;
}

/**
 * Runs the project's app, and moves its stacks into the environment's output folder. The app writes to an empty folder,
 * so that earlier stacks cannot pass for its result. It loads the environment from disk, except for `images.lockFile`.
 * @param environment an environment that this process has loaded
 * @throws Error with the app's own message, after removing the previous stacks
 */
export async function synthesizeInChildProcess(
  environment: Environment,
  app: ProjectApp = findProjectApp(),
): Promise<SynthResult> {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-synth-"));
  try {
    const [outcome] = await Promise.allSettled([runProjectApp(environment, app, outdir)]);
    installStacks(
      environment,
      (folder) => {
        if (outcome.status === "rejected") throw outcome.reason;
        cpSync(outdir, folder, { recursive: true, verbatimSymlinks: true });
      },
      process.env,
    );
    return (outcome as PromiseFulfilledResult<SynthResult>).value;
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
}

async function runProjectApp(environment: Environment, app: ProjectApp, outdir: string): Promise<SynthResult> {
  const { name, images } = environment;
  const env = buildAppVariables(app.context, getGvfxEnvValue(name), { name, outdir, lockFile: images.lockFile });
  const printed: string[] = [];
  try {
    await allowInDryRun("cache", () => run(app.program, app.args, { env, onLine: (line) => printed.push(line) }));
  } catch (error) {
    throw error instanceof RunFailed ? explainFailure(app, error) : error;
  }
  // Standard output is for the command's own result.
  if (printed.length > 0) showNotice(printed.join("\n"));
  const stacks = readRequestedStacks(environment, app.label, outdir);
  const checked = join(outdir, CHECKED_FILE);
  if (existsSync(checked)) return { stacks, held: Number(readFileSync(checked, "utf8")) };
  // The app called `app.synth()` itself, which applies only the guardrails on constructs.
  const { guardrailCount, requireSoundStackFiles } = await import("../../../synth");
  requireSoundStackFiles(outdir);
  return { stacks, held: guardrailCount() };
}

function explainFailure({ label }: ProjectApp, { status, transcript }: RunFailed): ProblemError {
  const conflict = label.includes("ts-node") ? describeTypeScriptConflict() : [];
  const fix = conflict.join("\n") || "Fix: correct it. GVFX_STACK_TRACES=1 shows where an error was thrown";
  const advice = transcript.includes("Fix: ") ? "" : `\n${label} failed (${status}), so nothing was planned.\n${fix}`;
  return new ProblemError("app-failed", { status }, `${transcript.trim()}${advice}`.trim());
}

/** @throws ProblemError unless `outdir` has all of the platform's stacks, declared for `environment` */
function readRequestedStacks(environment: Environment, label: string, outdir: string): SynthResult["stacks"] {
  const refuse = (id: string, data: Record<string, unknown>, what: string): ProblemError =>
    new ProblemError(
      id,
      data,
      `${label} ${what}\nNothing was planned.\n` +
        "Fix: declare the stacks in main.ts with runApp((app, environment) => { declareStacks(app, environment); })",
    );
  if (!existsSync(join(outdir, "manifest.json")))
    throw refuse("app-wrote-nothing", {}, "wrote no stacks to the folder in CDKTF_OUTDIR.");
  const stacks = readSynthesizedStacks(outdir);
  const expected = isDisposableEnvironment(environment) ? RESERVED_STACK_IDS : STACK_IDS;
  const missing = expected.filter((id) => !Object.hasOwn(stacks, id));
  if (missing.length > 0)
    throw refuse("app-omits-stacks", { missing }, `does not declare the platform's stacks ${missing.join(", ")}.`);
  const foreign = STACK_IDS.filter((id) => !usesEnvironmentBackend(environment, id, stacks[id].terraform));
  if (foreign.length > 0)
    throw refuse(
      "app-other-environment",
      { stacks: foreign },
      `declares ${foreign.join(", ")} with another state than "${environment.name}" has. It may ignore GVFX_ENV.`,
    );
  return stacks;
}
