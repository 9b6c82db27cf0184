/**
 * A compact hash set of document ids. It uses typed arrays and 8 bytes per id (16 with a value), where a Set of strings
 * needs more than 100. Ids are stored as 64-bit fingerprints, which can collide (one chance in a million among five
 * million ids), so the caller must confirm a duplicate with the real ids.
 *
 * At its memory limit, the table splits the ids by one fingerprint bit and keeps one partition. The caller reads the
 * data again for each remaining partition, so memory stays bounded at the cost of time.
 */

/** Initial capacity of the hash table. */
const INITIAL_SLOTS = 2 ** 14;
/** Maximum load factor. Above it, probe sequences become long. */
const MAX_LOAD_FACTOR = 0.7;
/**
 * Maximum capacity of the hash table: 5.8 million ids in 64 MiB. That covers 1 GiB of small documents (5.4 million of
 * 200 bytes) in one pass.
 */
const MAX_SLOTS = 2 ** 23;

interface DocumentIdHashTableOptions {
  /**
   * Whether to store a 64-bit value with each id. This doubles the memory per id, so half as many ids fit in one pass
   * over the data.
   */
  readonly values?: boolean;
  /** Maximum number of slots. @default as many as fit in 64 MiB */
  readonly mostSlots?: number;
}

/**
 * Combines the two 32-bit halves of an id's hash into the start position for probing. Drops the lowest bits of `high`,
 * which are the same for all ids that the table holds at one time (one partition).
 */
const firstProbeSlot = (high: number, low: number): number => low ^ (high >>> 3);

/** A 64-bit hash of a document id. `low` is never 0, because 0 marks an empty slot. */
export class DocumentIdHash {
  high = 0;
  low = 1;

  compute(bytes: Uint8Array, start: number, end: number): this {
    let high = 0x811c9dc5 | 0;
    let low = 0x2545f491 ^ (end - start);
    for (let i = start; i < end; i++) {
      const byte = bytes[i];
      high = Math.imul(high ^ byte, 0x01000193);
      low = Math.imul(low ^ byte, 0x5bd1e995);
      low ^= low >>> 15;
    }
    high ^= low >>> 7;
    high = Math.imul(high ^ (high >>> 16), 0x85ebca6b);
    this.high = (high ^ (high >>> 13)) >>> 0;
    this.low = low >>> 0 || 1;
    return this;
  }
}

type IdLookupResult = "new" | "again" | "elsewhere";

export class DocumentIdHashTable {
  private ids!: Uint32Array;
  private values: Uint32Array | undefined;
  /**
   * One flag per hash table slot, which `mark` sets when a diff finds the id in the second snapshot. Allocated only if
   * the table stores values.
   */
  private marks: Uint8Array | undefined;
  private slots = 0;
  private filled = 0;
  /** Index of the slot that the last `add` or `find` reached. */
  private slot = -1;
  private readonly withValues: boolean;
  private readonly mostSlots: number;
  /**
   * The table holds one subset (partition) of the ids at a time: those whose hash satisfies `(high & mask) === part`.
   */
  private mask = 0;
  private part = 0;
  /** Subsets of the ids that did not fit in memory. Each needs another pass over the data, and may be split again. */
  private readonly pendingPartitions: { readonly mask: number; readonly part: number }[] = [];

  constructor({ values = false, mostSlots }: DocumentIdHashTableOptions = {}) {
    this.withValues = values;
    this.mostSlots = mostSlots ?? (values ? MAX_SLOTS / 2 : MAX_SLOTS);
    this.allocate(Math.min(INITIAL_SLOTS, this.mostSlots));
  }

  /** Number of ids in the hash table, which holds one subset (partition) of all ids at a time. */
  get size(): number {
    return this.filled;
  }

  /** Clears the table for the next subset of ids that did not fit in memory. Returns false if none is left. */
  nextPartition(): boolean {
    const next = this.pendingPartitions.pop();
    if (next === undefined) return false;
    [this.mask, this.part] = [next.mask, next.part];
    this.clear();
    return true;
  }

