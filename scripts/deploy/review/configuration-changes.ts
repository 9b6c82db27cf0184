/**
 * Describes the differences between two versions of a stack's synthesized Terraform, in the terms of `gvfx diff`.
 * Without state or providers, it infers each action from the configuration. Has no side effects.
 */
import { protectedResource } from "../../../constructs/guardrails/protected";
import { unescapeTemplates } from "../../../contracts/escaping";
import { IMAGE_VERSIONS_OUTPUT } from "../../../contracts/images";
import { isWaiverAddress } from "../../../contracts/waivers";
import { pluralize } from "../../command/format";
import { isRecord, parseJson } from "../../command/json";
import type { TerraformJson } from "../../systems/terraform/manifest";
import { describePlan, type ResourceChangeDescription, type StackPlanDescription } from "../diff/describe";
import { describeJobChanges, type JsonObject } from "../diff/job-changes";
import { isSameJson } from "../diff/json-diff";
import type { PlannedAction, PlannedChange } from "../diff/plan";
import { mapAddressesToConstructPaths } from "../diff/planner";
import { describeImageChange, type ImageTagOrCommitByDigest } from "../diff/image-changes";
import { formatRedactedValue } from "../diff/value-changes";
import { joinWithAnd } from "../preview/descriptions";
import { describeArgumentChanges } from "../diff/argument-changes";
import { omitCdktfMetadata, type ChangedStack } from "./changed-stacks";

/** Lines shown per change, so that one rewritten script leaves room for the other changes. */
const MAX_LINES_PER_CHANGE = 15;
/**
 * Name fragment of the Terraform locals that list unpinned images. The diff omits these locals, because it already
 * reports the image changes.
 */
const UNPINNED_IMAGES_LOCAL = "unpinned-images";
/** Terraform arguments that can change without forcing the resource to be replaced. */
const IN_PLACE_ARGUMENTS: ReadonlySet<string> = new Set(["lifecycle", "depends_on", "provisioner", "description"]);

interface ResourceVersions {
  readonly address: string;
  /** The construct path, such as "app/worker/job". */
  readonly path: string;
  readonly movedFrom: string | undefined;
  readonly before: JsonObject | undefined;
  readonly after: JsonObject | undefined;
}

type ChangeWithNotes = ResourceChangeDescription & Pick<StackPlanDescription, "notes">;

export function describeConfigurationChanges(changed: ChangedStack): StackPlanDescription {
  const [before, after] = [changed.before, changed.after].map(
    (terraform) => JSON.parse(JSON.stringify(terraform, omitNoise)) as TerraformJson,
  );
  const paths = new Map(
    [changed.before, changed.after].flatMap((terraform) => [
      ...mapAddressesToConstructPaths({ terraform, dependencies: [] }),
    ]),
  );
  const locals = findChangedLocals(toRecord(before.locals), toRecord(after.locals));
  const versions: ImageTagOrCommitByDigest = Object.assign(
    {},
    ...[before, after].map(({ output }) => output?.[IMAGE_VERSIONS_OUTPUT]?.value),
  );
  const resources = pairResources(before, after, paths).flatMap((resource) =>
    describeResource(resource, locals, versions),
  );
  const changes = [...resources.map(({ notes: _, ...change }) => change), ...describeOtherBlocks(before, after)];
  return {
    stack: changed.stack,
    changes: changes.map((change) => ({ ...change, words: limitLines(change.words) })),
    notes: [...new Set(resources.flatMap(({ notes = [] }) => notes))],
    outputs: listChangedKeys(toRecord(before.output), toRecord(after.output)),
  };
}

/** JSON replacer that drops cdktf's metadata, and the locals and preconditions that guard unpinned images. */
export function omitNoise(key: string, value: unknown): unknown {
  if (key.includes(UNPINNED_IMAGES_LOCAL)) return undefined;
  if (key !== "precondition" || !Array.isArray(value)) return omitCdktfMetadata(key, value);
  const others = value.filter((check) => !JSON.stringify(check).includes(UNPINNED_IMAGES_LOCAL));
  return others.length > 0 ? others : undefined;
}

function toRecord(value: unknown): JsonObject {
  return isRecord(value) ? value : {};
}

function toRecords(value: unknown): JsonObject[] {
  return [value].flat().filter(isRecord);
}

function listChangedKeys(before: JsonObject, after: JsonObject): string[] {
  return Object.keys({ ...before, ...after })
    .filter((key) => !isSameJson(before[key], after[key]))
    .sort();
}

