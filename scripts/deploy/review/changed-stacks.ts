/**
 * Finds the stacks that a change affects by comparing their synthesized output, regardless of which source files
 * changed.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { matchesAnyBackend, type Backend } from "../../../constructs/state/initialization";
import { STACK_IDS } from "../../../contracts/stacks";
import { isRecord, parseJson } from "../../command/json";
import type { TerraformJson } from "../../systems/terraform/manifest";
import { joinWithAnd } from "../preview/descriptions";

const manifestSchema = z.object({ stacks: z.record(z.string(), z.object({ synthesizedStackPath: z.string() })) });

/** Both versions of a stack's synthesized Terraform. A revision that lacks the stack has an empty one. */
export interface ChangedStack {
  readonly stack: string;
  readonly before: TerraformJson;
  readonly after: TerraformJson;
}

/**
 * Returns the stacks whose synthesized output differs, in dependency order.
 * @param before the output folder of `cdktf synth` before the change
 * @param after the output folder after the change
 * @param others the state backends of other environments.
 * @default none
 * @throws Error if a folder lacks a stack, or contains another environment's stacks
 */
export function findChangedStacks(before: string, after: string, others: readonly Backend[] = []): ChangedStack[] {
  const [was, is] = [before, after].map((folder) => readStackConfigurations(folder, others));
  return STACK_IDS.map((stack) => ({ stack, before: was.get(stack) ?? {}, after: is.get(stack) ?? {} })).filter(
    (versions) =>
      JSON.stringify(versions.before, omitCdktfMetadata) !== JSON.stringify(versions.after, omitCdktfMetadata),
  );
}

function readStackConfigurations(folder: string, others: readonly Backend[]): Map<string, TerraformJson> {
  const fix = `write them there first: CDKTF_OUTDIR=${folder} node scripts/synth.cjs, in a checkout of that revision`;
  const files = listStackFiles(folder);
  const missing = files.filter(({ file }) => !existsSync(file)).map(({ stack }) => stack);
  if (missing.length === files.length) throw new Error(`${folder} holds no synthesized stacks; ${fix}`);
  if (missing.length > 0)
    throw new Error(
      `${folder} holds only some of its stacks and lacks ${joinWithAnd(missing)}: its synth was refused or interrupted; ${fix}`,
    );
  return new Map(
    files.map(({ stack, file }) => {
      const text = parseJson(readFileSync(file, "utf8"));
      if (!isRecord(text)) throw new Error(`${file} is not a synthesized stack; ${fix}`);
      const { backend, cloud } = isRecord(text.terraform) ? text.terraform : {};
      const state = isRecord(backend) ? { type: "local", config: backend.local } : { type: "cloud", config: cloud };
      if (matchesAnyBackend(state, stack, others))
        throw new Error(
          `${folder} holds the stacks of another environment, so all would appear changed; ${fix}, and with the same GVFX_ENV`,
        );
      return [stack, text];
    }),
  );
}

/**
 * Lists the stack files that the synth manifest names, which may be outside the folder. Without a manifest, assumes
 * stacks/<stack>/cdk.tf.json.
 */
function listStackFiles(folder: string): { readonly stack: string; readonly file: string }[] {
  const manifest = join(folder, "manifest.json");
  const { stacks } = existsSync(manifest)
    ? manifestSchema.parse(JSON.parse(readFileSync(manifest, "utf8")))
    : {
        stacks: Object.fromEntries(
          STACK_IDS.map((stack) => [stack, { synthesizedStackPath: join("stacks", stack, "cdk.tf.json") }]),
        ),
      };
  return Object.entries(stacks).map(([stack, { synthesizedStackPath }]) => ({
    stack,
    file: join(folder, synthesizedStackPath),
  }));
}

/**
 * JSON replacer that drops cdktf's "//" metadata (its version and construct paths), which does not affect what is
 * deployed.
 */
export function omitCdktfMetadata(key: string, value: unknown): unknown {
  return key === "//" ? undefined : value;
}
