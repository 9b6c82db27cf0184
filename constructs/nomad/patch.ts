/**
 * Applies an environment's patch to a generated job. A patch is a JSON merge patch (RFC 7396) of the job's API form, with
 * these additions:
 * - A list of named blocks takes an object, by name. An entry that states its own name is added.
 * - Any list takes `{ add: [...] }`.
 * - `group` and `task` stand for the only group and its main task.
 * - A duration may be text, and one of Docker's single-element lists may be an object.
 *
 * Patches address groups and tasks by name. In JSON Patch or `addOverride`, a list index would change its meaning when
 * a release adds a task.
 */
import { ProblemError } from "../../contracts/problem";
import { findSimilarName } from "../../contracts/similar-name";
import type { JobPatch } from "../../environments/schema/patches";
import { isNonArrayObject } from "../../environments/schema/paths";
import type { ApiJob } from "./api";
import { isBlock, JOB_BLOCK, shapeOfEntry, toNanoseconds, type Shape } from "./fields";

type Json = Readonly<Record<string, unknown>>;
/** Records a mistake at a path of the patch. */
type Report = (path: string, message: string) => void;

const IDENTITY_FIELDS = ["ID", "Name", "Namespace", "Region"] as const;

/**
 * Returns the patched job. The guardrails check its values.
 * @throws ProblemError that lists each part of the patch that addresses nothing, or changes what must not change
 */
export function applyPatch(job: ApiJob, { group, task, ...patch }: JobPatch): ApiJob {
  const mistakes: { path: string; message: string }[] = [];
  const report: Report = (path, message) => void mistakes.push({ path: path.replace(/^\./, ""), message });
  const patched = [patch, ...expandShorthands(job, group, task, report)].reduce<unknown>(
    (target, part) => merge(JOB_BLOCK, target, part, "", report),
    job,
  ) as ApiJob;
  for (const field of IDENTITY_FIELDS)
    if (patched[field] !== job[field])
      report(field, "cannot be patched: tokens, monitors and commands find the job by it. Fix: remove it");
  if (mistakes.length === 0) requireDataStaysInPlace(job, patched, report);
  if (mistakes.length === 0) return patched;
  throw new ProblemError(
    "invalid-patch",
    { job: job.ID, paths: mistakes.map(({ path }) => path) },
    `patches[${JSON.stringify(job.ID)}] cannot be applied:\n` +
      mistakes.map(({ path, message }) => `  ${path}: ${message}`).join("\n"),
  );
}

/** Returns the patches that `group` and `task` stand for. */
function expandShorthands({ TaskGroups }: ApiJob, group: unknown, task: unknown, report: Report): Json[] {
  const [{ Name, Tasks }] = TaskGroups;
  const main = Tasks.filter(({ Lifecycle }) => !Lifecycle).map((each) => each.Name);
  const expand = (shorthand: string, value: unknown, inGroup: unknown): Json[] => {
    if (value === undefined) return [];
    if (TaskGroups.length > 1) {
      const names = TaskGroups.map((each) => each.Name).join(", ");
      report(shorthand, `is ambiguous: the job has the groups ${names}. Fix: write TaskGroups: { NAME: { … } }`);
    } else if (shorthand === "task" && main.length > 1)
      report(shorthand, `is ambiguous: the tasks are ${main.join(", ")}. Fix: write group: { Tasks: { NAME: { … } } }`);
    else return [{ TaskGroups: { [Name]: inGroup } }];
    return [];
  };
  return [...expand("group", group, group), ...expand("task", task, { Tasks: { [main[0]]: task } })];
}

function merge(shape: Shape, target: unknown, patch: unknown, path: string, report: Report): unknown {
  if (shape === "duration") return toNanoseconds(patch);
  if (typeof shape === "string") return patch;
  if ("listOf" in shape) return mergeList(shape.listOf, Array.isArray(target) ? target : [], patch, path, report);
  if (!isNonArrayObject(patch)) {
    report(path, `is ${JSON.stringify(patch)}. Fix: write an object`);
    return target;
  }
  // A Map keeps a key such as __proto__ an ordinary one.
  const entries = new Map(Object.entries(target ?? {}));
  for (const [key, value] of Object.entries(patch)) {
    const entry = shapeOfEntry(shape, key);
    if (entry === undefined)
      report(`${path}.${key}`, `is not a field of a Nomad job, so Nomad would ignore it. Fix: ${suggest(shape, key)}`);
    else if (value === null) entries.delete(key);
    else if (value !== undefined) entries.set(key, merge(entry, entries.get(key), value, `${path}.${key}`, report));
  }
  return Object.fromEntries(entries);
}

