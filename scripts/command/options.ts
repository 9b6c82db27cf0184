/** Parsers for command-line options and arguments. Commander prints their errors with the option's name. */
import { InvalidArgumentError } from "commander";
import { Duration } from "../../contracts/units";

/** Parses a duration such as "90s" or "20m". */
export function parseDuration(text: string): Duration {
  try {
    return Duration.parse(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

export function parsePositiveInteger(text: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1) throw new InvalidArgumentError("must be a whole number above 0.");
  return value;
}

/** Parses a comma-separated list of names. */
export function parseList(text: string): string[] {
  return text
    .split(",")
    .map((name) => name.trim())
    .filter(Boolean);
}
