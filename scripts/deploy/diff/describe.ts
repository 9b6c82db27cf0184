/**
 * Describes a stack's plan for the operator: the resources that are created, changed, replaced and destroyed, and which
 * changes are destructive. Has no side effects.
 */
import { protectedResource } from "../../../constructs/guardrails/protected";
import { JOB_NAME_BY_APP_SERVICE, JOBS } from "../../../contracts/services";
import { MARKET_CATALOG_VARIABLE_PATH, TUNABLE_SERVICES, getTuningVariablePath } from "../../../contracts/variables";
import { isWaiverAddress } from "../../../contracts/waivers";
import { isRecord, parseJson } from "../../command/json";
import { joinWithAnd } from "../preview/descriptions";
import { z } from "zod";
import {
  describeRolloutEffect,
  describeJobChanges,
  describeCommaSeparatedListChange,
  type JsonObject,
} from "./job-changes";
import { describePostgresIncompatibility, type ImageTagOrCommitByDigest } from "./image-changes";
import { findChangedLeaves, isSameJson, type LeafChange } from "./json-diff";
import { PLANNED_ACTIONS, type PlannedChange, type StackPlan } from "./plan";
import { isSecretName, redactRecognizedSecrets } from "./secrets";
import { formatValueChange, describeChangeWithoutValues, formatRedactedValue } from "./value-changes";

const changeSchema = z.object({
  address: z.string(),
  /** Display name of the resource, such as "job gvfx-api" or "variable gvfx/market". */
  what: z.string(),
  action: z.enum(PLANNED_ACTIONS),
  /** Description of what the change would destroy, such as stored data. Undefined for a harmless change. */
  danger: z.string().optional(),
  /** Lines that describe the change. */
  words: z.array(z.string()).readonly(),
  /** How the rollout affects running allocations and users. */
  effect: z.string().optional(),
});
export type ResourceChangeDescription = Readonly<z.output<typeof changeSchema>>;

export const stackPlanDescriptionSchema = z.object({
  stack: z.string(),
  changes: z.array(changeSchema).readonly(),
  outputs: z.array(z.string()).readonly(),
  /** Warnings to read before applying the plan, one sentence each. @default none */
  notes: z.array(z.string()).readonly().optional(),
});

export interface StackPlanDescription {
  readonly stack: string;
  readonly changes: readonly ResourceChangeDescription[];
  readonly outputs: readonly string[];
  /** Warnings to read before applying the plan, one sentence each. @default none */
  readonly notes?: readonly string[];
}

/** Paths of the Nomad variables whose values may be shown, because the guardrails keep secrets out of them. */
const NON_SECRET_VARIABLES: ReadonlySet<string> = new Set([
  MARKET_CATALOG_VARIABLE_PATH,
  ...TUNABLE_SERVICES.map(getTuningVariablePath),
]);

/**
 * Describes each change in a stack's Terraform plan, with warnings for the operator.
 * @param paths maps each resource address to its construct path, such as "app/worker/job". A resource that is missing
 * from it is described by its address.
 * @param isRelease whether the plan is a step of `gvfx release`, in which case the advice to use that command is
 * omitted
 */
export function describePlan(
  { stack, changes, outputs, imageVersions = {}, deferred, complete, failedChecks }: StackPlan,
  paths: ReadonlyMap<string, string>,
  isRelease: boolean = false,
): StackPlanDescription {
  const notes = [
    ...failedChecks.map((failed) => `a check fails: ${redactRecognizedSecrets(failed)}`),
    ...deferred.map((address) => `${address} can only be planned after this apply: plan again then`),
    ...(complete || deferred.length > 0 ? [] : ["this is a partial plan (-target): other changes are not shown"]),
    ...(isRelease ? [] : new Set(changes.flatMap(describeNeededRelease))),
  ];
  return {
    stack,
    outputs,
    notes,
    changes: changes.map((change) =>
      describeChange(change, paths.get(change.address) ?? change.address, imageVersions),
    ),
  };
}

/** Returns a warning if a change needs `gvfx release` rather than a deploy: new trading pairs, or a new app image. */
function describeNeededRelease({ action, type, address, before, after }: PlannedChange): string[] {
  if (action !== "update") return [];
  const pairs = ({ items }: JsonObject): unknown =>
    isRecord(items) && [items.MARKET_GOLD_PAIRS, items.MARKET_CRYPTO_PAIRS];
  if (
    type === "nomad_variable" &&
    after.path === MARKET_CATALOG_VARIABLE_PATH &&
    !isSameJson(pairs(before), pairs(after))
  )
    return [
      "the trading pairs are built into the frontend's image, so it shows the old ones until a release. Fix: gvfx release",
    ];
  const isApp = Object.values(JOB_NAME_BY_APP_SERVICE).some((job) => address === `nomad_job.${job}`);
  return isApp && findImageChange(parseJobspec(before), parseJobspec(after))
    ? [
        "a deploy starts the app's new image without its Convex functions, and without a release's checks. Fix: gvfx release",
      ]
    : [];
}

