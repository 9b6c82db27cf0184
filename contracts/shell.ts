/** Quotes any text as a single POSIX shell word. */
export function quoteShellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** @deprecated Use {@link quoteShellWord}. */
export { quoteShellWord as quoted };
