/**
 * Synthesizes an environment's stacks into its output folder, reusing the previous output if the inputs are unchanged.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { STACK_IDS } from "../../../contracts/stacks";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { parseJson } from "../../command/json";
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
  const texts = (): string =>
    hashParts(
      readFileContents(
        ["manifest.json", ...STACK_IDS.map((stack) => join("stacks", stack, "cdk.tf.json"))].map((file) =>
          join(folder, file),
        ),
      ),
    );
  const known =
    inputs !== undefined && existsSync(record)
      ? recordSchema.safeParse(parseJson(readFileSync(record, "utf8"))).data
      : undefined;
  if (known && known.inputs === inputs && known.texts === texts())
    return { stacks: readSynthesizedStacks(folder), held: known.held };

  // Import lazily: cdktf takes longer to load than everything else combined.
  const { guardrailCount, synthesizeInPlace } = await import("../../../synth");
  synthesizeInPlace(environment);
  const held = guardrailCount();
  if (inputs !== undefined) {
    mkdirSync(".gvfx", { recursive: true });
    writeFileSync(record, JSON.stringify({ inputs, texts: texts(), held }));
  }
  return { stacks: readSynthesizedStacks(folder), held };
}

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
