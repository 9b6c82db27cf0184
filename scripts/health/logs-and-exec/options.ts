/** Command-line options of the log commands. */
import { InvalidArgumentError } from "commander";
import { Duration } from "../../../contracts/units";
import { errorMessage } from "../../command/format";

/** The systemd units whose logs can be read on a node. */
export const SYSTEMD_UNITS_WITH_VIEWABLE_LOGS = ["nomad", "consul", "docker", "ssh"] as const;

/** Parses a line count option. @throws InvalidArgumentError, which Commander prints with the option's name */
export function parseLineCount(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("must be a number of lines.");
  return Number(text);
}

/** Parses `--since`. @throws InvalidArgumentError */
export function parseSince(text: string): Duration {
  try {
    return Duration.parse(text);
  } catch {
    throw new InvalidArgumentError(
      "The value is not a duration.\nFix: write a number and a unit, such as 90s, 1h30m or 2d",
    );
  }
}

/** Parses `--grep`. @throws InvalidArgumentError */
export function parsePattern(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch (error) {
    throw new InvalidArgumentError(`${errorMessage(error)}.\nFix: put a backslash before a literal ( ) [ ] * + or ?`);
  }
}
