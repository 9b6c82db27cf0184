/**
 * Reads a zip file through range reads, starting at its central directory. Supports ZIP64, which real exports may use.
 */
import { Readable } from "node:stream";
import { createInflateRaw } from "node:zlib";
import { Crc32 } from "./crc32";

/** A file of known size that supports reading byte ranges. */
export interface RandomAccessFile {
  readonly size: number;
  read(start: number, end: number): Promise<Uint8Array>;
}

export interface ZipEntry {
  readonly path: string;
  readonly size: number;
  readonly compressed: number;
  readonly crc: number;
  readonly method: number;
  readonly offset: number;
}

const END_OF_DIRECTORY_SIGNATURE = 0x06054b50;
const ZIP64_LOCATOR_SIGNATURE = 0x07064b50;
const CENTRAL_HEADER_SIGNATURE = 0x02014b50;
const END_RECORD_LENGTH = 22;
const LOCATOR_LENGTH = 20;
const MAX_COMMENT_LENGTH = 0xffff;
/**
 * Bytes per range read: enough to amortize the round trip to the object store, and small enough to bound memory use.
 */
const READ_SIZE = 1024 * 1024;
const METHOD_STORED = 0;
const METHOD_DEFLATED = 8;
const ZIP64_PLACEHOLDER = 0xffffffff;

const invalidZipError = (what: string) => new Error(`not a usable zip file: ${what}; export it again`);

async function readExactRange(file: RandomAccessFile, start: number, end: number): Promise<Buffer> {
  const read = Buffer.from(await file.read(start, end));
  if (read.length !== end - start) throw invalidZipError(`it ends at byte ${start + read.length}, before ${end}`);
  return read;
}

/** Replaces sizes and offsets that overflow 32 bits with their values from the ZIP64 extra field (id 1), in order. */
function resolveZip64Values(extra: Buffer, values: number[]): number[] {
  for (let at = 0; at + 4 <= extra.length; at += 4 + extra.readUInt16LE(at + 2)) {
    if (extra.readUInt16LE(at) !== 1) continue;
    let next = at + 4;
    return values.map((value) =>
      value === ZIP64_PLACEHOLDER ? Number(extra.readBigUInt64LE((next += 8) - 8)) : value,
    );
  }
  return values;
}

async function locateCentralDirectory(file: RandomAccessFile): Promise<{ start: number; size: number; count: number }> {
  const from = Math.max(0, file.size - END_RECORD_LENGTH - MAX_COMMENT_LENGTH);
  const tail = await readExactRange(file, from, file.size);
  let at = tail.length - END_RECORD_LENGTH;
  while (at >= 0 && tail.readUInt32LE(at) !== END_OF_DIRECTORY_SIGNATURE) at--;
  if (at < 0) throw invalidZipError("it has no directory at its end");
  const locator = at - LOCATOR_LENGTH;
  if (locator >= 0 && tail.readUInt32LE(locator) === ZIP64_LOCATOR_SIGNATURE) {
    const position = Number(tail.readBigUInt64LE(locator + 8));
    const end = await readExactRange(file, position, position + 56);
    return {
      count: Number(end.readBigUInt64LE(32)),
      size: Number(end.readBigUInt64LE(40)),
      start: Number(end.readBigUInt64LE(48)),
    };
  }
  return { count: tail.readUInt16LE(at + 10), size: tail.readUInt32LE(at + 12), start: tail.readUInt32LE(at + 16) };
}

export async function readCentralDirectory(file: RandomAccessFile): Promise<ZipEntry[]> {
  const { start, size, count } = await locateCentralDirectory(file);
  const all = await readExactRange(file, start, start + size);
  const entries: ZipEntry[] = [];
  for (let at = 0; entries.length < count;) {
    if (at + 46 > all.length || all.readUInt32LE(at) !== CENTRAL_HEADER_SIGNATURE)
      throw invalidZipError(`entry ${entries.length + 1} of ${count} of its directory is damaged`);
    const [nameLength, extraLength, commentLength] = [28, 30, 32].map((field) => all.readUInt16LE(at + field));
    const name = all.subarray(at + 46, at + 46 + nameLength);
    const extra = all.subarray(at + 46 + nameLength, at + 46 + nameLength + extraLength);
    const [full, compressed, offset] = resolveZip64Values(extra, [
      all.readUInt32LE(at + 24),
      all.readUInt32LE(at + 20),
      all.readUInt32LE(at + 42),
    ]);
    entries.push({
      path: name.toString(),
      size: full,
      compressed,
      offset,
      crc: all.readUInt32LE(at + 16),
      method: all.readUInt16LE(at + 10),
    });
    at += 46 + nameLength + extraLength + commentLength;
  }
  return entries;
}

/** Yields an entry's decompressed content. @throws Error if its size or CRC differs from the central directory's */
export async function* readEntry(file: RandomAccessFile, entry: ZipEntry): AsyncGenerator<Uint8Array> {
  if (entry.method !== METHOD_STORED && entry.method !== METHOD_DEFLATED)
    throw invalidZipError(
      `${entry.path} is compressed by method ${entry.method}; stored (0) and deflate (8) can be read`,
    );
  const header = await readExactRange(file, entry.offset, entry.offset + 30);
  const start = entry.offset + 30 + header.readUInt16LE(26) + header.readUInt16LE(28);
  const end = start + entry.compressed;
  async function* raw() {
    for (let at = start; at < end; at += READ_SIZE) yield readExactRange(file, at, Math.min(end, at + READ_SIZE));
  }
  const source = Readable.from(raw(), { objectMode: false });
  const inflate = createInflateRaw();
  source.once("error", (error) => inflate.destroy(error));
  const crc = new Crc32();
  let size = 0;
  for await (const chunk of (entry.method === METHOD_STORED
    ? source
    : source.pipe(inflate)) as AsyncIterable<Uint8Array>) {
    crc.update(chunk);
    size += chunk.length;
    yield chunk;
  }
  if (size !== entry.size || crc.value !== entry.crc)
    throw invalidZipError(
      `${entry.path} is damaged: ${size} bytes with CRC ${crc.value.toString(16)}, and the directory says ${entry.size} with ${entry.crc.toString(16)}`,
    );
}

/** Splits UTF-8 content into lines. Blank lines are kept, so that an import rejects them like the real backend. */
export async function* splitLines(content: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let rest = "";
  for await (const chunk of content) {
    const parts = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = parts.pop()!;
    yield* parts;
  }
  rest += decoder.decode();
  if (rest !== "") yield rest;
}
