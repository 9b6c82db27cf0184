/** Reads a text file that may be encoded as UTF-8 or UTF-16. */
import { readFileSync } from "node:fs";

export function readText(path: string): string {
  return decoded(readFileSync(path));
}

/** Decodes UTF-8, or the UTF-16 that Windows PowerShell's `>` writes. Strips the byte-order mark. */
export function decoded(bytes: Uint8Array): string {
  const [first, second] = bytes;
  // Without a byte-order mark, UTF-16 is recognized by the zero byte of its first Latin character.
  const encoding =
    (first === 0xff && second === 0xfe) || second === 0
      ? "utf-16le"
      : (first === 0xfe && second === 0xff) || first === 0
        ? "utf-16be"
        : "utf-8";
  return new TextDecoder(encoding).decode(bytes);
}
