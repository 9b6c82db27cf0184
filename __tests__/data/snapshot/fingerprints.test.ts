import fc from "../../support/properties";
import { fingerprintId, Fingerprints } from "../../../migration/snapshot/fingerprints";
import { SeededRandom, randomId } from "../../../lab/dataset/random";

const fingerprintOf = (id: string): bigint => fingerprintId(Buffer.from(id), 0, id.length);

test("a list of fingerprints finds its members and repetitions as a Set does, also after it has grown", () => {
  fc.assert(
    fc.property(fc.nat(2_500), fc.array(fc.nat(3_000), { maxLength: 50 }), (count, further) => {
      const list = new Fingerprints();
      const [seen, repeated] = [new Set<bigint>(), [] as bigint[]];
      for (const number of [...Array(count).keys(), ...further]) {
        const fingerprint = fingerprintOf(`id${number}`);
        if (number === count) list.has(fingerprint);
        if (seen.has(fingerprint)) repeated.push(fingerprint);
        seen.add(fingerprint);
        list.add(fingerprint);
      }
      expect([...list.repetitions()].sort()).toEqual(repeated.sort());
      const candidates = [0n, 2n ** 64n - 1n, ...Array.from({ length: 3_001 }, (_, i) => fingerprintOf(`id${i}`))];
      expect(candidates.filter((candidate) => list.has(candidate) !== seen.has(candidate))).toEqual([]);
    }),
    { numRuns: 12 },
  );
});

test("50,000 random document ids all have different fingerprints, even when only 53 of the bits are compared", () => {
  const random = new SeededRandom(9);
  const count = 50_000;
  const seen = new Set(Array.from({ length: count }, () => fingerprintOf(randomId(random, 540)) >> 11n));
  expect(seen.size).toBe(count);
});
