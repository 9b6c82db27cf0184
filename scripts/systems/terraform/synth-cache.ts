/**
 * Synthesizes an environment's stacks into its output folder, reusing the previous output if the inputs are unchanged.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { keepStatesOutOfGit } from "../../../constructs/state/privacy";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { parseJson } from "../../command/json";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../replace-file";
import { readSynthesizedStacks, type SynthesizedStack } from "./manifest";

export interface SynthResult {
  readonly stacks: Readonly<Record<string, SynthesizedStack>>;
  /** Number of guardrails (policy checks on the stacks) that passed. */
  readonly held: number;
}

const recordSchema = z.object({ inputs: z.string(), texts: z.string(), held: z.number() });

/**
 * Synthesizes the stacks, unless the cached output is up to date.
 * @param sources hash of the running source code, used in the cache key.
 * @default GVFX_BUNDLE; without a hash, nothing is cached
 * @throws Error when a guardrail is violated
 */
export async function synthesizeCached(
  environment: Environment,
  sources = process.env.GVFX_BUNDLE,
): Promise<SynthResult> {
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

  // Import lazily: cdktf takes longer to load than everything else combined.
  const { guardrailCount, synthesizeInPlace } = await import("../../../synth");
  // Read the stacks before they reach the output folder, where another command may replace them.
  let stacks: SynthResult["stacks"] = {};
  synthesizeInPlace(environment, undefined, undefined, (outdir) => (stacks = readSynthesizedStacks(outdir)));
  const held = guardrailCount();
  if (inputs !== undefined)
    allowInDryRun("cache", () => replaceFile(record, JSON.stringify({ inputs, texts: hashStacks(stacks), held })));
  return { stacks, held };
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
