/** Reads a text file that may be encoded as UTF-8 or UTF-16. */
import { readFileSync } from "node:fs";
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

export function readText(path: string): string {
  return decodeTextBytes(readFileSync(path));
}

/** Decodes UTF-8, or UTF-16 with a byte-order mark, which Windows PowerShell's `>` writes. Strips the mark. */
export function decodeTextBytes(bytes: Uint8Array): string {
  return legacyHookDecode(bytes);
}