  /**
   * Adds an id's fingerprint to the table. Returns "new" if it was added, "again" if it was already present, or
   * "elsewhere" if it belongs to a partition that a later pass handles.
   */
  add(high: number, low: number): IdLookupResult {
    const seen = this.find(high, low);
    if (seen !== "new") return seen;
    if (this.filled + 1 > this.slots * MAX_LOAD_FACTOR) {
      do this.grow();
      while (this.filled + 1 > this.slots * MAX_LOAD_FACTOR);
      if (this.find(high, low) === "elsewhere") return "elsewhere";
    }
    this.ids[2 * this.slot] = high;
    this.ids[2 * this.slot + 1] = low;
    this.filled++;
    return "new";
  }

  /** Looks up a fingerprint without adding it. Returns "new" if it is absent. */
  find(high: number, low: number): IdLookupResult {
    if ((high & this.mask) !== this.part) return "elsewhere";
    const { ids } = this;
    const last = this.slots - 1;
    let slot = firstProbeSlot(high, low) & last;
    while (ids[2 * slot + 1] !== 0) {
      if (ids[2 * slot] === high && ids[2 * slot + 1] === low) {
        this.slot = slot;
        return "again";
      }
      slot = (slot + 1) & last;
    }
    this.slot = slot;
    return "new";
  }

  /** Sets the value of the most recently added or found id. */
  setValue(high: number, low: number): void {
    this.values![2 * this.slot] = high;
    this.values![2 * this.slot + 1] = low;
  }

  /** Returns whether the most recently added or found id has this value. */
  hasValue(high: number, low: number): boolean {
    return this.values![2 * this.slot] === high >>> 0 && this.values![2 * this.slot + 1] === low >>> 0;
  }

  /** Flags the most recently added or found id as seen. Returns false if it was already flagged. */
  mark(): boolean {
    const fresh = this.marks![this.slot] === 0;
    this.marks![this.slot] = 1;
    return fresh;
  }

  /** Returns whether `mark` has flagged the most recently added or found id as seen. */
  isMarked(): boolean {
    return this.marks![this.slot] === 1;
  }

  /** Counts the stored ids that `mark` has not flagged as seen. */
  countUnmarked(): number {
    return this.filled - this.marks!.reduce((sum, mark) => sum + mark, 0);
  }

  private allocate(slots: number): void {
    this.slots = slots;
    this.ids = new Uint32Array(2 * slots);
    if (!this.withValues) return;
    this.values = new Uint32Array(2 * slots);
    this.marks = new Uint8Array(slots);
  }

  private grow(): void {
    if (2 * this.slots > this.mostSlots) {
      const mask = 2 * this.mask + 1;
      this.pendingPartitions.push({ mask, part: this.part | (this.mask + 1) });
      this.mask = mask;
      this.rehash(this.slots);
    } else this.rehash(2 * this.slots);
  }

  /**
   * Rebuilds the hash table with `slots` slots, keeping only the ids that the current pass handles. Copies them to a
   * compact array first, so that the old and new tables need not be in memory together.
   */
  private rehash(slots: number): void {
    const stays = (slot: number): boolean =>
      this.ids[2 * slot + 1] !== 0 && (this.ids[2 * slot] & this.mask) === this.part;
    let count = 0;
    for (let slot = 0; slot < this.slots; slot++) if (stays(slot)) count++;
    const kept = new Uint32Array((this.withValues ? 4 : 2) * count);
    let at = 0;
    for (let slot = 0; slot < this.slots; slot++) {
      if (!stays(slot)) continue;
      kept[at++] = this.ids[2 * slot];
      kept[at++] = this.ids[2 * slot + 1];
      if (!this.withValues) continue;
      kept[at++] = this.values![2 * slot];
      kept[at++] = this.values![2 * slot + 1];
    }
    if (slots === this.slots) this.clear();
    else this.allocate(slots);
    for (at = 0; at < kept.length;) {
      const [high, low] = [kept[at++], kept[at++]];
      let slot = firstProbeSlot(high, low) & (slots - 1);
      while (this.ids[2 * slot + 1] !== 0) slot = (slot + 1) & (slots - 1);
      this.ids[2 * slot] = high;
      this.ids[2 * slot + 1] = low;
      if (!this.withValues) continue;
      this.values![2 * slot] = kept[at++];
      this.values![2 * slot + 1] = kept[at++];
    }
    this.filled = count;
  }

  private clear(): void {
    this.ids.fill(0);
    this.values?.fill(0);
    this.marks?.fill(0);
    this.filled = 0;
  }
}
