/**
 * An action scheduled in simulated time. Actions run in time order, and in insertion order if their times are equal.
 */
interface Entry {
  readonly at: number;
  readonly order: number;
  readonly action: () => void;
}

const isEarlier = (a: Entry, b: Entry) => a.at < b.at || (a.at === b.at && a.order < b.order);

export class Timeline {
  now = 0;
  private entryCount = 0;
  /** A binary heap: the parent of i is at (i - 1) >> 1. */
  private readonly heap: Entry[] = [];

  at(at: number, action: () => void): void {
    const entry = { at: Math.max(at, this.now), order: this.entryCount++, action };
    let i = this.heap.length;
    this.heap.push(entry);
    for (let parent = (i - 1) >> 1; i > 0 && isEarlier(entry, this.heap[parent]); i = parent, parent = (i - 1) >> 1)
      this.heap[i] = this.heap[parent];
    this.heap[i] = entry;
  }

  after(ms: number, action: () => void): void {
    this.at(this.now + ms, action);
  }

  run(until: number): void {
    while (this.heap.length > 0 && this.heap[0].at <= until) {
      const next = this.pop();
      this.now = next.at;
      next.action();
    }
    this.now = until;
  }

  private pop(): Entry {
    const first = this.heap[0];
    const last = this.heap.pop()!;
    const size = this.heap.length;
    if (size === 0) return first;
    let i = 0;
    for (let child = 1; child < size; child = 2 * i + 1) {
      if (child + 1 < size && isEarlier(this.heap[child + 1], this.heap[child])) child += 1;
      if (!isEarlier(this.heap[child], last)) break;
      this.heap[i] = this.heap[child];
      i = child;
    }
    this.heap[i] = last;
    return first;
  }
}

/**
 * Returns a generator of numbers in [0, 1) that depends only on the seed and the stream number, so that removing a
 * fault from a schedule does not change the other streams.
 */
export function seededRandom(seed: number, stream: number): () => number {
  let a = (seed ^ Math.imul(stream + 1, 0x9e3779b1)) >>> 0;
  return () => {
    a = (a + 0x6d2b79f5) >>> 0;
    let t = Math.imul(a ^ (a >>> 15), a | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}
