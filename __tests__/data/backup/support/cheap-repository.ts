/**
 * Creates an empty restic repository whose key has minimal scrypt parameters. `restic init` has no option for them, and
 * its own cost half a second in every later command.
 */
import { createCipheriv, createHash, randomBytes, scryptSync } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const SCRYPT = { N: 2, r: 1, p: 1 };
const CHUNKER_POLYNOMIAL = "3da3358b4dc173";

const littleEndian = (bytes: Iterable<number>): bigint =>
  [...bytes].reduceRight((sum, byte) => (sum << 8n) + BigInt(byte), 0n);

/** Encrypts JSON as restic does: nonce, AES-256-CTR, Poly1305-AES. */
function seal(key: Buffer, value: unknown): Buffer {
  const nonce = randomBytes(16);
  const text = createCipheriv("aes-256-ctr", key.subarray(0, 32), nonce).update(JSON.stringify(value));
  const r = littleEndian(key.subarray(48)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let mac = 0n;
  for (let at = 0; at < text.length; at += 16)
    mac = ((mac + littleEndian([...text.subarray(at, at + 16), 1])) * r) % ((1n << 130n) - 5n);
  mac += littleEndian(createCipheriv("aes-128-ecb", key.subarray(32, 48), null).update(nonce));
  return Buffer.from([
    ...nonce,
    ...text,
    ...Array.from({ length: 16 }, (_, n) => Number((mac >> BigInt(8 * n)) & 255n)),
  ]);
}

export function createCheapRepository(path: string, password: string): void {
  for (const name of ["data", "index", "keys", "locks", "snapshots"]) mkdirSync(join(path, name), { recursive: true });
  const [master, salt] = [randomBytes(64), randomBytes(64)];
  const part = (from: number, to: number): string => master.toString("base64", from, to);
  const data = seal(scryptSync(password, salt, 64, SCRYPT), {
    encrypt: part(0, 32),
    mac: { k: part(32, 48), r: part(48, 64) },
  });
  const key = JSON.stringify({
    kdf: "scrypt",
    ...SCRYPT,
    salt: salt.toString("base64"),
    data: data.toString("base64"),
  });
  writeFileSync(join(path, "keys", createHash("sha256").update(key).digest("hex")), key);
  const config = { version: 2, id: randomBytes(32).toString("hex"), chunker_polynomial: CHUNKER_POLYNOMIAL };
  writeFileSync(join(path, "config"), seal(master, config));
}
