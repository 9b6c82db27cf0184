/**
 * AES-128-GCM-SIV (RFC 8452), for short inputs only. Convex encrypts admin keys with it, and neither Node nor Bun
 * provides it.
 */
import { createCipheriv, timingSafeEqual } from "node:crypto";

const BLOCK_BYTES = 16;
const TAG_BYTES = 16;

function encryptBlock(key: Buffer, block: Buffer): Buffer {
  const cipher = createCipheriv("aes-128-ecb", key, null).setAutoPadding(false);
  return Buffer.concat([cipher.update(block), cipher.final()]);
}

const toInteger = (block: Buffer) => BigInt(`0x${Buffer.from(block).reverse().toString("hex")}`);
const toBlock = (value: bigint) => Buffer.from(value.toString(16).padStart(2 * BLOCK_BYTES, "0"), "hex").reverse();

/** x^-128 in POLYVAL's field: x^127 + x^124 + x^121 + x^114 + 1. */
const DOT_FACTOR = (1n << 127n) | (1n << 124n) | (1n << 121n) | (1n << 114n) | 1n;
/** The field's polynomial without x^128: x^127 + x^126 + x^121 + 1. */
const REDUCTION_POLYNOMIAL = (1n << 127n) | (1n << 126n) | (1n << 121n) | 1n;
const TOP_BIT = 1n << 127n;
const MASK_128_BITS = (1n << 128n) - 1n;

function multiplyInField(left: bigint, right: bigint): bigint {
  let product = 0n;
  for (let bit = TOP_BIT; bit > 0n; bit >>= 1n) {
    product = product & TOP_BIT ? ((product << 1n) & MASK_128_BITS) ^ REDUCTION_POLYNOMIAL : product << 1n;
    if (right & bit) product ^= left;
  }
  return product;
}

/** Computes POLYVAL (RFC 8452, section 3). The input must be a multiple of the block size. */
export function polyval(key: Buffer, blocks: Buffer): Buffer {
  const h = multiplyInField(toInteger(key), DOT_FACTOR);
  let sum = 0n;
  for (let at = 0; at < blocks.length; at += BLOCK_BYTES)
    sum = multiplyInField(sum ^ toInteger(blocks.subarray(at, at + BLOCK_BYTES)), h);
  return toBlock(sum);
}

const padToBlockSize = (text: Buffer) =>
  Buffer.concat([text, Buffer.alloc((BLOCK_BYTES - (text.length % BLOCK_BYTES)) % BLOCK_BYTES)]);

function deriveKeys(key: Buffer, nonce: Buffer): { authentication: Buffer; encryption: Buffer } {
  const half = (counter: number) => {
    const block = Buffer.alloc(BLOCK_BYTES);
    block.writeUInt32LE(counter);
    nonce.copy(block, 4);
    return encryptBlock(key, block).subarray(0, 8);
  };
  return { authentication: Buffer.concat([half(0), half(1)]), encryption: Buffer.concat([half(2), half(3)]) };
}

function computeTag(keys: ReturnType<typeof deriveKeys>, nonce: Buffer, plaintext: Buffer, associated: Buffer): Buffer {
  const lengths = Buffer.alloc(BLOCK_BYTES);
  lengths.writeBigUInt64LE(BigInt(associated.length) * 8n);
  lengths.writeBigUInt64LE(BigInt(plaintext.length) * 8n, 8);
  const sum = polyval(
    keys.authentication,
    Buffer.concat([padToBlockSize(associated), padToBlockSize(plaintext), lengths]),
  );
  for (const [i, byte] of nonce.entries()) sum[i] ^= byte;
  sum[BLOCK_BYTES - 1] &= 0x7f;
  return encryptBlock(keys.encryption, sum);
}

/** Encrypts or decrypts with AES in counter mode. The counter is the first four bytes, little-endian. */
function applyCounterMode(key: Buffer, tag: Buffer, text: Buffer): Buffer {
  const counter = Buffer.from(tag);
  counter[BLOCK_BYTES - 1] |= 0x80;
  const out = Buffer.from(text);
  for (let at = 0; at < text.length; at += BLOCK_BYTES) {
    const stream = encryptBlock(key, counter);
    for (let i = 0; i < Math.min(BLOCK_BYTES, text.length - at); i++) out[at + i] ^= stream[i];
    counter.writeUInt32LE((counter.readUInt32LE() + 1) >>> 0);
  }
  return out;
}

/** Encrypts the plaintext, and returns the ciphertext followed by the tag. @param key 16 bytes @param nonce 12 bytes */
export function encryptGcmSiv(key: Buffer, nonce: Buffer, plaintext: Buffer, associated: Buffer): Buffer {
  const keys = deriveKeys(key, nonce);
  const tag = computeTag(keys, nonce, plaintext, associated);
  return Buffer.concat([applyCounterMode(keys.encryption, tag, plaintext), tag]);
}

/** Decrypts the output of `encryptGcmSiv`. Returns undefined if authentication fails. */
export function decryptGcmSiv(key: Buffer, nonce: Buffer, sealed: Buffer, associated: Buffer): Buffer | undefined {
  if (sealed.length < TAG_BYTES) return undefined;
  const keys = deriveKeys(key, nonce);
  const tag = sealed.subarray(sealed.length - TAG_BYTES);
  const plaintext = applyCounterMode(keys.encryption, tag, sealed.subarray(0, sealed.length - TAG_BYTES));
  return timingSafeEqual(tag, computeTag(keys, nonce, plaintext, associated)) ? plaintext : undefined;
}
