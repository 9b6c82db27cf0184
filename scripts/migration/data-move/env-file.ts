/** Edits values in env files, preserving comments, line order and line endings. */

const assignmentPattern = (key: string): RegExp => new RegExp(`^([ \\t]*(?:export[ \\t]+)?${key}=)([^\\r\\n]*)`, "gm");

/**
 * Quotes a value if necessary. Uses single quotes, which prevent shell expansion and which Bun's env parser also
 * accepts.
 */
const quoteEnvValue = (value: string): string =>
  /^[A-Za-z0-9_.:/@%+,-]*$/.test(value) ? value : `'${value.replaceAll("'", `'\\''`)}'`;

/** Returns whether an env file's text assigns `key`. Commented-out lines do not count. */
export function hasAssignment(text: string, key: string): boolean {
  return assignmentPattern(key).test(text);
}

/**
 * Replaces the values of existing keys in an env file's text, without adding missing keys. All assignments of a
 * duplicated key are changed, because parsers differ in which one they use.
 */
export function replaceEnvValues(text: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (edited, [key, value]) =>
      edited.replace(assignmentPattern(key), (_, head: string) => `${head}${quoteEnvValue(value)}`),
    text,
  );
}

/**
 * Restores the assignments of `keys` from `original`, matching them in order, and keeps all other edits to `text`.
 * @throws Error if the two texts assign a key a different number of times
 */
export function restoreAssignments(text: string, original: string, keys: readonly string[]): string {
  return keys.reduce((edited, key) => {
    const before = [...original.matchAll(assignmentPattern(key))].map(([line]) => line);
    const now = [...edited.matchAll(assignmentPattern(key))].length;
    if (now !== before.length) throw new Error(`lines that set ${key}: ${now} now, ${before.length} before`);
    let index = 0;
    return edited.replace(assignmentPattern(key), () => before[index++]);
  }, text);
}
