/** Parses JSON, and returns undefined if the text is invalid. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Returns whether a value is an object other than an array or null. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function formatJson(document: unknown): string {
  return JSON.stringify(document, (_key, value: unknown) => (value instanceof Set ? [...value] : value), 2);
}
