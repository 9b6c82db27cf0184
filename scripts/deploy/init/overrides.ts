/** Implements `--set path=value`, which overrides any field of the environment file before validation. */
import { InvalidArgumentError } from "commander";
import type { EnvironmentFile } from "../../../environments/schema";
import {
  formatFieldPath,
  isNonArrayObject,
  valueAtFieldPath,
  type FieldPath,
} from "../../../environments/schema/paths";
import { withDefaults } from "../../../environments/with-defaults";
import { UserError } from "../../command/errors";
import { parseJson } from "../../command/json";

export interface EnvironmentFieldOverride {
  readonly path: readonly (string | number)[];
  /** The new value. Undefined removes the field. */
  readonly value: unknown;
}

/**
 * Matches the paths of settings objects that are not merged with their defaults: setting one field in the environment
 * file drops the defaults of the others (environments/with-defaults.ts).
 */
const GROUP_WITHOUT_MERGED_DEFAULTS = /^(resources\.\w+|legacy\.commands)$/;

/** Parses one `--set` argument and appends it to the earlier ones, as Commander expects for a repeatable option. */
export function parseOverride(
  text: string,
  earlier: readonly EnvironmentFieldOverride[] = [],
): EnvironmentFieldOverride[] {
  const [, field, written] = /^([A-Za-z]\w*(?:\.[A-Za-z\d]\w*|\[\d+\])*)=(.*)$/s.exec(text) ?? [];
  if (!field)
    throw new InvalidArgumentError("must be path=value, for example replicas.api=1 or nodes[0].ssh.port=2222.");
  const path = field.match(/\w+/g)!.map((part) => (/^\d+$/.test(part) ? Number(part) : part));
  if (path.some((part) => part in Object.prototype)) throw new InvalidArgumentError(`${field} is not a field.`);
  const json = parseJson(written);
  if (json === undefined && /^[[{]/.test(written))
    throw new InvalidArgumentError(`the value is not valid JSON; quote it for the shell: --set '${field}=["a","b"]'.`);
  // Do not parse two kinds of value as JSON: `tuning` settings, which are always strings, and text that parsing as a
  // number would alter, such as a checksum.
  const isText = (path[0] === "tuning" && path.length === 3) || (typeof json === "number" && `${json}` !== written);
  const value = json === undefined || (isText && typeof json !== "string") ? written : json;
  return [...earlier, { path, value: json === null ? undefined : value }];
}

/** Returns the value that the overrides set for a field, as text, for the discovery steps that depend on it. */
export function findOverride(overrides: readonly EnvironmentFieldOverride[], path: FieldPath): string | undefined {
  const last = overrides.findLast((override) => override.path.every((part, i) => part === path[i]));
  const value = last && valueAtFieldPath(last.value, path.slice(last.path.length));
  return typeof value === "string" || typeof value === "number" ? `${value}` : undefined;
}

/**
 * Returns a copy of the environment file with the overrides applied.
 * @throws UserError if a path leads into a scalar, or past the end of a list
 */
export function applyOverrides(file: EnvironmentFile, overrides: readonly EnvironmentFieldOverride[]): EnvironmentFile {
  const result = structuredClone(file);
  for (const { path, value } of overrides) {
    const parent = path.slice(0, -1);
    const before = valueAtFieldPath(withDefaults(result), parent);
    const group = ensureParentContainer(result, path);
    if (GROUP_WITHOUT_MERGED_DEFAULTS.test(formatFieldPath(parent)) && isNonArrayObject(before)) {
      const after = valueAtFieldPath(withDefaults(result), parent);
      for (const key of Object.keys(before)) if (valueAtFieldPath(after, [key]) === undefined) group[key] = before[key];
    }
    const key = path.at(-1)!;
    if (value !== undefined) group[key] = structuredClone(value);
    else if (Array.isArray(group)) group.splice(Number(key), 1);
    else delete group[key];
  }
  return result;
}

type Container = Record<string | number, unknown>;

/** Returns the object or list that contains the last part of `path`, creating missing containers on the way. */
function ensureParentContainer(file: object, path: EnvironmentFieldOverride["path"]): Container {
  let at: unknown = file;
  for (const [i, part] of path.entries()) {
    if (typeof part === "number" ? !Array.isArray(at) || part > at.length : !isNonArrayObject(at))
      throw new UserError(
        `--set ${formatFieldPath(path)}: ${formatFieldPath(path.slice(0, i))} cannot contain "${part}".\n` +
          "Fix: correct the path; docs/reference/environment.md lists the fields",
      );
    if (i < path.length - 1) at = (at as Container)[part] ??= typeof path[i + 1] === "number" ? [] : {};
  }
  return at as Container;
}
