/** Returns an error's code and message as one string. */
export function describeError(error: unknown): string {
  const { code, message } = (error ?? {}) as { code?: string; message?: string };
  return [...new Set([code, message])].filter(Boolean).join(": ") || String(error);
}
