/** Seeded pseudorandom number generator (mulberry32, public domain by T. Ettinger). */

export class SeededRandom {
  constructor(private state: number) {}

  /** Returns an unsigned 32-bit integer. */
  next(): number {
    this.state = (this.state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.state ^ (this.state >>> 15), 1 | this.state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return (mixed ^ (mixed >>> 14)) >>> 0;
  }

  /** Returns an integer from 0 up to, but excluding, `limit`. */
  below(limit: number): number {
    return Math.floor((this.next() / 2 ** 32) * limit);
  }
}

const BASE32 = "0123456789abcdefghjkmnpqrstvwxyz";

/** Generates a Convex-style id: 32 characters of Crockford's base 32, starting with the table's prefix. */
export function randomId(random: SeededRandom, table: string): string {
  let id = table;
  for (let left = 0, bits = 0; id.length < 32; left -= 5, bits >>>= 5) {
    if (left < 5) [bits, left] = [random.next(), 30];
    id += BASE32[bits & 31];
  }
  return id;
}
