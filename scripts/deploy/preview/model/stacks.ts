/**
 * The preview's model of each stack: the resources that it creates, and the values that it reads from earlier stacks.
 */
import {
  listDirectDependencies,
  orderStacks,
  type SynthesizedStack,
  type TerraformBlocks,
  type TerraformJson,
} from "../../../systems/terraform/manifest";

export interface StackModel {
  readonly id: string;
  /** The stack's direct dependencies, which must be deployed first. */
  readonly after: readonly string[];
  /** Number of resources that the stack creates. */
  readonly resources: number;
  /** Number of resources that Terraform refuses to destroy (prevent_destroy). */
  readonly kept: number;
  /** The stack's resources, grouped by the top-level construct that declares them. */
  readonly constructs: readonly ConstructModel[];
  /** Number of data sources, excluding remote state. */
  readonly lookups: number;
  readonly reads: readonly CrossStackReference[];
}

interface ConstructModel {
  /** Id of a top-level construct of the stack. */
  readonly id: string;
  readonly resources: number;
  readonly types: readonly { readonly type: string; readonly count: number }[];
}

/** A cross-stack reference: an output of one stack that another stack reads. */
export interface CrossStackReference {
  readonly from: string;
  /** The referenced attribute in the source stack, such as "tls_self_signed_cert.ca.cert_pem". */
  readonly value: string;
  /** The providers, locals, resources and data sources that use the value. */
  readonly usedBy: readonly string[];
}

/** Returns a model of each stack, in deploy order. */
export function buildStackModels(stacks: Readonly<Record<string, SynthesizedStack>>): StackModel[] {
  return orderStacks(stacks).map((id) => {
    const { terraform } = stacks[id];
    const resources = listNamedBlocks(terraform.resource);
    return {
      id,
      after: listDirectDependencies(stacks, id),
      resources: resources.length,
      kept: resources.filter(({ block }) => block.lifecycle?.prevent_destroy === true).length,
      constructs: constructModels(id, resources),
      lookups: listNamedBlocks(terraform.data).filter(({ type }) => type !== REMOTE_STATE).length,
      reads: findCrossStackReferences(id, stacks),
    };
  });
}

/** Returns the id of the stack that deploys a job, if any does. */
export function findStackOfJob(job: string, stacks: Readonly<Record<string, SynthesizedStack>>): string | undefined {
  return Object.keys(stacks).find((id) => Object.hasOwn(stacks[id].terraform.resource?.nomad_job ?? {}, job));
}

const REMOTE_STATE = "terraform_remote_state";

interface NamedBlock {
  readonly type: string;
  readonly name: string;
  readonly block: TerraformBlocks[string][string];
}

function listNamedBlocks(byType: TerraformBlocks = {}): NamedBlock[] {
  return Object.entries(byType).flatMap(([type, named]) =>
    Object.entries(named).map(([name, block]) => ({ type, name, block })),
  );
}

function constructModels(stack: string, resources: readonly NamedBlock[]): ConstructModel[] {
  const byConstruct = new Map<string, Map<string, number>>();
  for (const { type, name, block } of resources) {
    const construct = block["//"]?.metadata?.path?.slice(stack.length + 1).split("/")[0] ?? name;
    const types = byConstruct.get(construct) ?? new Map<string, number>();
    byConstruct.set(construct, types.set(type, (types.get(type) ?? 0) + 1));
  }
  return [...byConstruct]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([id, types]) => ({
      id,
      resources: [...types.values()].reduce((sum, n) => sum + n, 0),
      types: [...types].sort(([a], [b]) => (a < b ? -1 : 1)).map(([type, count]) => ({ type, count })),
    }));
}

const CROSS_STACK_REFERENCE =
  /data\.terraform_remote_state\.cross-stack-reference-input-([A-Za-z0-9_-]+)\.outputs\.([A-Za-z0-9_-]+)/g;

function findCrossStackReferences(
  id: string,
  stacks: Readonly<Record<string, SynthesizedStack>>,
): CrossStackReference[] {
  const uses = new Map<string, { from: string; value: string; usedBy: Set<string> }>();
  for (const [where, text] of listStringsByBlock(stacks[id].terraform)) {
    for (const [reference, from, output] of text.matchAll(CROSS_STACK_REFERENCE)) {
      const use = uses.get(reference) ?? {
        from,
        value: outputValue(stacks[from]?.terraform, output),
        usedBy: new Set<string>(),
      };
      uses.set(reference, use);
      use.usedBy.add(where);
    }
  }
  return [...uses.values()]
    .map(({ from, value, usedBy }) => ({ from, value, usedBy: [...usedBy].sort() }))
    .sort((a, b) => (a.from + a.value < b.from + b.value ? -1 : 1));
}

/** Returns an output's expression without the enclosing `${}`, or the output's name if its value is not a string. */
function outputValue(terraform: TerraformJson | undefined, output: string): string {
  const value = terraform?.output?.[output]?.value;
  return typeof value === "string" ? value.replace(/^\$\{(.*)\}$/s, "$1") : output;
}

/** Lists every string in a stack's configuration, paired with the name of the block that contains it. */
function listStringsByBlock(terraform: TerraformJson): (readonly [string, string])[] {
  const providers = Object.entries(terraform.provider ?? {}).flatMap(([name, config]) =>
    collectStrings(config).map((text) => [`provider ${name}`, text] as const),
  );
  const others = [...listNamedBlocks(terraform.resource), ...listNamedBlocks(terraform.data)].flatMap(
    ({ type, name, block }) => collectStrings(block).map((text) => [`${type}.${name}`, text] as const),
  );
  const locals = Object.entries((terraform.locals ?? {}) as Readonly<Record<string, unknown>>).flatMap(
    ([name, value]) => collectStrings(value).map((text) => [`local ${name}`, text] as const),
  );
  return [...providers, ...locals, ...others];
}

function collectStrings(value: unknown): string[] {
  if (typeof value === "string") return [value];
  return value && typeof value === "object" ? Object.values(value).flatMap(collectStrings) : [];
}
