/** Streams a zip member's uncompressed bytes, and verifies its CRC-32 and size. */
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { crc32, createInflateRaw, inflateRaw, type InflateRaw } from "node:zlib";
import type { OpenedZipArchive, ArchiveMember } from "./archive";
import { SnapshotError } from "./types";

/** A member up to this compressed size is read in one call, because setting up streams would cost more. */
const SMALL_MEMBER_BYTES = 256 * 1024;
/** Size of each read from the zip file. */
const READ_BYTES = 256 * 1024;
/** Size of each decompressed chunk: large enough to amortize thread switches, small enough to bound memory use. */
const CHUNK_BYTES = 256 * 1024;

/**
 * Yields a zip member's uncompressed bytes in chunks.
 * @throws SnapshotError if the data is corrupt, or its size or CRC-32 does not match the central directory
 */
export async function* readZipMemberContents(
  archive: OpenedZipArchive,
  member: ArchiveMember,
  signal?: AbortSignal,
): AsyncGenerator<Buffer> {
  const damaged = (what: string): SnapshotError =>
    new SnapshotError(archive.path, {
      place: member.name,
      what,
      fix: "The file was damaged or changed after the export. Export again, or copy the file again",
    });
  let read = 0;
  let crc = 0;
  for await (const chunk of member.compressedBytes <= SMALL_MEMBER_BYTES && member.bytes <= 4 * SMALL_MEMBER_BYTES
    ? readSmallMember(archive, member, damaged)
    : streamLargeMember(archive, member, damaged)) {
    signal?.throwIfAborted();
    read += chunk.length;
    if (read > member.bytes)
      throw damaged(`it has more bytes than the ${member.bytes} that the archive's directory gives`);
    crc = crc32(chunk, crc);
    yield chunk;
  }
  if (read !== member.bytes) throw damaged(`it has ${read} bytes, and the archive's directory gives ${member.bytes}`);
  if (crc !== member.crc32)
    throw damaged(
      `its bytes have the CRC-32 ${formatCrc(crc)}, and the archive's directory gives ${formatCrc(member.crc32)}`,
    );
}

const formatCrc = (crc: number): string => crc.toString(16).padStart(8, "0");

const inflateWithEngine = promisify(
  inflateRaw as unknown as (
    data: Buffer,
    options: object,
    callback: (error: Error | null, result: { buffer: Buffer; engine: InflateRaw }) => void,
  ) => void,
);

async function* readSmallMember(
  archive: OpenedZipArchive,
  member: ArchiveMember,
  damaged: (what: string) => SnapshotError,
): AsyncGenerator<Buffer> {
  const raw = Buffer.allocUnsafe(member.compressedBytes);
  const { bytesRead } = await archive.handle.read(raw, 0, raw.length, member.start);
  if (bytesRead < raw.length) throw damaged("the file ends inside of it");
  if (!member.compressed) return yield raw;
  const { buffer, engine } = await inflateWithEngine(raw, { info: true, maxOutputLength: member.bytes + 1 }).catch(
    (error: Error) => {
      throw damaged(`its compressed data is corrupt (${error.message})`);
    },
  );
  if (engine.bytesWritten !== raw.length) throw damaged("bytes follow its compressed data");
  yield buffer;
}

/**
 * Reads a byte range of the zip file in chunks. A read stream is avoided, because destroying it would close the shared
 * file handle.
 */
async function* readByteRange(archive: OpenedZipArchive, start: number, length: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < length;) {
    const piece = Buffer.allocUnsafe(Math.min(READ_BYTES, length - at));
    const { bytesRead } = await archive.handle.read(piece, 0, piece.length, start + at);
    if (bytesRead === 0) return;
    at += bytesRead;
    yield piece.subarray(0, bytesRead);
  }
}

async function* streamLargeMember(
  archive: OpenedZipArchive,
  member: ArchiveMember,
  damaged: (what: string) => SnapshotError,
): AsyncGenerator<Buffer> {
  const raw = readByteRange(archive, member.start, member.compressedBytes);
  if (!member.compressed) return yield* raw;
  const source = Readable.from(raw, { objectMode: false, highWaterMark: READ_BYTES });
  const inflate = createInflateRaw({ chunkSize: CHUNK_BYTES });
  source.on("error", (error) => inflate.destroy(error));
  source.pipe(inflate);
  try {
    for await (const chunk of inflate) yield chunk as Buffer;
  } catch (error) {
    throw damaged(`its compressed data is corrupt (${(error as Error).message})`);
  } finally {
    source.destroy();
    inflate.destroy();
  }
  if (inflate.bytesWritten !== member.compressedBytes) throw damaged("bytes follow its compressed data");
}
