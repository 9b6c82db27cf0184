/** Which stacks a change touches: those whose synthesized text differs, regardless of the file that changed. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { isStateOfAny, type Backend } from "../../../constructs/state/initialization";
import { STACK_IDS } from "../../../contracts/stacks";
import { isRecord, parseJson } from "../../command/json";
import { listed } from "../preview/words";

const manifestSchema = z.object({ stacks: z.record(z.string(), z.object({ synthesizedStackPath: z.string() })) });

/**
 * @param before folder that `cdktf synth` wrote before the change
 * @param after and after it
 * @param others where other environments keep their states. @default none is known
 * @returns ids in the order of their dependencies
 * @throws Error when a folder does not hold all the stacks of a synth, or another environment's
 */
export function touchedStacks(before: string, after: string, others: readonly Backend[] = []): string[] {
  const [was, is] = [before, after].map((folder) => textsIn(folder, others));
  return STACK_IDS.filter((stack) => was.get(stack) !== is.get(stack));
}

function textsIn(folder: string, others: readonly Backend[]): Map<string, string> {
  const fix = `write them there first: CDKTF_OUTDIR=${folder} node scripts/synth.cjs, in a checkout of that revision`;
  const files = filesIn(folder);
  const missing = files.filter(({ file }) => !existsSync(file)).map(({ stack }) => stack);
  if (missing.length === files.length) throw new Error(`${folder} holds no synthesized stacks; ${fix}`);
  if (missing.length > 0)
    throw new Error(
      `${folder} holds only some of its stacks and lacks ${listed(missing)}: its synth was refused or interrupted; ${fix}`,
    );
  return new Map(
    files.map(({ stack, file }) => {
      const text = parseJson(readFileSync(file, "utf8"));
      if (!isRecord(text)) throw new Error(`${file} is not a synthesized stack; ${fix}`);
      const { backend, cloud } = isRecord(text.terraform) ? text.terraform : {};
      const state = isRecord(backend) ? { type: "local", config: backend.local } : { type: "cloud", config: cloud };
      if (isStateOfAny(state, stack, others))
        throw new Error(
          `${folder} holds the stacks of another environment, so all would appear changed; ${fix}, and with the same GVFX_ENV`,
        );
      return [stack, JSON.stringify(text, withoutNotes)];
    }),
  );
}

/** Files that the synth's manifest lists, which may lie outside the folder; without a manifest, each stack in its own folder. */
function filesIn(folder: string): { readonly stack: string; readonly file: string }[] {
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

/** Leaves out cdktf's notes on itself and on where constructs are declared: they change nothing that is deployed. */
function withoutNotes(key: string, value: unknown): unknown {
  return key === "//" ? undefined : value;
}
