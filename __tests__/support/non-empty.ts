/** Returns a list that must have items, because `every` holds for an empty one. */
export function nonEmpty<T>(items: readonly T[]): readonly T[] {
  expect(items.length).toBeGreaterThan(0);
  return items;
}
