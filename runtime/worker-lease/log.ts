/** Structured logging with one JSON object per line. Messages tell an operator what happened, why, and what to do. */

export type LogLevel = "info" | "warning" | "error";

export type LeaseLogger = (
  level: LogLevel,
  event: string,
  message: string,
  fields?: Readonly<Record<string, unknown>>,
) => void;

/**
 * Returns a logger that passes each entry to `line` as JSON.
 * @param options `secrets` are redacted from every line, including secrets that are added later
 */
export function createJsonLog(
  line: (line: string) => void,
  { secrets = new Set(), now = () => new Date() }: { secrets?: ReadonlySet<string>; now?: () => Date } = {},
): LeaseLogger {
  return (level, event, message, fields = {}) => {
    let text = JSON.stringify({ at: now().toISOString(), level, event, message, ...fields });
    for (const secret of secrets) text = text.replaceAll(secret, "[token]");
    line(text);
  };
}
