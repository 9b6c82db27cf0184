/** Environment fields that were renamed after their release. Their former names keep working. */
import { isNonArrayObject, valueAtFieldPath } from "./schema/paths";

const RENAMED_FIELDS: readonly (readonly [parent: readonly string[], former: string, current: string])[] = [
  [["nomad"], "authorityFile", "caFile"],
  [["egress"], "askedAt", "addressServices"],
  [["lease", "fallback"], "authority", "ca"],
  [["dataPlane", "backup", "clusterSnapshots", "vault"], "authority", "ca"],
];

/**
 * Returns an environment file's content with former field names replaced by the current ones. If a field is set under
 * both names, as after an object spread, the later one takes precedence.
 */
export function replaceFormerFieldNames<File>(file: File): File {
  return RENAMED_FIELDS.reduce((value, field) => renameField(value, ...field) as File, file);
}

function renameField(value: unknown, [key, ...rest]: readonly string[], former: string, current: string): unknown {
  if (!isNonArrayObject(value) || !((key ?? former) in value)) return value;
  if (key) return { ...value, [key]: renameField(value[key], rest, former, current) };
  const entries = Object.entries(value).filter(([name, field]) => name !== former || field !== undefined);
  return Object.fromEntries(entries.map(([name, field]) => [name === former ? current : name, field]));
}

/** Lets an operator's code read a field by its former name. The added properties are not enumerable. */
export function addFormerNames<Settings>(settings: Settings): Settings {
  for (const [path, former, current] of RENAMED_FIELDS) {
    const parent = valueAtFieldPath(settings, path);
    if (isNonArrayObject(parent)) Object.defineProperty(parent, former, { get: () => parent[current] });
  }
  return settings;
}
