/**
 * Opens a snapshot's zip file. yauzl reads the central directory, and this module accounts for every byte: each local
 * header must match the directory, and no stray bytes may appear between or after the records.
 */
import { open, type FileHandle } from "node:fs/promises";
import type { Readable } from "node:stream";
import * as yauzl from "yauzl";
import { findZipLayoutProblems, findZipEndRecordProblems } from "./archive-layout";
import { unreadableArchiveError } from "./archive-errors";
import type { SnapshotProblem } from "./types";
import { SnapshotError } from "./types";

/** A file in the zip archive, as described by the central directory. */
export interface ArchiveMember {
  readonly name: string;
  readonly compressed: boolean;
  readonly crc32: number;
  readonly compressedBytes: number;
  /** Uncompressed size in bytes. */
  readonly bytes: number;
  /** File offset of the member's first data byte. */
  readonly start: number;
}

export interface OpenedZipArchive {
  readonly path: string;
  /** Size of the zip file in bytes. */
  readonly bytes: number;
  /** The usable members, in file order. */
  readonly members: readonly ArchiveMember[];
  readonly problems: readonly SnapshotProblem[];
  readonly handle: FileHandle;
  close(): Promise<void>;
}

const METHOD_STORED = 0;
const METHOD_DEFLATED = 8;
const ENCRYPTED_FLAG = 1;

/**
 * Opens a zip file and checks its structure.
 * @throws SnapshotError if it is not a zip file, is truncated, or has an unreadable directory
 */
export async function openArchive(path: string): Promise<OpenedZipArchive> {
  const handle = await open(path, "r").catch((error: NodeJS.ErrnoException) => {
    throw SnapshotError.inaccessible(
      path,
      error.code === "ENOENT" ? "there is no such file" : `it cannot be opened (${error.code ?? error.message})`,
      "Give the path of a snapshot's zip file",
    );
  });
  try {
    const stat = await handle.stat();
    if (!stat.isFile())
      throw SnapshotError.inaccessible(
        path,
        "it is not a regular file",
        "Give the path of a snapshot's zip file, not of a folder",
      );
    const { zip, entries, directoryStart, directoryEnd } = await readDirectory(path, handle, stat.size);
    try {
      const problems: SnapshotProblem[] = await findZipEndRecordProblems(handle, stat.size, {
        comment: zip.comment.length,
        entries: entries.length,
        directoryStart,
        directoryEnd,
      });
      const members: ArchiveMember[] = [];
      const spans = [];
      const names = new Set<string>();
      for (const entry of entries.sort((a, b) => a.relativeOffsetOfLocalHeader - b.relativeOffsetOfLocalHeader)) {
        const twice = names.has(entry.fileName);
        names.add(entry.fileName);
        const local = await zip.readLocalFileHeaderPromise(entry).catch((error: Error) => error);
        const what = twice
          ? "the archive has two members of this name"
          : (describeUnsupportedEntry(entry) ??
            (local instanceof Error ? `its header is damaged (${local.message})` : undefined));
        if (what !== undefined)
          problems.push({
            place: entry.fileName,
            what,
            fix: "Export again: an import might misread this member",
          });
        if (local instanceof Error) continue;
        spans.push({ entry, local });
        if (what === undefined)
          members.push({
            name: entry.fileName,
            compressed: entry.compressionMethod === METHOD_DEFLATED,
            crc32: entry.crc32,
            compressedBytes: entry.compressedSize,
            bytes: entry.uncompressedSize,
            start: local.fileDataStart,
          });
      }
      // Skip the layout check if a header was unreadable: member boundaries are then unknown, and the damage is already
      // reported.
      if (spans.length === entries.length)
        problems.push(...(await findZipLayoutProblems(handle, spans, directoryStart)));
      return { path, bytes: stat.size, members, problems, handle, close: () => handle.close() };
    } finally {
      zip.close();
    }
  } catch (error) {
    await handle.close();
    throw error;
  }
}

function describeUnsupportedEntry(entry: yauzl.Entry): string | undefined {
  if ((entry.generalPurposeBitFlag & ENCRYPTED_FLAG) !== 0) return "it is encrypted";
  if (entry.compressionMethod !== METHOD_STORED && entry.compressionMethod !== METHOD_DEFLATED)
    return `it is compressed by method ${entry.compressionMethod}, which a snapshot never has`;
  const unixType = (entry.externalFileAttributes >>> 28) & 0xf;
  return unixType === 0xa ? "it is a symbolic link" : undefined;
}

/** Lets yauzl read from an existing file handle, which stays open when yauzl closes the reader. */
class HandleReader extends yauzl.RandomAccessReader {
  constructor(private readonly handle: FileHandle) {
    super();
  }
  override _readStreamForRange(): Readable {
    throw new Error("zip members must be read with readZipMemberContents");
  }
  override read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
    callback: (error: Error | null, bytesRead?: number) => void,
  ): void {
    // Validate the read position, because a damaged zip central directory can contain any offset.
    if (!Number.isSafeInteger(position) || position < 0)
      return callback(new Error(`an offset in the zip file points to byte ${position}, which is out of range`));
    this.handle.read(buffer, offset, length, position).then(
      ({ bytesRead }) =>
        callback(bytesRead < length ? new Error(`the file ends before byte ${position + length}`) : null, bytesRead),
      (error: Error) => callback(error),
    );
  }
  override close(callback: (error: Error | null) => void): void {
    callback(null);
  }
}

async function readDirectory(path: string, handle: FileHandle, size: number) {
  try {
    const options = { autoClose: false, strictFileNames: true, validateEntrySizes: false };
    const zip = await yauzl.fromRandomAccessReaderPromise(new HandleReader(handle), size, options);
    const cursor = (): number => zip.readEntryCursor as unknown as number; // yauzl's type declarations wrongly call this offset a boolean.
    const directoryStart = cursor();
    const entries: yauzl.Entry[] = [];
    for await (const entry of zip.eachEntry()) entries.push(entry);
    return { zip, entries, directoryStart, directoryEnd: cursor() };
  } catch (error) {
    throw await unreadableArchiveError(path, handle, size, error as Error);
  }
}
