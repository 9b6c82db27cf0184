/** Shortens an error for the trading commands. */
import { errorMessage } from "../command/format";

/** Rethrows an error of unfinished code, so that the launcher falls back instead of reporting a layer as down. */
export function firstErrorLine(error: unknown): string {
  const isDefect =
    error instanceof ReferenceError || (error instanceof TypeError && error.message.endsWith("is not a function"));
  if (isDefect) throw error;
  return errorMessage(error).split("\n")[0];
}
