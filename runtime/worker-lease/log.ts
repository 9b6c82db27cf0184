/** One JSON object a line, for an operator at night: what happened, why, and what to do. */

export type LogLevel = "info" | "warning" | "error";

export type Log = (level: LogLevel, event: string, message: string, fields?: Readonly<Record<string, unknown>>) => void;

/** @param options `secrets`: replaced in every line; may grow */
export function createJsonLog(
  line: (line: string) => void,
  { secrets = new Set(), now = () => new Date() }: { secrets?: ReadonlySet<string>; now?: () => Date } = {},
): Log {
  return (level, event, message, fields = {}) => {
    let text = JSON.stringify({ at: now().toISOString(), level, event, message, ...fields });
    for (const secret of secrets) text = text.replaceAll(secret, "[token]");
    line(text);
  };
}

/** @returns code and message */
export function describeError(error: unknown): string {
  const { code, message } = (error ?? {}) as { code?: string; message?: string };
  return [...new Set([code, message])].filter(Boolean).join(": ") || String(error);
}
