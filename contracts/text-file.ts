/** Reads a text file that may be encoded as UTF-8 or UTF-16. */
import { readFileSync } from "node:fs";

export function readText(path: string): string {
  return decodeTextBytes(readFileSync(path));
}

/** Decodes UTF-8, or the UTF-16 that Windows PowerShell's `>` writes. Strips the byte-order mark. */
export function decodeTextBytes(bytes: Uint8Array): string {
  return new TextDecoder(detectEncoding(bytes)).decode(bytes);
}

export function detectEncoding([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  // Without a byte-order mark, UTF-16 is recognized by the zero byte of its first Latin character.
  return (first === 0xff && second === 0xfe) || second === 0
    ? "utf-16le"
    : (first === 0xfe && second === 0xff) || first === 0
      ? "utf-16be"
      : "utf-8";
}
