/**
 * Encrypts and decrypts the recovery kit in the age format (https://age-encryption.org/v1), with X25519 recipients or a
 * passphrase.
 */
import { ProblemError } from "../../../contracts/problem";
import { decodeTextBytes } from "../../../contracts/text-file";

export type EncryptionKey = { readonly passphrase: string } | { readonly recipients: readonly string[] };
type DecryptionKey = { readonly passphrase: string } | { readonly identities: readonly string[] };

const AGE_HEADER = "age-encryption.org/v1\n";
const ARMOR_HEADER = "-----BEGIN AGE ENCRYPTED FILE-----";

/** Imports the age library lazily, because no other command needs it. */
const loadAge = () => import("age-encryption");

/** Validates the recipients. @throws ProblemError for the first one that is not an age public key */
export async function validateAgeRecipients(recipients: readonly string[]): Promise<void> {
  const { Encrypter } = await loadAge();
  for (const [index, recipient] of recipients.entries())
    try {
      new Encrypter().addRecipient(recipient);
    } catch {
      // Do not print the invalid recipient: the operator may have passed a private key by mistake.
      throw new ProblemError(
        "kit-recipient",
        { index },
        `recipient ${index + 1} is not an age public key (age1…). SSH keys and plugins are not supported.\n` +
          `Fix: age-keygen -y KEY_FILE prints the public key`,
      );
    }
}

/**
 * Encrypts data with age, and returns the ciphertext and a key that can decrypt it. When encrypting to public keys, it
 * adds a temporary key pair as a recipient, and returns that pair's private key, which exists only in memory.
 */
export async function encryptWithAge(
  plain: Uint8Array,
  lock: EncryptionKey,
): Promise<{ sealed: Uint8Array; key: DecryptionKey }> {
  const age = await loadAge();
  const encrypter = new age.Encrypter();
  if ("passphrase" in lock) {
    encrypter.setPassphrase(lock.passphrase);
    return { sealed: await encrypter.encrypt(plain), key: lock };
  }
  const identity = await age.generateIdentity();
  for (const recipient of [...lock.recipients, await age.identityToRecipient(identity)])
    encrypter.addRecipient(recipient);
  return { sealed: await encrypter.encrypt(plain), key: { identities: [identity] } };
}

/**
 * Decrypts an age file.
 * @param content binary, or armored by `age --armor`
 * @param getKey receives true if the file is encrypted with a passphrase
 * @throws ProblemError if it is not an age file, is damaged, or the key is wrong
 */
export async function decryptWithAge(
  file: string,
  content: Buffer,
  getKey: (passphrase: boolean) => Promise<DecryptionKey>,
): Promise<Buffer> {
  const age = await loadAge();
  const damaged = (error: unknown): never => {
    throw new ProblemError(
      "kit-damaged",
      { file },
      `${file} is truncated or damaged (${(error as Error).message}).\nFix: use another copy of the kit`,
    );
  };
  const text = decodeTextBytes(content).trim();
  const ciphertext = text.startsWith(ARMOR_HEADER)
    ? await (async () => Buffer.from(age.armor.decode(trimLines(text))))().catch(damaged)
    : content;
  const head = ciphertext.toString("latin1", 0, 64);
  if (!head.startsWith(AGE_HEADER))
    throw new ProblemError(
      "kit-not-age",
      { file },
      `${file} is not an age file.\nFix: name the file that gvfx kit create wrote, and copy it in binary mode`,
    );

  const key = await getKey(head.startsWith(`${AGE_HEADER}-> scrypt `));
  const decrypter = new age.Decrypter();
  if ("passphrase" in key) decrypter.addPassphrase(key.passphrase);
  else for (const identity of key.identities) addIdentity(decrypter, identity);
  try {
    return Buffer.from(await decrypter.decrypt(new Uint8Array(ciphertext)));
  } catch (error) {
    if (!(error as Error).message.startsWith("no identity matched")) return damaged(error);
    const what = "passphrase" in key ? "passphrase" : "identity";
    throw new ProblemError(
      "kit-wrong-key",
      { file },
      `this ${what} does not open ${file}.\nFix: use the ${what} that the kit was created for`,
    );
  }
}

/** Removes the indentation and padding that an editor or password manager may add to armored text. */
const trimLines = (text: string): string => text.split(/\s*[\r\n]\s*/).join("\n");

function addIdentity(decrypter: { addIdentity(identity: string): void }, identity: string): void {
  try {
    decrypter.addIdentity(identity);
  } catch {
    // Discard the library's error, because its message contains the key.
    throw new ProblemError("kit-identity", {}, "the identity file has a damaged key.\nFix: use another copy of it");
  }
}

/** Extracts the private keys from a file written by age-keygen. */
export function parseIdentities(file: string, text: string): string[] {
  const identities = text.match(/^[ \t]*AGE-SECRET-KEY-1\S+/gm)?.map((line) => line.trim());
  if (identities) return identities;
  throw new ProblemError(
    "kit-identity",
    { file },
    `${file} has no age private key (AGE-SECRET-KEY-1…).\n` +
      `Fix: name the file that age-keygen wrote. If that is encrypted: age -d ${file} | gvfx kit restore KIT --identity -`,
  );
}
