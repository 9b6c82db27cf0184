/** Reads the synthesized stacks, and the order in which to deploy them, from cdktf's output folder. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isOwnStack, RESERVED_STACK_IDS } from "../../../environments/sandbox";

/** A resource or data source block. `//` holds cdktf's metadata. */
interface TerraformBlock {
  readonly "//"?: { readonly metadata?: { readonly path?: string; readonly uniqueId?: string } };
  readonly lifecycle?: { readonly prevent_destroy?: boolean; readonly precondition?: readonly unknown[] };
  readonly [argument: string]: unknown;
}

/** Blocks by type and name. */
export type TerraformBlocks = Readonly<Record<string, Readonly<Record<string, TerraformBlock>>>>;

/** The parts of a synthesized stack that gvfx reads. */
export interface TerraformJson {
  readonly resource?: TerraformBlocks;
  readonly data?: TerraformBlocks;
  /** Ephemeral resources, which exist only while Terraform runs and are not stored in the plan or state. */
  readonly ephemeral?: TerraformBlocks;
  readonly output?: Readonly<Record<string, { readonly value: unknown; readonly sensitive?: boolean }>>;
  readonly provider?: Readonly<Record<string, unknown>>;
  readonly terraform?: {
    readonly backend?: { readonly local?: { readonly path?: string } };
    readonly [setting: string]: unknown;
  };
  readonly [block: string]: unknown;
}

export interface SynthesizedStack {
  /** IDs of the stacks that must be deployed before this one. */
  readonly dependencies: readonly string[];
  readonly terraform: TerraformJson;
}

/** The stacks of an app, by id, with their direct dependencies. */
export type StackGraph = Readonly<Record<string, Pick<SynthesizedStack, "dependencies">>>;

interface ManifestStack {
  readonly constructPath?: string;
  /** Construct paths of other stacks. */
  readonly dependencies?: readonly string[];
  readonly synthesizedStackPath: string;
}

export interface ListedStack extends Pick<SynthesizedStack, "dependencies"> {
  /** Path of the stack's cdk.tf.json. */
  readonly file: string;
}

/** Reads the manifest in `outdir`. Returns undefined if there is none. */
export function readManifest(outdir: string): Record<string, ListedStack> | undefined {
  const file = join(outdir, "manifest.json");
  if (!existsSync(file)) return undefined;
  const stacks = Object.entries(readJson<{ readonly stacks: Record<string, ManifestStack> }>(file).stacks);
  // A stack inside another construct has a path that differs from its id.
  const idOf = (path: string): string => stacks.find(([, { constructPath }]) => constructPath === path)?.[0] ?? path;
  return Object.fromEntries(
    stacks.map(([id, { dependencies = [], synthesizedStackPath }]) => [
      id,
      { dependencies: dependencies.map(idOf), file: join(outdir, synthesizedStackPath) },
    ]),
  );
}

/** Reads the synthesized stacks in `outdir`, keyed by stack id. */
export function readSynthesizedStacks(outdir: string): Record<string, SynthesizedStack> {
  const stacks = readManifest(outdir);
  if (!stacks) throw new Error(`${outdir} has no manifest.json, so its stacks are unknown.\nFix: npx cdktf synth`);
  return Object.fromEntries(
    Object.entries(stacks).map(([id, { dependencies, file }]) => [
      id,
      { dependencies, terraform: readJson<TerraformJson>(file) },
    ]),
  );
}

/** Reads one stack from an environment's own output folder. Returns undefined if it is not synthesized. */
export function readStackConfiguration(outdir: string, stack: string): TerraformJson | undefined {
  const file = join(outdir, "stacks", stack, "cdk.tf.json");
  return existsSync(file) ? readJson<TerraformJson>(file) : undefined;
}

/**
 * Returns the stacks' ids in deploy order. Each stack follows its dependencies. A stack of main.ts comes as late as
 * possible, because it may need the cluster without saying so; independent ones are sorted by name.
 */
export function orderStacks(stacks: StackGraph): string[] {
  return withPrerequisites(stacks, Object.keys(stacks));
}

/** Returns the stacks that `stack` depends on, directly or not, in deploy order. */
export function listPrerequisites(stacks: StackGraph, stack: string): string[] {
  return withPrerequisites(stacks, [stack]).slice(0, -1);
}

/** Returns a stack's dependencies, without those that another one implies. */
export function listDirectDependencies(stacks: StackGraph, stack: string): string[] {
  const { dependencies } = stacks[stack];
  const implied = dependencies.flatMap((other) => listPrerequisites(stacks, other));
  return dependencies.filter((dependency) => !implied.includes(dependency));
}

function withPrerequisites(stacks: StackGraph, roots: readonly string[]): string[] {
  const [visited, order] = [new Set<string>(), [] as string[]];
  const visit = (ids: readonly string[]): void => {
    for (const id of [...RESERVED_STACK_IDS.filter((known) => ids.includes(known)), ...ids.filter(isOwnStack).sort()]) {
      if (visited.has(id) || !Object.hasOwn(stacks, id)) continue;
      visited.add(id);
      visit(stacks[id].dependencies);
      order.push(id);
    }
  };
  visit(roots);
  return order;
}

function readJson<T>(path: string): T {
  return JSON.parse(readFileSync(path, "utf8")) as T;
}
