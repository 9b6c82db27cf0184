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

/** Renamed keys of the `--json` output: [current key, a sibling key that identifies the object, former key]. */
const RENAMED_KEYS: readonly (readonly [key: string, sibling: string, former: string])[] = [
  ["fix", "detail", "mend"],
  ["unchecked", "error", "unasked"],
  ["unchecked", "jobs", "unasked"],
  ["healthy", "mayRun", "well"],
  ["healthySince", "silentFor", "wellSince"],
  ["events", "since", "happenings"],
  ["healthyAfterSeconds", "twoWorkersMs", "wellAfterSeconds"],
  ["down", "twoWorkersMs", "away"],
  ["secondsUntilHealthy", "restarted", "secondsUntilWell"],
];

/** Formats a command's result. A renamed key appears under both of its names. */
export function formatJson(document: unknown): string {
  return JSON.stringify(
    document,
    (_key, value: unknown) =>
      typeof value === "string" ? unmarkCommands(value) : value instanceof Set ? [...value] : addFormerKeys(value),
    2,
  );
}

function addFormerKeys(value: unknown): unknown {
  if (!isRecord(value)) return value;
  const renamed = RENAMED_KEYS.filter(([key, sibling]) => key in value && sibling in value);
  return renamed.reduce((object, [key, , former]) => ({ ...object, [former]: value[key] }), value);
}