function limitLines(lines: readonly string[]): readonly string[] {
  const omitted = lines.length - MAX_LINES_PER_CHANGE;
  return omitted > 1 ? [...lines.slice(0, MAX_LINES_PER_CHANGE), `… and ${pluralize(omitted, "more line")}`] : lines;
}

/** Returns the names of the locals that change, directly or through another local. */
function findChangedLocals(before: JsonObject, after: JsonObject): ReadonlySet<string> {
  const changed = new Set(listChangedKeys(before, after));
  // Add the locals that depend on a changed local, transitively: the loop also visits the names that it adds.
  for (const name of changed)
    for (const [other, value] of Object.entries(after)) if (listLocalsIn(value).includes(name)) changed.add(other);
  return changed;
}

function listLocalsIn(value: unknown): string[] {
  return [...JSON.stringify(value ?? null).matchAll(/\blocal\.([\w-]+)/g)].map(([, name]) => name);
}

/** Indexes `resource` or `data` blocks by "type.name". */
function indexBlocks(blocks: TerraformJson["resource"] = {}): Record<string, JsonObject> {
  return Object.fromEntries(
    Object.entries(blocks).flatMap(([type, named]) =>
      Object.entries(named).map(([name, block]) => [`${type}.${name}`, block]),
    ),
  );
}

/** Pairs the two versions of each resource by address, following `moved` blocks. */
function pairResources(
  before: TerraformJson,
  after: TerraformJson,
  paths: ReadonlyMap<string, string>,
): ResourceVersions[] {
  const [was, is] = [before.resource, after.resource].map(indexBlocks);
  const sources = new Map(
    toRecords(after.moved)
      .map(({ from, to }) => [String(to), String(from)] as const)
      .filter(([to, from]) => was[from] && !is[from] && is[to] && !was[to]),
  );
  return Object.keys({ ...was, ...is })
    .filter((address) => ![...sources.values()].includes(address))
    .sort()
    .map((address) => ({
      address,
      path: paths.get(address) ?? address,
      movedFrom: sources.get(address),
      before: was[sources.get(address) ?? address],
      after: is[address],
    }));
}

function describeResource(
  resource: ResourceVersions,
  changedLocals: ReadonlySet<string>,
  versions: ImageTagOrCommitByDigest,
): ChangeWithNotes[] {
  const { address, path, movedFrom } = resource;
  const [type, name] = address.split(".");
  const [before, after] = [resource.before, resource.after].map(normalizeArguments);
  const ignored = [toRecord(after.lifecycle).ignore_changes].flat();
  const edited = listChangedKeys(before, after);
  const indirect = Object.keys(after).filter(
    (key) => !edited.includes(key) && listLocalsIn(after[key]).some((local) => changedLocals.has(local)),
  );
  if (resource.before && resource.after && edited.length + indirect.length === 0 && !movedFrom) return [];
  const effective = [...edited, ...indirect].filter(
    (key) => !IN_PLACE_ARGUMENTS.has(key) && !ignored.includes(key) && !ignored.includes("all"),
  );
  const [wasJob, isJob] = [before, after].map(({ jobspec }) => parseJob(jobspec));
  const isReplaced =
    effective.includes("triggers_replace") || (wasJob?.Namespace !== isJob?.Namespace && !!wasJob && !!isJob);
  const action: PlannedAction = !resource.after
    ? "destroy"
    : !resource.before
      ? "create"
      : isReplaced
        ? "replace"
        : edited.length + indirect.length > 0
          ? "update"
          : "move";
  const described = describeAsPlanned({ address, type, action, before, after }, path, versions);
  if (isWaiverAddress(address)) return [{ ...described, words: described.words.map(unescapeTemplates) }];

  const loss = protectedResource(type, path, name)?.loss;
  const dangers = [
    described.danger,
    // Nomad updates a job in place. For other resources, only the provider knows which arguments force a replacement.
    action === "update" && type !== "nomad_job" && effective.length > 0 && loss
      ? `if changing ${joinWithAnd(effective)} replaces it, ${loss}`
      : undefined,
    resource.after && toRecord(before.lifecycle).prevent_destroy && !toRecord(after.lifecycle).prevent_destroy
      ? "it loses prevent_destroy, so a later plan can destroy it"
      : undefined,
  ].filter((danger) => danger !== undefined);

  // Describe a jobspec and a Nomad variable's items separately from other arguments: item values may be secret.
  const words =
    type === "nomad_variable"
      ? [...described.words, ...describeArgumentChanges({ ...before, items: null }, { ...after, items: null })]
      : isJob && action === "create"
        ? describeNewJob(isJob, versions)
        : isJob && wasJob
          ? [
              ...describeJobChanges(wasJob, isJob, versions).map(({ text }) => text),
              ...describeArgumentChanges({ ...before, jobspec: null }, { ...after, jobspec: null }),
            ]
          : describeArgumentChanges(before, after);
  return [
    {
      ...described,
      danger: dangers.join("; ") || undefined,
      words:
        action === "destroy"
          ? []
          : [
              ...(movedFrom ? [`moved from ${movedFrom}`] : []),
              ...words,
              ...(indirect.length > 0 ? [`a changed local is used in ${joinWithAnd(indirect)}`] : []),
            ],
      effect: action === "replace" && after.provisioner ? "its provisioners run again" : described.effect,
    },
  ];
}

