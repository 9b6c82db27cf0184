/** Paths of fields in an environment: `nodes[0].ssh.port`. */

export type FieldPath = readonly PropertyKey[];

export function formatFieldPath(path: FieldPath): string {
  return (
    path.reduce<string>(
      (text, part) => (typeof part === "number" ? `${text}[${part}]` : text ? `${text}.${String(part)}` : String(part)),
      "",
    ) || "(the whole file)"
  );
}

export function valueAtFieldPath(value: unknown, path: FieldPath): unknown {
  return path.reduce<unknown>(
    (at, part) => (at === null || at === undefined ? undefined : (at as Record<PropertyKey, unknown>)[part]),
    value,
  );
}

export function isNonArrayObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
