/** The synthesized stacks of an environment, in its output folder: rewritten only when what goes into them has changed. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { STACK_IDS } from "../../../contracts/stacks";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";
import { readSynthesized, type SynthesizedStack } from "./manifest";

export interface Synthesized {
  readonly stacks: Readonly<Record<string, SynthesizedStack>>;
  /** How many guardrails hold. */
  readonly held: number;
}

const recordSchema = z.object({ inputs: z.string(), texts: z.string(), held: z.number() });

/**
 * @param sources hash of all the sources that run, by which stacks of an earlier time are known to be those of now. @default unknown
 * @throws Error when a guardrail is broken
 */
export async function synthesizeCached(
  environment: Environment,
  sources = process.env.GVFX_BUNDLE,
): Promise<Synthesized> {
  const folder = outputFolder(environment.name);
  const record = join(".gvfx", `${folder}.synthesized.json`);
  const inputs =
    sources && hashOf([sources, process.version, JSON.stringify(environment), ...contents(filesOf(environment))]);
  const texts = (): string =>
    hashOf(
      contents(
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
    return { stacks: readSynthesized(folder), held: known.held };

  // Loaded only here: cdktf takes longer to load than all else.
  const { guardrailCount, synthesizeInPlace } = await import("../../../synth");
  synthesizeInPlace(environment);
  const held = guardrailCount();
  if (inputs !== undefined) {
    mkdirSync(".gvfx", { recursive: true });
    writeFileSync(record, JSON.stringify({ inputs, texts: texts(), held }));
  }
  return { stacks: readSynthesized(folder), held };
}

/** What a synth reads besides the sources and the environment. */
function filesOf({ nomad, images }: Environment): string[] {
  return [nomad.rotationFile, nomad.authorityFile, ...(images.lockFile === undefined ? [] : [images.lockFile])];
}

const contents = (files: readonly string[]): string[] =>
  files.map((file) => (existsSync(file) ? readFileSync(file, "utf8") : "none"));

function hashOf(parts: readonly string[]): string {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(`${Buffer.byteLength(part)}:`).update(part);
  return hash.digest("hex");
}