function suggest(shape: Shape, key: string): string {
  const fields = Object.entries(isBlock(shape) ? shape.fields : {});
  const names = [...fields.map(([name]) => name), ...(shape === JOB_BLOCK ? ["group", "task"] : [])];
  const similar = fields.find(([, { hcl }]) => hcl === key)?.[0] ?? findSimilarName(key, names);
  return similar ? `write ${similar}` : `use one of ${names.join(", ")}`;
}

function mergeList(shape: Shape, list: readonly unknown[], patch: unknown, path: string, report: Report): unknown {
  const create = (items: readonly unknown[]): unknown[] =>
    items.map((item, index) => merge(shape, undefined, item, `${path}[${index}]`, report));
  if (Array.isArray(patch)) return create(patch);
  const key = isBlock(shape) ? shape.key : undefined;
  if (isNonArrayObject(patch)) {
    const { add, ...rest } = patch;
    if (Array.isArray(add) && Object.keys(rest).length === 0) return [...list, ...create(add)];
    if (key) return mergeByName(shape, key, list as readonly Json[], patch, path, report);
    // An object is the only element of a network or of a Docker option. It must never rewrite a constraint.
    if (/\.(Networks|Config\..+)$/.test(path) && typeof shape === "object" && list.length <= 1)
      return [merge(shape, list[0], patch, path, report)];
  }
  report(path, "is a list. Fix: write { add: [ … ] } to extend it, or [ … ] to replace it");
  return list;
}

function mergeByName(
  shape: Shape,
  key: string,
  list: readonly Json[],
  patch: Json,
  path: string,
  report: Report,
): Json[] {
  const byName = new Map(list.map((item) => [item[key], item]));
  for (const [name, value] of Object.entries(patch)) {
    const at = `${path}[${JSON.stringify(name)}]`;
    const stated = isNonArrayObject(value) ? value[key] : undefined;
    if (value === undefined) continue;
    if (stated !== undefined && stated !== name) report(`${at}.${key}`, "cannot be changed. Fix: remove it");
    else if (!byName.has(name) && stated === undefined) {
      const names = list.map((item) => JSON.stringify(item[key])).join(" or ");
      const toAdd = `state ${key}: ${JSON.stringify(name)} in it to add one`;
      report(at, `does not exist. Fix: ${names ? `write ${names}, or ` : ""}${toAdd}`);
    } else if (value === null) byName.delete(name);
    else byName.set(name, merge(shape, byName.get(name), value, at, report) as Json);
  }
  return [...byName.values()];
}

/** Refuses a patch that lets a group with a host volume leave its node, or run twice on the volume. */
function requireDataStaysInPlace(job: ApiJob, patched: ApiJob, report: Report): void {
  for (const { Name, Volumes, Constraints, Count } of job.TaskGroups) {
    const pin = Constraints.find(({ LTarget, Operand }) => LTarget === "${node.unique.name}" && Operand === "=");
    const after = patched.TaskGroups?.find((group) => group.Name === Name);
    if (!Volumes || !pin || !after) continue;
    const at = `TaskGroups[${JSON.stringify(Name)}]`;
    if (!after.Constraints?.some((c) => c.LTarget === pin.LTarget && c.Operand === "=" && c.RTarget === pin.RTarget))
      report(
        `${at}.Constraints`,
        `drops the constraint to ${pin.RTarget}: on another node the job would start without its data. Fix: write { add: [ … ] }`,
      );
    if ((after.Count ?? 1) > (Count ?? 1) || after.Update?.Canary)
      report(at, "would run several allocations on one volume, which corrupts it. Fix: remove Count and Canary");
  }
}
