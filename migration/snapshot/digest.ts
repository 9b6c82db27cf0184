/**
 * An order-independent digest of lines: the sum of their SHA-256 hashes modulo 2^256. Two exports may list the same
 * documents in different orders, while a changed, missing or repeated line changes the sum.
 */
import { hash } from "node:crypto";

const LANE_COUNT = 8;
/**
 * Number of lines added between carry propagations. The 256-bit sum is stored as eight doubles that each accumulate one
 * 32-bit word, and a double is exact only up to 2^53.
 */
const LINES_PER_CARRY = 2 ** 20;
const LANE_MODULUS = 2 ** 32;

export class MultisetDigest {
  private readonly lanes = new Float64Array(LANE_COUNT);
  private pending = 0;

  /** Adds a line to the digest, and sets `high` and `low` to the first 64 bits of its SHA-256. */
  add(bytes: Uint8Array | string): void {
    // Get the hash as a string: allocating a Buffer per line costs more than the hashing.
    const sum = hash("sha256", bytes, "binary");
    const { lanes } = this;
    for (let lane = 0, at = 0; lane < LANE_COUNT; lane++, at += 4) {
      lanes[lane] +=
        sum.charCodeAt(at) * 0x1000000 +
        (sum.charCodeAt(at + 1) << 16) +
        (sum.charCodeAt(at + 2) << 8) +
        sum.charCodeAt(at + 3);
    }
    this.high =
      ((sum.charCodeAt(0) << 24) | (sum.charCodeAt(1) << 16) | (sum.charCodeAt(2) << 8) | sum.charCodeAt(3)) >>> 0;
    this.low =
      ((sum.charCodeAt(4) << 24) | (sum.charCodeAt(5) << 16) | (sum.charCodeAt(6) << 8) | sum.charCodeAt(7)) >>> 0;
    if (++this.pending === LINES_PER_CARRY) this.carry();
  }

  /** First 32 bits of the most recently added line's SHA-256. */
  high = 0;
  /** Second 32 bits of the most recently added line's SHA-256. */
  low = 0;

  private carry(): void {
    let carried = 0;
    for (let lane = LANE_COUNT - 1; lane >= 0; lane--) {
      const sum = this.lanes[lane] + carried;
      carried = Math.floor(sum / LANE_MODULUS);
      this.lanes[lane] = sum - carried * LANE_MODULUS;
    }
    this.pending = 0;
  }

  /** Merges the sum of another digest, such as a worker thread's. */
  addSum(lanes: Float64Array): void {
    this.carry();
    for (let lane = 0; lane < LANE_COUNT; lane++) this.lanes[lane] += lanes[lane];
    this.carry();
  }

  /** Returns a copy of the current sum, which another digest can merge with `addSum`. */
  sum(): Float64Array {
    this.carry();
    return this.lanes.slice();
  }

  /** Returns the digest as 64 hex digits. */
  hex(): string {
    this.carry();
    return Array.from(this.lanes, (lane) => lane.toString(16).padStart(8, "0")).join("");
  }
}
