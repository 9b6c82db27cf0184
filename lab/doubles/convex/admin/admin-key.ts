/**
 * Generates and verifies admin keys of a self-hosted Convex backend: `<instance>|<hex>`, derived from the instance
 * secret alone.
 */
import { createHmac, randomBytes } from "node:crypto";
import { encryptGcmSiv, decryptGcmSiv } from "./gcm-siv";

const KEY_FORMAT_VERSION = Buffer.from([1]);
const NONCE_LENGTH = 12;

/** Derives the encryption key by NIST SP 800-108 in counter mode. One round of HMAC-SHA256 yields enough bytes. */
function deriveEncryptionKey(secret: Buffer): Buffer {
  return createHmac("sha256", secret)
    .update(Buffer.concat([Buffer.from([0, 0, 0, 1]), Buffer.from("admin key")]))
    .digest()
    .subarray(0, 16);
}

function encodeVarint(value: number): number[] {
  const bytes: number[] = [];
  for (let rest = BigInt(value); ; rest >>= 7n) {
    const low = Number(rest & 0x7fn);
    if (rest < 0x80n) return [...bytes, low];
    bytes.push(low | 0x80);
  }
}

/**
 * Generates an admin key for an instance.
 * @param secret INSTANCE_SECRET, 32 bytes
 * @param issued issue time in Unix seconds; must not be zero
 */
export function generateAdminKey(
  instance: string,
  secret: Buffer,
  issued = Math.floor(Date.now() / 1000),
  nonce = randomBytes(NONCE_LENGTH),
): string {
  // Protobuf message AdminKey (crates/pb/protos/convex_keys.proto): field 2 is the issue time, field 3 the member id 0.
  const plaintext = Buffer.from([0x10, ...encodeVarint(issued), 0x18, 0x00]);
  return `${instance}|${Buffer.concat([KEY_FORMAT_VERSION, nonce, encryptGcmSiv(deriveEncryptionKey(secret), nonce, plaintext, KEY_FORMAT_VERSION)]).toString("hex")}`;
}

/** Returns whether an admin key belongs to this instance and was generated from its secret. */
export function isAdminKey(key: string, instance: string, secret: Buffer): boolean {
  const [name, hex = ""] = key.split("|");
  if (name !== instance || !/^01[0-9a-f]+$/.test(hex) || hex.length % 2 !== 0) return false;
  const bytes = Buffer.from(hex, "hex");
  const nonce = bytes.subarray(1, 1 + NONCE_LENGTH);
  if (nonce.length < NONCE_LENGTH) return false;
  const plaintext = decryptGcmSiv(
    deriveEncryptionKey(secret),
    nonce,
    bytes.subarray(1 + NONCE_LENGTH),
    KEY_FORMAT_VERSION,
  );
  // A key whose issue time is zero is invalid.
  return plaintext !== undefined && plaintext[0] === 0x10 && plaintext.length > 1 && plaintext[1] !== 0;
}
