/** Seeded pseudorandom number generator (mulberry32, public domain by T. Ettinger). */
import { encodeDocumentId } from "../systems/convex-ids";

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

/** Generates a document id that Convex accepts for the table with the given number. */
export function randomId(random: SeededRandom, tableNumber: number): string {
  const unique = Buffer.allocUnsafe(16);
  for (let offset = 0; offset < unique.length; offset += 4) unique.writeUInt32LE(random.next(), offset);
  return encodeDocumentId(tableNumber, unique);
}
