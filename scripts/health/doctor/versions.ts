/** Compares version strings numerically. */

/**
 * Returns a negative number if `a` is older than `b`, a positive one if newer, and 0 if equal. Ignores pre-release
 * suffixes.
 */
export function compareVersions(a: string, b: string): number {
  const [left, right] = [a, b].map((text) => (text.match(/\d+/g) ?? []).slice(0, 3).map(Number));
  for (let i = 0; i < 3; i++) {
    const difference = (left[i] ?? 0) - (right[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Returns a version's major and minor part: "1.21" for "1.21.4". */
export function majorMinorVersion(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}
