import fc from "../../support/properties";
import { DocumentIdHash, DocumentIdHashTable } from "../../../migration/snapshot/id-table";
import { SeededRandom, randomId } from "../../../lab/dataset/random";

const fingerprint = new DocumentIdHash();
function print(id: string): [number, number] {
  const bytes = Buffer.from(id);
  fingerprint.compute(bytes, 0, bytes.length);
  return [fingerprint.high, fingerprint.low];
}

function duplicates(ids: readonly string[]): Set<string> {
  const [seen, twice] = [new Set<string>(), new Set<string>()];
  for (const id of ids) (seen.has(id) ? twice : seen).add(id);
  return twice;
}

test("the id hash table finds all duplicate ids, in several passes if memory is limited, and holds each id in exactly one pass", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(1_500), { maxLength: 50 }), fc.constantFrom(16_384, 512, 64), (repeated, mostSlots) => {
      const ids = [...Array.from({ length: 600 }, (_, i) => `id${i}`), ...repeated.map((i) => `id${i}`)];
      const twice = duplicates(ids);
      const table = new DocumentIdHashTable({ mostSlots });
      const again = new Set<string>();
      const held = new Map<string, number>();
      let passes = 0;
      do {
        for (const id of ids) if (table.add(...print(id)) === "again") again.add(id);
        for (const id of new Set(ids)) if (table.find(...print(id)) === "again") held.set(id, (held.get(id) ?? 0) + 1);
        expect(table.size).toBeLessThanOrEqual(mostSlots);
        passes++;
      } while (table.nextPartition());
      expect(again).toEqual(twice);
      expect([...held.values()].every((times) => times === 1)).toBe(true);
      expect(held.size).toBe(new Set(ids).size);
      expect(passes > 1).toBe(mostSlots < 600);
    }),
    { numRuns: 12 },
  );
});

test("50,000 random document ids all have different fingerprints, even when only 53 of the bits are compared", () => {
  const random = new SeededRandom(9);
  const seen = new Set<number>();
  const count = 50_000;
  for (let i = 0; i < count; i++) {
    const [high, low] = print(randomId(random, 540));
    seen.add(high * 2 ** 21 + (low & (2 ** 21 - 1)));
  }
  expect(seen.size).toBe(count);
});

test("the id hash table keeps each id's stored value and visited flag correct when it grows", () => {
  const table = new DocumentIdHashTable({ values: true });
  for (let i = 0; i < 30_000; i++) {
    table.add(...print(`id${i}`));
    table.setValue(i, i + 1);
  }
  const wrong: number[] = [];
  for (let i = 0; i < 30_000; i += 2) {
    const there = table.find(...print(`id${i}`)) === "again";
    if (!there || !table.hasValue(i, i + 1) || table.hasValue(i, i) || !table.mark() || table.mark()) wrong.push(i);
  }
  expect(wrong).toEqual([]);
  expect(table.find(...print("other"))).toBe("new");
  expect([table.size, table.countUnmarked()]).toEqual([30_000, 15_000]);
});
