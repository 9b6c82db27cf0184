/** The value of a JSON text from another program; undefined when the text is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Whether a value is an object with members: no list, not null. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function formatJson(document: unknown): string {
  return JSON.stringify(document, (_key, value: unknown) => (value instanceof Set ? [...value] : value), 2);
}
