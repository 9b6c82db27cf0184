/** Checks that a zip file's headers, data and directory are consistent, and cover the file without gaps or overlaps. */
import type { FileHandle } from "node:fs/promises";
import type { Entry, LocalFileHeader } from "yauzl";
import type { SnapshotProblem } from "./types";

const END_RECORD_BYTES = 22;
const ZIP64_LOCATOR_BYTES = 20;
const ZIP64_LOCATOR_SIGNATURE = 0x07064b50;
const ZIP64_END_SIGNATURE = 0x06064b50;
const ZIP64_END_RECORD_BYTES = 56;
const DESCRIPTOR_SIGNATURE = 0x08074b50;
const HAS_DESCRIPTOR_FLAG = 8;
const ZIP64_PLACEHOLDER_32 = 0xffffffff;
const ZIP64_PLACEHOLDER_16 = 0xffff;

const DAMAGED_ARCHIVE_FIX = "The file was changed or damaged after the export. Export again, or copy the file again";

interface ZipMemberHeaders {
  readonly entry: Entry;
  readonly local: LocalFileHeader;
}

async function readBytes(handle: FileHandle, position: number, length: number): Promise<Buffer> {
  const buffer = Buffer.alloc(Math.max(0, length));
  const { bytesRead } = await handle.read(buffer, 0, buffer.length, position);
  return buffer.subarray(0, bytesRead);
}

/**
 * Checks the zip end records against the central directory's actual size, offset and entry count, and that no bytes lie
 * between them.
 */
export async function findZipEndRecordProblems(
  handle: FileHandle,
  size: number,
  seen: {
    readonly comment: number;
    readonly entries: number;
    readonly directoryStart: number;
    readonly directoryEnd: number;
  },
): Promise<SnapshotProblem[]> {
  const endStart = size - END_RECORD_BYTES - seen.comment;
  const end = await readBytes(handle, endStart, END_RECORD_BYTES);
  const problems: SnapshotProblem[] = [];
  const wrong = (what: string): void =>
    void problems.push({ place: "the archive's last record", what, fix: DAMAGED_ARCHIVE_FIX });
  const length = seen.directoryEnd - seen.directoryStart;
  const check = (what: string, value: number, expected: number, unknown: number): void => {
    if (value !== expected && !(zip64 && value === unknown))
      wrong(`it records ${value} as ${what}, but the actual value is ${expected}`);
  };
  const locator = await readBytes(handle, Math.max(0, endStart - ZIP64_LOCATOR_BYTES), ZIP64_LOCATOR_BYTES);
  const zip64 =
    endStart >= ZIP64_LOCATOR_BYTES &&
    locator.length === ZIP64_LOCATOR_BYTES &&
    locator.readUInt32LE(0) === ZIP64_LOCATOR_SIGNATURE;
  check("the number of this part", end.readUInt16LE(4), 0, ZIP64_PLACEHOLDER_16);
  check("the part with the directory", end.readUInt16LE(6), 0, ZIP64_PLACEHOLDER_16);
  check("the count of members in this part", end.readUInt16LE(8), seen.entries, ZIP64_PLACEHOLDER_16);
  check("the count of members", end.readUInt16LE(10), seen.entries, ZIP64_PLACEHOLDER_16);
  check("the directory's length", end.readUInt32LE(12), length, ZIP64_PLACEHOLDER_32);
  check("the directory's place", end.readUInt32LE(16), seen.directoryStart, ZIP64_PLACEHOLDER_32);
  let next = endStart;
  if (zip64) {
    const start64 = Number(locator.readBigUInt64LE(8));
    const end64 = await readBytes(handle, start64, ZIP64_END_RECORD_BYTES);
    if (locator.readUInt32LE(4) !== 0 || locator.readUInt32LE(16) > 1)
      wrong("its zip64 locator names a part of a split archive");
    if (end64.length < ZIP64_END_RECORD_BYTES || end64.readUInt32LE(0) !== ZIP64_END_SIGNATURE)
      wrong("its zip64 record is damaged");
    else {
      const values = [
        ["zip64 count in this part", 24, seen.entries],
        ["zip64 count", 32, seen.entries],
        ["zip64 directory length", 40, length],
        ["zip64 directory place", 48, seen.directoryStart],
      ] as const;
      for (const [what, at, expected] of values)
        if (end64.readBigUInt64LE(at) !== BigInt(expected))
          wrong(`it records ${end64.readBigUInt64LE(at)} as ${what}, but the actual value is ${expected}`);
      if (start64 + 12 + Number(end64.readBigUInt64LE(4)) !== endStart - ZIP64_LOCATOR_BYTES)
        wrong("its zip64 record has a wrong length");
      if (end64.readUInt32LE(16) !== 0 || end64.readUInt32LE(20) !== 0)
        wrong("its zip64 record names a part of a split archive");
    }
    next = start64;
  }
  if (seen.directoryEnd !== next)
    problems.push({
      place: `bytes ${Math.min(seen.directoryEnd, next)} to ${Math.max(seen.directoryEnd, next)} of the file`,
      what:
        seen.directoryEnd < next
          ? "unexpected data between the archive's directory and its end"
          : "the archive's directory runs into its end",
      fix: DAMAGED_ARCHIVE_FIX,
    });
  return problems;
}

