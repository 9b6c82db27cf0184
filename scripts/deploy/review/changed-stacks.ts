/**
 * Finds the stacks that a change affects by comparing their synthesized output, regardless of which source files
 * changed.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { matchesAnyBackend, type Backend } from "../../../constructs/state/initialization";
import { listStackIds } from "../../../constructs/state/output-folder";
import { isRecord, parseJson } from "../../command/json";
import {
  orderStacks,
  readManifest,
  type ListedStack,
  type SynthesizedStack,
  type TerraformJson,
} from "../../systems/terraform/manifest";
import { joinWithAnd } from "../preview/descriptions";

/** Both versions of a stack's synthesized Terraform. A revision that lacks the stack has an empty one. */
export interface ChangedStack {
  readonly stack: string;
  readonly before: TerraformJson;
  readonly after: TerraformJson;
}

/**
 * Returns the stacks whose synthesized output differs, in dependency order.
 * @param before the output folder of `cdktf synth` before the change; without it, every stack is new
 * @param after the output folder after the change
 * @param others the state backends of other environments.
 * @default none
 * @throws Error if a folder lacks a stack, or contains another environment's stacks
 */
export function findChangedStacks(
  before: string | undefined,
  after: string,
  others: readonly Backend[] = [],
): ChangedStack[] {
  return compareStacks(before, after, others).filter(isChanged);
}

/** Like {@link findChangedStacks}, but also returns the unchanged stacks. */
export function compareStacks(before: string | undefined, after: string, others: readonly Backend[]): ChangedStack[] {
  const [was, is] = [before, after].map((folder) =>
    folder === undefined ? new Map<string, SynthesizedStack>() : readStackConfigurations(folder, others),
  );
  return orderStacks(Object.fromEntries([...was, ...is])).map((stack) => ({
    stack,
    before: was.get(stack)?.terraform ?? {},
    after: is.get(stack)?.terraform ?? {},
  }));
}

export function isChanged({ before, after }: ChangedStack): boolean {
  return JSON.stringify(before, omitCdktfMetadata) !== JSON.stringify(after, omitCdktfMetadata);
}

function readStackConfigurations(folder: string, others: readonly Backend[]): Map<string, SynthesizedStack> {
  const fix = `write them there first: CDKTF_OUTDIR=${folder} node scripts/synth.cjs, in a checkout of that revision`;
  const files = listStackFiles(folder);
  const missing = files.filter(({ file }) => !existsSync(file)).map(({ stack }) => stack);
  if (missing.length === files.length) throw new Error(`${folder} holds no synthesized stacks; ${fix}`);
  if (missing.length > 0)
    throw new Error(
      `${folder} holds only some of its stacks and lacks ${joinWithAnd(missing)}: its synth was refused or interrupted; ${fix}`,
    );
  return new Map(
    files.map(({ stack, file, dependencies }) => {
      const text = parseJson(readFileSync(file, "utf8"));
      if (!isRecord(text)) throw new Error(`${file} is not a synthesized stack; ${fix}`);
      const { backend, cloud } = isRecord(text.terraform) ? text.terraform : {};
      const state = isRecord(backend) ? { type: "local", config: backend.local } : { type: "cloud", config: cloud };
      if (matchesAnyBackend(state, stack, others))
        throw new Error(
          `${folder} holds the stacks of another environment, so all would appear changed; ${fix}, and with the same GVFX_ENV`,
        );
      return [stack, { dependencies, terraform: text }];
    }),
  );
}

/**
 * Lists the stack files that the synth manifest names, which may be outside the folder. Without a manifest, expects the
 * platform's stacks and takes any other in stacks/.
 */
function listStackFiles(folder: string): (ListedStack & { readonly stack: string })[] {
  const manifest = readManifest(folder);
  if (manifest) return Object.entries(manifest).map(([stack, listed]) => ({ stack, ...listed }));
  return listStackIds(folder).map((stack) => ({
    stack,
    dependencies: [],
    file: join(folder, "stacks", stack, "cdk.tf.json"),
  }));
}

/**
 * JSON replacer that drops cdktf's "//" metadata (its version and construct paths), which does not affect what is
 * deployed.
 */
export function omitCdktfMetadata(key: string, value: unknown): unknown {
  return key === "//" ? undefined : value;
}
