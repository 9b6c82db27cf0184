/** Parsers for the options that only lab commands have. */
import { InvalidArgumentError } from "commander";
import { parseList } from "../../scripts/command/options";

export function parsePositiveNumber(text: string): number {
  const value = Number(text);
  if (!(value > 0) || !Number.isFinite(value)) throw new InvalidArgumentError("must be a number above 0.");
  return value;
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