/**
 * Checks that the zip members are contiguous, and that their headers and data descriptors match the central directory.
 * @param spans sorted by file offset
 */
export async function findZipLayoutProblems(
  handle: FileHandle,
  spans: readonly ZipMemberHeaders[],
  directoryStart: number,
): Promise<SnapshotProblem[]> {
  const problems: SnapshotProblem[] = [];
  let expected = 0;
  for (const [index, span] of spans.entries()) {
    const { entry, local } = span;
    const start = entry.relativeOffsetOfLocalHeader;
    if (start !== expected)
      problems.push({
        place: `bytes ${Math.min(expected, start)} to ${Math.max(expected, start)} of the file`,
        what:
          start > expected
            ? `they belong to no member: they lie before ${JSON.stringify(entry.fileName)}`
            : `${JSON.stringify(entry.fileName)} overlaps the member before it`,
        fix: DAMAGED_ARCHIVE_FIX,
      });
    const dataEnd = local.fileDataStart + entry.compressedSize;
    const limit = spans[index + 1]?.entry.relativeOffsetOfLocalHeader ?? directoryStart;
    for (const what of headerDifferences(span))
      problems.push({ place: entry.fileName, what, fix: DAMAGED_ARCHIVE_FIX });
    const streamed = (entry.generalPurposeBitFlag & HAS_DESCRIPTOR_FLAG) !== 0;
    const descriptor = streamed ? await descriptorLength(handle, entry, dataEnd, limit) : 0;
    if (descriptor === undefined)
      problems.push({
        place: entry.fileName,
        what: "the record after its data does not agree with the archive's directory",
        fix: DAMAGED_ARCHIVE_FIX,
      });
    expected = descriptor === undefined ? limit : dataEnd + descriptor;
  }
  if (expected !== directoryStart)
    problems.push({
      place: `bytes ${Math.min(expected, directoryStart)} to ${Math.max(expected, directoryStart)} of the file`,
      what:
        expected < directoryStart
          ? "they belong to no member: they lie before the archive's directory"
          : "the last member runs into the archive's directory",
      fix: DAMAGED_ARCHIVE_FIX,
    });
  return problems;
}

/** Lists the fields in which a member's local header differs from the central directory. */
function headerDifferences({ entry, local }: ZipMemberHeaders): string[] {
  const found: string[] = [];
  const check = (what: string, inHeader: number, inDirectory: number): void => {
    if (inHeader !== inDirectory)
      found.push(`its header gives ${inHeader} as ${what}, the archive's directory ${inDirectory}`);
  };
  if (!local.fileName.equals(entry.fileNameRaw))
    found.push(`its header calls it ${JSON.stringify(local.fileName.toString("utf8"))}`);
  check("flags", local.generalPurposeBitFlag, entry.generalPurposeBitFlag);
  check("compression", local.compressionMethod, entry.compressionMethod);
  check("time", local.lastModFileTime, entry.lastModFileTime);
  check("date", local.lastModFileDate, entry.lastModFileDate);
  // A streamed member's header is written before its CRC and sizes are known. The data descriptor holds them instead.
  const streamed = (entry.generalPurposeBitFlag & HAS_DESCRIPTOR_FLAG) !== 0;
  const known = (value: number, inDirectory: number): boolean =>
    value === inDirectory || (streamed && value === 0) || value === ZIP64_PLACEHOLDER_32;
  if (!known(local.crc32, entry.crc32)) check("CRC-32", local.crc32, entry.crc32);
  if (!known(local.compressedSize, entry.compressedSize))
    check("compressed size", local.compressedSize, entry.compressedSize);
  if (!known(local.uncompressedSize, entry.uncompressedSize))
    check("size", local.uncompressedSize, entry.uncompressedSize);
  return found;
}

/**
 * Returns the length of the data descriptor that follows a member's data, or undefined if it is invalid. A descriptor
 * has an optional signature, and 32-bit or 64-bit sizes.
 */
async function descriptorLength(
  handle: FileHandle,
  entry: Entry,
  start: number,
  limit: number,
): Promise<number | undefined> {
  const record = await readBytes(handle, start, Math.min(24, Math.max(0, limit - start)));
  for (const length of [16, 24, 12, 20]) {
    if (record.length < length || limit - start !== length) continue;
    const signed = length === 16 || length === 24;
    const at = signed ? 4 : 0;
    const wide = length >= 20;
    const number = (offset: number): number =>
      wide ? Number(record.readBigUInt64LE(offset)) : record.readUInt32LE(offset);
    if (signed && record.readUInt32LE(0) !== DESCRIPTOR_SIGNATURE) continue;
    // Accept the ZIP64 placeholder as a 32-bit size: Convex's zip library streams members whose real sizes appear only
    // in the central directory.
    const isSize = (value: number, size: number): boolean =>
      value === size || (!wide && value === ZIP64_PLACEHOLDER_32);
    if (
      record.readUInt32LE(at) === entry.crc32 &&
      isSize(number(at + 4), entry.compressedSize) &&
      isSize(number(at + (wide ? 12 : 8)), entry.uncompressedSize)
    )
      return length;
  }
  return undefined;
}
