/** Options of the commands that look inside. */
import { InvalidArgumentError } from "commander";

/** Units of a node that have a log of their own. */
export const LOG_UNITS = ["nomad", "consul", "docker", "ssh"] as const;

/** @throws InvalidArgumentError, which Commander shows with the option's name */
export function lineCount(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("must be a number of lines.");
  return Number(text);
}