/** Returns the change of a job's own image. The task that installs the guard proxy has the gateway's. */
function findImageChange(before: JsonObject | undefined, after: JsonObject | undefined): LeafChange | undefined {
  return findChangedLeaves(before, after).find(
    ({ path }) => path.slice(-2).join() === "Config,image" && path.at(-3) !== "install-proxy",
  );
}

function describeChange(
  change: PlannedChange,
  path: string,
  versions: ImageTagOrCommitByDigest,
): ResourceChangeDescription {
  const { address, type, action } = change;
  if (isWaiverAddress(address)) return describeWaiver(change);
  const { words, danger, effect } =
    type === "nomad_job"
      ? describeJobResource(change, versions)
      : { words: describeAttributeChanges(change), danger: undefined, effect: undefined };
  return {
    address,
    what: resourceDisplayName(change, path),
    action,
    danger: describeProtectedLoss(change, path) ?? danger,
    words: [...describeChangeCauses(change), ...words],
    effect: action === "update" ? effect : undefined,
  };
}

/** Describes a waiver that is added, changed or removed, with its reason in full. */
function describeWaiver({ address, action, before, after }: PlannedChange): ResourceChangeDescription {
  const [was, is] = [before.input, after.input].map((input) => (isRecord(input) ? input : undefined));
  const { rule, job } = { ...was, ...is };
  const reasons = [was && `former reason: ${String(was.reason)}`, is && `reason: ${String(is.reason)}`];
  return {
    address,
    action,
    what: `waiver of ${String(rule)} for job ${String(job)}`,
    words: reasons.flatMap((reason) => (reason ? [redactRecognizedSecrets(reason)] : [])),
  };
}

/** Matches resource types that exist only in the Terraform state, and so are lost when they are removed from it. */
const STATE_ONLY_RESOURCE_TYPE = /^(tls|random)_/;

/**
 * Describes what would be lost if the change destroys a resource that the guardrails protect. Returns undefined for any
 * other change.
 */
function describeProtectedLoss({ type, action, before, address }: PlannedChange, path: string): string | undefined {
  const isDestroyed =
    action === "destroy" || action === "replace" || (action === "forget" && STATE_ONLY_RESOURCE_TYPE.test(type));
  return isDestroyed
    ? protectedResource(type, path, type === "nomad_job" ? jobId(before, address) : undefined)?.loss
    : undefined;
}

const REPLACEMENT_REASONS: Readonly<Record<string, string>> = {
  replace_because_tainted: "it is tainted: its creation failed, or an operator tainted it",
  replace_by_request: "it was requested (-replace)",
  replace_by_triggers: "a dependency changes (replace_triggered_by)",
};

/** Describes whether a resource is moved or imported, why and how it is replaced, and which drift is overwritten. */
function describeChangeCauses({
  action,
  actions,
  reason = "",
  movedFrom,
  imported,
  deposed,
  replacedBy,
  overwrites,
}: PlannedChange): string[] {
  const since =
    replacedBy.length > 0 ? `${replacedBy.join(" and ")} cannot be changed in place` : REPLACEMENT_REASONS[reason];
  return [
    ...(movedFrom === undefined ? [] : [`moved from ${movedFrom}`]),
    ...(imported ? ["imported: it exists already, and Terraform takes it over"] : []),
    ...(action === "replace" && since !== undefined ? [`replaced because ${since}`] : []),
    ...(action === "replace" && actions[0] === "create"
      ? [`the replacement is created first${actions.includes("forget") ? ", and the old one stays" : ""}`]
      : []),
    ...(deposed ? ["left over from a replacement that did not finish"] : []),
    ...(overwrites.length > 0
      ? [`${joinWithAnd(overwrites)} changed outside Terraform since the last deploy, and changes again now`]
      : []),
  ];
}

function resourceDisplayName({ address, type, before, after, sensitive }: PlannedChange, path: string): string {
  if (type === "nomad_job")
    return `job ${sensitive("jobspec") ? jobNameFromAddress(address) : jobId({ ...before, ...after }, address)}`;
  const variable = type === "nomad_variable" && !sensitive("path") ? (after.path ?? before.path) : undefined;
  return variable === undefined
    ? `${type} (${path.split("/").slice(1).join("/") || path})`
    : `variable ${String(variable)}`;
}

