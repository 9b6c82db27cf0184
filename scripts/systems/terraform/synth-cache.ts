/**
 * Synthesizes the project's stacks into the environment's output folder. The operator's own app may read anything, so it
 * runs every time. The unmodified main.ts has known inputs: it is cached, and needs no second process.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { keepStatesOutOfGit } from "../../../constructs/state/privacy";
import { installStacks } from "../../../constructs/state/working-directories";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { parseJson } from "../../command/json";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../replace-file";
import { readSynthesizedStacks } from "./manifest";
import { findProjectApp } from "./project-app";
import { synthesizeInChildProcess, type SynthResult } from "./synth-process";

export type { SynthResult };

const recordSchema = z.object({ inputs: z.string(), texts: z.string(), held: z.number() });

/**
 * Synthesizes the stacks of the project's app, unless the cached output is up to date.
 * @param sources hash of the running source code, used in the cache key.
 * @default GVFX_BUNDLE; without a hash, nothing is cached
 * @throws Error when a guardrail is violated
 */
export async function synthesizeCached(
  environment: Environment,
  sources = process.env.GVFX_BUNDLE,
): Promise<SynthResult> {
  const app = findProjectApp();
  if (!app.isStock) return synthesizeUncached(environment, app);

  const folder = outputFolder(environment.name);
  const record = join(".gvfx", `${folder}.synthesized.json`);
  const inputs =
    sources &&
    hashParts([
      sources,
      process.version,
      JSON.stringify(environment),
      ...readFileContents(synthInputFiles(environment)),
    ]);
  const known =
    inputs !== undefined && existsSync(record)
      ? recordSchema.safeParse(parseJson(readFileSync(record, "utf8"))).data
      : undefined;
  if (known && known.inputs === inputs) {
    const stacks = readStacksIfComplete(folder);
    if (stacks && hashStacks(stacks) === known.texts) {
      keepStatesOutOfGit(environment, folder);
      return { stacks, held: known.held };
    }
  }

  const { stacks, held } = await synthesizeUncached(environment, app);
  if (inputs !== undefined)
    allowInDryRun("cache", () => replaceFile(record, JSON.stringify({ inputs, texts: hashStacks(stacks), held })));
  return { stacks, held };
}

/** Synthesizes the stacks of the project's app. @throws Error when the app fails, as when a guardrail is violated */
export async function synthesizeUncached(environment: Environment, app = findProjectApp()): Promise<SynthResult> {
  if (!app.isStock) return synthesizeInChildProcess(environment, app);
  // Import lazily: cdktf takes longer to load than everything else combined.
  const { guardrailCount, synthesize } = await import("../../../synth");
  // Read the stacks before they reach the output folder, where another command may replace them.
  let stacks: SynthResult["stacks"] = {};
  const write = (outdir: string): void => {
    withoutTokenStackTraces(() => synthesize(environment, outdir));
    stacks = readSynthesizedStacks(outdir);
  };
  installStacks(environment, write, process.env);
  return { stacks, held: guardrailCount() };
}

/** Keeps cdktf from capturing a stack trace for every token, as scripts/synth.cjs does for its whole process. */
function withoutTokenStackTraces(work: () => void): void {
  const { captureStackTrace } = Error;
  if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;
  try {
    work();
  } finally {
    Error.captureStackTrace = captureStackTrace;
  }
}

function readStacksIfComplete(folder: string): SynthResult["stacks"] | undefined {
  try {
    return readSynthesizedStacks(folder);
  } catch {
    return undefined;
  }
}

const hashStacks = (stacks: SynthResult["stacks"]): string => hashParts([JSON.stringify(stacks)]);

/** Returns the files that a synth reads besides the sources and the environment. */
function synthInputFiles({ nomad, images }: Environment): string[] {
  // Include images.lock.json: it may have changed since the source code was hashed at process start.
  return [nomad.rotationFile, nomad.caFile, images.lockFile ?? join(SOURCE_ROOT, "images.lock.json")];
}

const readFileContents = (files: readonly string[]): string[] =>
  files.map((file) => (existsSync(file) ? readFileSync(file, "utf8") : "none"));

function hashParts(parts: readonly string[]): string {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(`${Buffer.byteLength(part)}:`).update(part);
  return hash.digest("hex");
}
