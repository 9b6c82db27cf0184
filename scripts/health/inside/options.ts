/** Command-line options of the log commands. */
import { InvalidArgumentError } from "commander";

/** The systemd units whose logs can be read on a node. */
export const LOG_UNITS = ["nomad", "consul", "docker", "ssh"] as const;

/** Parses a line count option. @throws InvalidArgumentError, which Commander prints with the option's name */
export function parseLineCount(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("must be a number of lines.");
  return Number(text);
}
