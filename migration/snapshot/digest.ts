/**
 * An order-independent digest of lines: the sum of their SHA-256 hashes modulo 2^256. Two exports may list the same
 * documents in different orders, while a changed, missing or repeated line changes the sum.
 */
import { hash } from "node:crypto";

export class MultisetDigest {
  private sum = 0n;

  /** Adds a line to the digest, and returns its SHA-256. */
  add(bytes: Uint8Array | string): bigint {
    const sha256 = BigInt(`0x${hash("sha256", bytes)}`);
    this.sum += sha256;
    return sha256;
  }

  /** Returns the digest as 64 hex digits. */
  hex(): string {
    return BigInt.asUintN(256, this.sum).toString(16).padStart(64, "0");
  }
}
