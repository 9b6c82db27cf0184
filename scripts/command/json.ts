import { unmarkCommands } from "./plain-text";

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

/** Formats a command's result. */
export function formatJson(document: unknown): string {
  return JSON.stringify(
    document,
    (_key, value: unknown) =>
      typeof value === "string" ? unmarkCommands(value) : value instanceof Set ? [...value] : value,
    2,
  );
}
