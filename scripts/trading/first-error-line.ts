/** Shortens an error for the trading commands. */
import { errorMessage } from "../command/format";

/**
 * Returns the first line of an error's message. Rethrows a programming error, so that gvfx falls back to a saved or
 * committed version of the command instead of reporting a gateway or the kill switch as down.
 */
export function firstErrorLine(error: unknown): string {
  const isDefect =
    error instanceof ReferenceError || (error instanceof TypeError && error.message.endsWith("is not a function"));
  if (isDefect) throw error;
  return errorMessage(error).split("\n")[0];
}
