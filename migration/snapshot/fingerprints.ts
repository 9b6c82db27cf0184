/**
 * Keeps millions of document ids in memory as 64-bit hashes: 8 bytes each, where a Set of strings needs about 80 and
 * holds at most 16.7 million. Two ids can have the same fingerprint (one chance in a million among five million ids).
 */

/** Returns the fingerprint of the id in `bytes`. A SHA-256 would double the time that validation spends on hashing. */
export function fingerprintId(bytes: Uint8Array, start: number, end: number): bigint {
  let high = 0x811c9dc5 | 0;
  let low = 0x2545f491 ^ (end - start);
  for (let i = start; i < end; i++) {
    high = Math.imul(high ^ bytes[i], 0x01000193);
    low = Math.imul(low ^ bytes[i], 0x5bd1e995);
    low ^= low >>> 15;
  }
  return (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
}

/** A list of fingerprints. Add all of them before the first query, because a query after an addition sorts the list. */
export class Fingerprints {
  private items = new BigUint64Array(1_024);
  private size = 0;
  private sortedItems: BigUint64Array | undefined;

  add(fingerprint: bigint): void {
    if (this.size === this.items.length) {
      const larger = new BigUint64Array(2 * this.size);
      larger.set(this.items);
      this.items = larger;
    }
    this.items[this.size++] = fingerprint;
    this.sortedItems = undefined;
  }

  has(fingerprint: bigint): boolean {
    const sorted = this.sorted();
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sorted[middle] < fingerprint) low = middle + 1;
      else high = middle;
    }
    return sorted[low] === fingerprint;
  }

  /** Yields a fingerprint once for each time that it was added again. */
  *repetitions(): Generator<bigint> {
    const sorted = this.sorted();
    for (let i = 1; i < sorted.length; i++) if (sorted[i] === sorted[i - 1]) yield sorted[i];
  }

  private sorted(): BigUint64Array {
    return (this.sortedItems ??= this.items.subarray(0, this.size).sort());
  }
}