/**
 * Returns the job id from the jobspec. If the jobspec is unknown, falls back to the resource name, which equals the id.
 */
function jobId(values: Readonly<Record<string, unknown>>, address: string): string {
  const id = parseJobspec(values)?.ID;
  return typeof id === "string" ? id : jobNameFromAddress(address);
}

/** Extracts the resource name from a job's address: "nomad_job.gvfx-api" gives "gvfx-api". */
function jobNameFromAddress(address: string): string {
  return address.slice(address.lastIndexOf("nomad_job.") + "nomad_job.".length);
}

function parseJobspec({ jobspec }: Readonly<Record<string, unknown>>): JsonObject | undefined {
  const spec = typeof jobspec === "string" ? parseJson(jobspec) : undefined;
  return isRecord(spec) ? spec : undefined;
}

function describeJobResource(
  { action, before, after, unknown, sensitive }: PlannedChange,
  versions: ImageTagOrCommitByDigest,
): Pick<ResourceChangeDescription, "words" | "danger" | "effect"> {
  const [was, is] = [parseJobspec(before), parseJobspec(after)];
  const hidden =
    action === "update" || action === "replace"
      ? [unknown("jobspec") ? "jobspec known after apply" : "jobspec changes (not shown)"]
      : [];
  if (!was || !is)
    return { words: isSameJson(before.jobspec, after.jobspec) ? [] : hidden, danger: undefined, effect: undefined };
  const sentences = describeJobChanges(was, is, versions);
  const moved = hasHostVolume(was) && sentences.some(({ movesData }) => movesData);
  // An update with an unchanged jobspec means that an operator changed the job in Nomad, outside Terraform.
  const words =
    sentences.length === 0 && action === "update"
      ? ["jobspec unchanged: registered again to overwrite manual changes"]
      : sensitive("jobspec") && sentences.length > 0
        ? hidden
        : sentences.map(({ text }) => text);
  const image = is.ID === JOBS.postgres ? findImageChange(was, is) : undefined;
  const incompatible = image && describePostgresIncompatibility(image.before, image.after, versions);
  return {
    words,
    danger:
      [moved && "it would start without its data, which stays where it is", incompatible].filter(Boolean).join("; ") ||
      undefined,
    effect: incompatible ? "Postgres does not start unless the image matches its data" : describeRolloutEffect(was, is),
  };
}

/** Returns whether a job declares a host volume, which ties its data to one node. */
function hasHostVolume({ TaskGroups: groups }: JsonObject): boolean {
  return (
    Array.isArray(groups) &&
    groups.some((group) => isRecord(group) && isRecord(group.Volumes) && Object.keys(group.Volumes).length > 0)
  );
}

/** Matches the bookkeeping attributes that providers manage, which the description omits. */
const PROVIDER_MANAGED_ATTRIBUTE = /^(id|.*_index|.*_at|timeouts)$/;

function describeAttributeChanges(change: PlannedChange): string[] {
  const { action, type, before, after, sensitive, unknown } = change;
  if (type === "nomad_variable") return describeVariableChanges(change);
  if (!["update", "replace", "record"].includes(action)) return [];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].sort().flatMap((attribute) => {
    if (PROVIDER_MANAGED_ATTRIBUTE.test(attribute) && !sensitive(attribute)) return [];
    if (unknown(attribute)) return before[attribute] === undefined ? [] : [`${attribute} is known after apply`];
    if (isSameJson(before[attribute], after[attribute])) return [];
    return [
      sensitive(attribute) || isSecretName(attribute)
        ? `${attribute} (secret) changes`
        : `${attribute} ${formatValueChange(before[attribute], after[attribute])}`,
    ];
  });
}

function describeVariableChanges({ before, after }: PlannedChange): string[] {
  const open = NON_SECRET_VARIABLES.has(String(after.path ?? before.path));
  const [was, is] = [before.items, after.items].map((items) => (isRecord(items) ? items : {}));
  return [...new Set([...Object.keys(was), ...Object.keys(is)])].sort().flatMap((key) => {
    if (isSameJson(was[key], is[key])) return [];
    if (!open || isSecretName(key)) return [describeChangeWithoutValues(key, was[key], is[key])];
    if (was[key] === undefined) return [`${key} is new: ${formatRedactedValue(is[key])}`];
    if (is[key] === undefined) return [`${key} is removed (was ${formatRedactedValue(was[key])})`];
    const list = [was[key], is[key]].some((value) => String(value).includes(","))
      ? describeCommaSeparatedListChange(String(was[key]), String(is[key]))
      : undefined;
    return [list === undefined ? `${key} ${formatValueChange(was[key], is[key])}` : `${key} ${list}`];
  });
}