/** Returns a resource's arguments as Terraform would see them. An absent `lifecycle` equals an empty one. */
function normalizeArguments(block: JsonObject = {}): JsonObject {
  const { jobspec, items } = block;
  return {
    lifecycle: {},
    ...block,
    ...(typeof jobspec === "string" ? { jobspec: unescapeTemplates(jobspec) } : {}),
    ...(items ? { items: JSON.parse(unescapeTemplates(JSON.stringify(items))) as JsonObject } : {}),
  };
}

function parseJob(jobspec: unknown): JsonObject | undefined {
  const job = typeof jobspec === "string" ? parseJson(jobspec) : undefined;
  return isRecord(job) ? job : undefined;
}

/** Describes a configuration change as `gvfx diff` would describe it in a Terraform plan, including any warnings. */
function describeAsPlanned(
  change: Pick<PlannedChange, "address" | "type" | "action" | "before" | "after">,
  path: string,
  imageVersions: ImageTagOrCommitByDigest,
): ChangeWithNotes {
  const planned: PlannedChange = {
    ...change,
    actions: [],
    reason: undefined,
    movedFrom: undefined,
    imported: false,
    deposed: false,
    replacedBy: [],
    overwrites: [],
    sensitive: () => false,
    unknown: () => false,
  };
  const plan = { stack: "", changes: [planned], outputs: [], deferred: [], complete: true, failedChecks: [] };
  const { changes, notes } = describePlan({ ...plan, imageVersions }, new Map([[change.address, path]]));
  return { ...changes[0], notes };
}

function describeNewJob(job: JsonObject, versions: ImageTagOrCommitByDigest): string[] {
  return [
    `type ${formatRedactedValue(job.Type)}`,
    ...toRecords(job.TaskGroups).flatMap(({ Count, Tasks }) => [
      ...(Count === undefined ? [] : [`count ${formatRedactedValue(Count)}`]),
      ...toRecords(Tasks).map(
        ({ Name, Config }) =>
          `task ${formatRedactedValue(Name)}, ${describeImageChange(undefined, toRecord(Config).image, versions)}`,
      ),
    ]),
  ];
}

/** Describes everything but resources, moves and outputs: the backend, providers, data sources, locals and checks. */
function describeOtherBlocks(before: TerraformJson, after: TerraformJson): ResourceChangeDescription[] {
  const [was, is] = [before, after].map(indexOtherBlocks);
  return listChangedKeys(was, is).map((address) => ({
    address,
    what: address,
    action: is[address] === undefined ? "destroy" : was[address] === undefined ? "create" : "update",
    danger:
      address === "backend" && was[address] !== undefined
        ? "unless the state is migrated first, Terraform would create every resource again"
        : undefined,
    words:
      is[address] === undefined
        ? []
        : SENSITIVE_BLOCK.test(address)
          ? ["value not shown"]
          : describeArgumentChanges(was[address], is[address]),
  }));
}

/** Matches Terraform blocks whose values the diff hides: imports, variables, and locals named like a secret. */
const SENSITIVE_BLOCK = /^(import|variable)$|^local\..*(secret|token|password|key)/i;

function indexOtherBlocks({
  resource: _resource,
  output: _output,
  moved: _moved,
  terraform,
  data,
  locals,
  provider,
  ...others
}: TerraformJson): JsonObject {
  const { backend, cloud, ...settings } = toRecord(terraform);
  const prefixKeys = (prefix: string, blocks: unknown): JsonObject =>
    Object.fromEntries(Object.entries(toRecord(blocks)).map(([name, block]) => [`${prefix}.${name}`, block]));
  return {
    ...others,
    backend: backend ?? (cloud === undefined ? undefined : { cloud }),
    ...prefixKeys("terraform", settings),
    ...prefixKeys("provider", provider),
    ...prefixKeys("data", indexBlocks(data)),
    ...prefixKeys("local", locals),
  };
}
