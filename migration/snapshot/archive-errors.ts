/** Explains to the operator why a file cannot be opened as a zip archive. */
import type { FileHandle } from "node:fs/promises";
import { SnapshotError, type SnapshotProblem } from "./types";

const LOCAL_HEADER_SIGNATURE = 0x04034b50;
const EXPORT_AGAIN_FIX =
  "Export again (gvfx data export), or copy the file again and compare its SHA-256 with the original's";

/**
 * Converts a failure to open a zip file into a SnapshotError with a diagnosis and a fix.
 * @param error the error that yauzl threw
 */
export async function unreadableArchiveError(
  path: string,
  handle: FileHandle,
  size: number,
  error: Error,
): Promise<SnapshotError> {
  return new SnapshotError(path, await diagnoseZipError(handle, size, error));
}

async function diagnoseZipError(handle: FileHandle, size: number, { message }: Error): Promise<SnapshotProblem> {
  if (size === 0) return { place: "the file", what: "it is empty", fix: EXPORT_AGAIN_FIX };
  const head = Buffer.alloc(64);
  const { bytesRead } = await handle.read(head, 0, head.length, 0);
  const isZip = bytesRead >= 4 && head.readUInt32LE(0) === LOCAL_HEADER_SIGNATURE;
  if (/signature not found|Invalid comment length/.test(message)) {
    if (!isZip)
      return {
        place: "the file",
        what: `it is not a zip file: it begins with ${describeFirstBytes(head.subarray(0, bytesRead))}`,
        fix: "Give the zip file that gvfx data export or convex export wrote",
      };
    if (/Invalid comment length/.test(message))
      return {
        place: `the end of the file (byte ${size})`,
        what: "bytes follow the archive's end, or its last record is damaged",
        fix: EXPORT_AGAIN_FIX,
      };
    return {
      place: `the end of the file (byte ${size})`,
      what: "the archive is truncated: its directory, which comes at the end, is missing",
      fix: EXPORT_AGAIN_FIX,
    };
  }
  const name = /(?:relative path|absolute path|characters in fileName|backslash|fileName).*: (.*)$/s.exec(message)?.[1];
  if (name !== undefined)
    return {
      place: JSON.stringify(name),
      what: `a member has an unsafe name (${message.replace(/: .*$/s, "")})`,
      fix: "Do not unpack it: convex export never writes such a name. Export again",
    };
  return {
    place: "the archive's directory",
    what: `it is damaged, or the archive is truncated (${message})`,
    fix: EXPORT_AGAIN_FIX,
  };
}

function describeFirstBytes(head: Buffer): string {
  const text = head.subarray(0, 16).toString("latin1");
  return /^[\x20-\x7e\r\n\t]+$/.test(text) ? JSON.stringify(text) : `the bytes ${head.subarray(0, 8).toString("hex")}`;
}
