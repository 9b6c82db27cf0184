/**
 * Document ids as the real backend forms them: the table's number as a varint, 16 bytes, and a Fletcher-16 checksum
 * (modulo 256) of both, in Crockford's base 32.
 */
import { randomFillSync } from "node:crypto";

/** First number that Convex assigns to a user table. System tables have lower numbers. */
export const FIRST_TABLE_NUMBER = 10_001;
export const STORAGE_TABLE_NUMBER = 540;

const ALPHABET = "0123456789abcdefghjkmnpqrstvwxyz";
const UNIQUE_BYTES = 16;

function formatId(tableNumber: number, unique: Iterable<number>): string {
  const bytes: number[] = [];
  let rest = tableNumber;
  for (; rest > 127; rest >>>= 7) bytes.push((rest & 127) + 128);
  bytes.push(rest, ...unique);
  const sum = bytes.reduce((total, byte) => total + byte, 0);
  const weightedSum = bytes.reduce((total, byte, i) => total + byte * (bytes.length - i), 0);
  bytes.push(sum & 255, weightedSum & 255);
  let id = "";
  for (let bit = 0; bit < bytes.length * 8; bit += 5) {
    const pair = (bytes[bit >> 3] << 8) | (bytes[(bit >> 3) + 1] ?? 0);
    id += ALPHABET[(pair >> (11 - (bit & 7))) & 31];
  }
  return id;
}

export function generateDocumentId(tableNumber: number): string {
  return formatId(tableNumber, randomFillSync(new Uint8Array(UNIQUE_BYTES)));
}

/** Returns the table number in an id, or undefined if the id is invalid. */
export function parseTableNumber(id: string): number | undefined {
  const bytes: number[] = [];
  for (let bit = 0; bit + 8 <= id.length * 5; bit += 8) {
    const first = Math.floor(bit / 5);
    const digit = (offset: number): number => ALPHABET.indexOf(id[first + offset] ?? "0");
    bytes.push((((digit(0) << 10) | (digit(1) << 5) | digit(2)) >> (7 - (bit % 5))) & 255);
  }
  const length = bytes.findIndex((byte) => byte < 128) + 1;
  const number = bytes.slice(0, length).reduceRight((total, byte) => total * 128 + (byte & 127), 0);
  const unique = bytes.slice(length, length + UNIQUE_BYTES);
  return number > 0 && unique.length === UNIQUE_BYTES && formatId(number, unique) === id ? number : undefined;
}
