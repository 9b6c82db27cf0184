/** Writes an app's stacks to disk, and removes them again if they fail a guardrail. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { types } from "node:util";
import { App } from "cdktf";
import { RESOURCE_RULES, findSecretsInStackJson } from "./constructs/guardrails/guardrails";
import { JOB_RULES } from "./constructs/guardrails/rules";
import { requireJsonOutput } from "./constructs/state/cdktf-cli";
import { requireExistingState } from "./constructs/state/former-states";
import { stackFiles } from "./constructs/state/output-folder";
import { danglingReferences } from "./constructs/state/platform-stack";
import { installStacks } from "./constructs/state/working-directories";
import { ProblemError } from "./contracts/problem";
import { STACK_IDS } from "./contracts/stacks";
import { formatError } from "./environments/errors";
import { loadEnvironment } from "./environments/load";
import { CDKTF_FOLDER } from "./environments/output";
import type { Environment } from "./environments/schema";
import { CHECKED_FILE, findSynthRequest } from "./environments/synth-request";
import { declareStacks } from "./stacks/platform";

export { declareStacks, STACK_IDS };

type DeclareStacks = (app: App, environment: Environment) => void;

/** Returns the number of guardrail rules that a successful synth has passed. */
export function guardrailCount(): number {
  return JOB_RULES.length + RESOURCE_RULES.length;
}

/**
 * Writes an environment's stacks to `outdir` (default: CDKTF_OUTDIR, or else cdktf.out).
 * @throws Error if a guardrail is violated, after removing the written stacks
 */
export function synthesize(environment: Environment, outdir?: string, declare: DeclareStacks = declareStacks): void {
  requireJsonOutput(process.env);
  const app = new App({ outdir, stackTraces: false });
  const result: unknown = declare(app, environment);
  if (types.isPromise(result))
    throw new ProblemError(
      "async-declaration",
      {},
      "The function that declares the stacks is async, so whatever it adds after an await would be left out.\n" +
        "Fix: in main.ts, await your data first, and then call runApp with a synchronous function",
    );
  synthesizeGuarded(app);
}

/**
 * Writes an environment's stacks to its own output directory, and prepares their Terraform working directories.
 * @param cdktfOutdir the directory in which cdktf expects the stacks; omit it when cdktf is not the caller
 * @returns the environment's output directory
 * @throws Error if a guardrail is violated, in which case no stack is left in the directory
 */
export function synthesizeInPlace(environment: Environment, cdktfOutdir?: string, declare?: DeclareStacks): string {
  const request = findSynthRequest();
  if (request && (request.name ?? environment.name) === environment.name) {
    synthesize(environment, request.outdir, declare);
    return request.outdir;
  }
  return installStacks(environment, (outdir) => synthesize(environment, outdir, declare), process.env, cdktfOutdir);
}

/**
 * Runs a main.ts: loads the environment that GVFX_ENV names, lets `declare` add stacks to a new app, and writes them.
 * On an error, prints it and sets the exit status.
 */
export function runApp(declare: DeclareStacks): void {
  try {
    const environment = loadEnvironment(process.env.GVFX_ENV);
    // cdktf initializes and deploys right after the synth. The second check covers the stacks that are new to it.
    requireExistingState(environment);
    synthesizeInPlace(environment, process.env.CDKTF_OUTDIR ?? CDKTF_FOLDER, declare);
    requireExistingState(environment);
  } catch (error) {
    // A programming error needs its location.
    if (process.env.GVFX_STACK_TRACES || error instanceof TypeError || error instanceof ReferenceError) throw error;
    console.error(formatError(error));
    process.exitCode = 1;
  }
}

/**
 * Synthesizes an app. Removes its stacks and throws if one violates a guardrail, contains a secret or has a dangling
 * reference.
 */
export function synthesizeGuarded(app: App): void {
  try {
    app.synth();
  } catch (error) {
    // Remove the stacks written before the error and those from the previous synth, so that none can be deployed by
    // mistake.
    for (const file of stackFiles(app.outdir)) rmSync(join(app.outdir, file));
    // cdktf's message suggests an option that would turn the guardrails off.
    if (error instanceof Error) error.message = error.message.replace(/\s*\n.*'skipValidation: true'.*\s*/, "");
    throw error;
  }
  requireSoundStackFiles(app.outdir);
  const request = findSynthRequest();
  if (request?.outdir === app.outdir) writeFileSync(join(app.outdir, CHECKED_FILE), String(guardrailCount()));
}

/** Removes `outdir` and throws if a stack in it contains a secret or has a dangling reference. */
export function requireSoundStackFiles(outdir: string): void {
  const stacks = stackFiles(outdir).map(
    (file) => [basename(dirname(file)), readFileSync(join(outdir, file), "utf8")] as const,
  );
  const violations = [
    ...stacks.flatMap(([stackId, text]) => findSecretsInStackJson(stackId, text)),
    ...danglingReferences(stacks),
  ];
  if (violations.length === 0) return;
  rmSync(outdir, { recursive: true });
  throw new Error(violations.join("\n"));
}
