/**
 * Streams a zip file in exactly Convex's format (crates/exports/src/zip_uploader.rs, with async_zip 0.0.18): the CRC
 * follows each entry's data, and sizes appear only in the central directory. Content is not buffered.
 */
import { Readable } from "node:stream";
import { createDeflateRaw } from "node:zlib";
import type { ObjectSink } from "../objects/object-store";
import { Crc32 } from "./crc32";

const LOCAL_HEADER_SIGNATURE = 0x04034b50;
const DATA_DESCRIPTOR_SIGNATURE = 0x08074b50;
const CENTRAL_HEADER_SIGNATURE = 0x02014b50;
const ZIP64_END_SIGNATURE = 0x06064b50;
const ZIP64_LOCATOR_SIGNATURE = 0x07064b50;
const END_OF_DIRECTORY_SIGNATURE = 0x06054b50;
/** General purpose flags. Bit 3: sizes follow the data; bit 11: names are UTF-8. */
const GENERAL_PURPOSE_FLAGS = 0x0808;
const METHOD_DEFLATED = 8;
const VERSION_NEEDED = 20;
/** The "version made by" field: Unix (0x03) and the zip format version (0x3f). */
const VERSION_MADE_BY = 0x033f;
/** Unix mode of every entry. */
const PERMISSIONS = 0o644;
/** Placeholder in a 32-bit field whose real value is in a ZIP64 record. */
const ZIP64_PLACEHOLDER = 0xffffffff;

interface Entry {
  readonly name: Buffer;
  readonly crc: number;
  readonly compressed: number;
  readonly size: number;
  readonly offset: number;
}

/** Encodes [byte length, value] pairs as consecutive little-endian integers. */
function encodeIntegers(...values: readonly (readonly [2 | 4 | 8, number])[]): Buffer {
  const buffer = Buffer.alloc(values.reduce((sum, [length]) => sum + length, 0));
  let at = 0;
  for (const [length, value] of values) {
    if (length === 8) buffer.writeBigUInt64LE(BigInt(value), at);
    else buffer.writeUIntLE(value, at, length);
    at += length;
  }
  return buffer;
}

/**
 * Encodes the fields common to local and central headers, from "version needed" to the name length. Time and date are
 * zero.
 */
const commonHeaderFields = (crc: number, name: Buffer): Buffer =>
  encodeIntegers(
    [2, VERSION_NEEDED],
    [2, GENERAL_PURPOSE_FLAGS],
    [2, METHOD_DEFLATED],
    [4, 0],
    [4, crc],
    [4, ZIP64_PLACEHOLDER],
    [4, ZIP64_PLACEHOLDER],
    [2, name.length],
  );
/** Encodes the ZIP64 extra field (id 1), which holds 64-bit sizes and offsets. */
const zip64ExtraField = (...values: readonly number[]): Buffer =>
  encodeIntegers([2, 1], [2, 8 * values.length], ...values.map((value) => [8, value] as const));

export class ZipWriter {
  private readonly entries: Entry[] = [];
  private offset = 0;
  constructor(private readonly sink: ObjectSink) {}

  private async put(...parts: Uint8Array[]): Promise<void> {
    const bytes = Buffer.concat(parts);
    this.offset += bytes.length;
    await this.sink.write(bytes);
  }

  /** Adds a file to the zip. @returns its uncompressed size in bytes */
  async add(path: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<number> {
    const name = Buffer.from(path);
    const { offset } = this;
    const unknown = zip64ExtraField(0, 0);
    await this.put(
      encodeIntegers([4, LOCAL_HEADER_SIGNATURE]),
      commonHeaderFields(0, name),
      encodeIntegers([2, unknown.length]),
      name,
      unknown,
    );
    const crc = new Crc32();
    let size = 0;
    async function* counted() {
      for await (const chunk of content) {
        crc.update(chunk);
        size += chunk.length;
        yield chunk;
      }
    }
    const start = this.offset;
    const source = Readable.from(counted(), { objectMode: false });
    const deflate = createDeflateRaw();
    source.once("error", (error) => deflate.destroy(error));
    for await (const chunk of source.pipe(deflate) as AsyncIterable<Uint8Array>) await this.put(chunk);
    const compressed = this.offset - start;
    await this.put(
      encodeIntegers([4, DATA_DESCRIPTOR_SIGNATURE], [4, crc.value], [4, ZIP64_PLACEHOLDER], [4, ZIP64_PLACEHOLDER]),
    );
    this.entries.push({ name, crc: crc.value, compressed, size, offset });
    return size;
  }

  /** Writes the central directory and closes the sink. */
  async end(): Promise<void> {
    const start = this.offset;
    for (const { name, crc, size, compressed, offset } of this.entries) {
      const extra = zip64ExtraField(size, compressed, offset);
      const attributes = encodeIntegers(
        [2, extra.length],
        [2, 0],
        [2, 0],
        [2, 0],
        [2, 0],
        [2, PERMISSIONS],
        [4, ZIP64_PLACEHOLDER],
      );
      await this.put(
        encodeIntegers([4, CENTRAL_HEADER_SIGNATURE], [2, VERSION_MADE_BY]),
        commonHeaderFields(crc, name),
        attributes,
        name,
        extra,
      );
    }
    const [end64, length, count] = [this.offset, this.offset - start, this.entries.length];
    await this.put(
      encodeIntegers(
        [4, ZIP64_END_SIGNATURE],
        [8, 44],
        [2, VERSION_MADE_BY],
        [2, VERSION_NEEDED],
        [4, 0],
        [4, 0],
        [8, count],
        [8, count],
        [8, length],
        [8, start],
      ),
      encodeIntegers([4, ZIP64_LOCATOR_SIGNATURE], [4, 0], [8, end64], [4, 1]),
      encodeIntegers([4, END_OF_DIRECTORY_SIGNATURE], [2, 0], [2, 0]),
      encodeIntegers([2, Math.min(count, 0xffff)], [2, Math.min(count, 0xffff)]),
      encodeIntegers([4, Math.min(length, ZIP64_PLACEHOLDER)], [4, Math.min(start, ZIP64_PLACEHOLDER)], [2, 0]),
    );
    await this.sink.end();
  }
}
