/**
 * Derives admin keys (`<instance>|<hex>`) for a self-hosted Convex from its instance name and secret, as the backend's
 * generate_admin_key does (get-convex/convex-backend, crates/keybroker). A key is as sensitive as the secret: it can
 * read and replace all data.
 */
import { createHmac, randomBytes } from "node:crypto";
import { gcmsiv } from "@noble/ciphers/aes";

const VERSION = Buffer.from([1]);
const NONCE_LENGTH = 12;
const SECRET_LENGTH = 32;
const TAG_LENGTH = 16;

/** The contents of a decrypted admin key. */
interface DecryptedAdminKey {
  readonly instance: string;
  /** When the key was issued. */
  readonly issued: Date;
}

/** Derives the AES key with NIST SP 800-108 in counter mode: the first 16 bytes of one HMAC-SHA256 round. */
function deriveEncryptionKey(secret: Buffer): Uint8Array {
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

/** Decodes INSTANCE_SECRET. @throws Error, without quoting the text, when it is not 32 bytes of hex */
export function parseInstanceSecret(text: string): Buffer {
  const secret = text.trim();
  if (!/^[0-9a-fA-F]{64}$/.test(secret))
    throw new Error(
      `INSTANCE_SECRET is not ${SECRET_LENGTH} bytes of hex (64 digits), so Convex cannot start and no admin key can be derived; ` +
        `write a valid one to the secret store, for example from: openssl rand -hex 32`,
    );
  return Buffer.from(secret, "hex");
}

/**
 * Derives an admin key for a Convex instance.
 * @param secret INSTANCE_SECRET, 32 bytes
 * @param issued seconds since the epoch, at least 1: Convex rejects a key whose issue time is zero
 * @param nonce 12 bytes; must never be reused with the same secret
 */
export function computeAdminKey(
  instance: string,
  secret: Buffer,
  issued = Math.floor(Date.now() / 1000),
  nonce: Uint8Array = randomBytes(NONCE_LENGTH),
): string {
  if (secret.length !== SECRET_LENGTH)
    throw new Error(`the instance secret has ${secret.length} bytes; Convex requires ${SECRET_LENGTH}`);
  // Encode the AdminKey message of convex_keys.proto: field 2 is the issue time, field 3 the member ID (0).
  const plaintext = Uint8Array.from([0x10, ...encodeVarint(issued), 0x18, 0x00]);
  return `${instance}|${Buffer.concat([VERSION, nonce, gcmsiv(deriveEncryptionKey(secret), nonce, VERSION).encrypt(plaintext)]).toString("hex")}`;
}

/** Decrypts a key; undefined when it is malformed or belongs to another secret. */
export function decryptAdminKey(key: string, secret: Buffer): DecryptedAdminKey | undefined {
  const { instance, hex } = splitAdminKey(key) ?? {};
  if (instance === undefined || hex === undefined) return undefined;
  const bytes = Buffer.from(hex, "hex");
  const nonce = bytes.subarray(VERSION.length, VERSION.length + NONCE_LENGTH);
  let plaintext: Uint8Array;
  try {
    plaintext = gcmsiv(deriveEncryptionKey(secret), nonce, VERSION).decrypt(
      bytes.subarray(VERSION.length + NONCE_LENGTH),
    );
  } catch {
    return undefined;
  }
  // A key without an issue time is invalid. An earlier release generated such keys, which no backend accepts.
  const issued = parseVarintFields(plaintext).get(2);
  return issued ? { instance, issued: new Date(Number(issued) * 1_000) } : undefined;
}

/** Returns a protobuf message's varint values by field number. Other field types are skipped. */
function parseVarintFields(message: Uint8Array): ReadonlyMap<number, bigint> {
  const fields = new Map<number, bigint>();
  let at = 0;
  const varintAt = (): bigint => {
    let value = 0n;
    for (let shift = 0n; at < message.length; shift += 7n) {
      const byte = message[at++];
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return value;
  };
  while (at < message.length) {
    const tag = Number(varintAt());
    if ((tag & 7) === 0) fields.set(tag >> 3, varintAt());
    else if ((tag & 7) === 2) {
      // Reading the length advances `at`, so it must come first.
      const length = Number(varintAt());
      at += length;
    } else break;
  }
  return fields;
}

/** Returns the instance name in an admin key; undefined if the text is not in the key format. */
export function parseAdminKeyInstanceName(key: string): string | undefined {
  return splitAdminKey(key)?.instance;
}

function splitAdminKey(key: string): { readonly instance: string; readonly hex: string } | undefined {
  const found = /^([a-zA-Z0-9][a-zA-Z0-9_-]*)\|(01(?:[0-9a-f]{2})+)$/.exec(key.trim());
  return found && found[2].length >= 2 * (VERSION.length + NONCE_LENGTH + TAG_LENGTH + 1)
    ? { instance: found[1], hex: found[2] }
    : undefined;
}
