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

export function parsePositiveNumber(text: string): number {
  const value = Number(text);
  if (!(value > 0) || !Number.isFinite(value)) throw new InvalidArgumentError("must be a number above 0.");
  return value;
}

export function parsePositiveInteger(text: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1) throw new InvalidArgumentError("must be a whole number above 0.");
  return value;
}

/** Parses a ratio from 0 to 1, written as "30%" or "0.3". */
export function parseRatio(text: string): number {
  const value = text.endsWith("%") ? Number(text.slice(0, -1)) / 100 : Number(text);
  if (text.trim() === "" || !(value >= 0 && value <= 1))
    throw new InvalidArgumentError("must be a percentage from 0% to 100%, for example 30%.");
  return value;
}

/** Parses a comma-separated list of names. */
export function parseList(text: string): string[] {
  return text
    .split(",")
    .map((name) => name.trim())
    .filter(Boolean);
}

/**
 * Returns a parser for a comma-separated subset of `names`. Its result is in the order of `names`.
 * @param what singular noun for one name, used in the error message
 */
export function createChoiceListParser<Name extends string>(
  what: string,
  names: readonly Name[],
): (text: string) => Name[] {
  return (text) => {
    const given = parseList(text);
    const unknown = given.filter((name) => !(names as readonly string[]).includes(name));
    if (unknown.length > 0)
      throw new InvalidArgumentError(`unknown ${what} ${unknown.join(", ")}; choose from ${names.join(", ")}.`);
    return names.filter((name) => given.includes(name));
  };
}
