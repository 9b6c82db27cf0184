/**
 * Streams a zip file in exactly Convex's format (crates/exports/src/zip_uploader.rs, with async_zip 0.0.18): the CRC
 * follows each entry's data, and sizes appear only in the central directory. Content is not buffered.
 */
import { Readable } from "node:stream";
import { createDeflateRaw } from "node:zlib";
import type { ObjectSink } from "../objects/objects";
import { Crc32 } from "./crc32";

const LOCAL = 0x04034b50;
const DESCRIPTOR = 0x08074b50;
const CENTRAL = 0x02014b50;
const END64 = 0x06064b50;
const LOCATOR = 0x07064b50;
const END = 0x06054b50;
/** General purpose flags. Bit 3: sizes follow the data; bit 11: names are UTF-8. */
const FLAGS = 0x0808;
const DEFLATE = 8;
const VERSION = 20;
/** The "version made by" field: Unix (0x03) and the zip format version (0x3f). */
const MADE_BY = 0x033f;
/** Unix mode of every entry. */
const PERMISSIONS = 0o644;
/** Placeholder in a 32-bit field whose real value is in a ZIP64 record. */
const ELSEWHERE = 0xffffffff;

interface Entry {
  readonly name: Buffer;
  readonly crc: number;
  readonly compressed: number;
  readonly size: number;
  readonly offset: number;
}

/** Encodes [byte length, value] pairs as consecutive little-endian integers. */
function fields(...values: readonly (readonly [2 | 4 | 8, number])[]): Buffer {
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
const shared = (crc: number, name: Buffer): Buffer =>
  fields([2, VERSION], [2, FLAGS], [2, DEFLATE], [4, 0], [4, crc], [4, ELSEWHERE], [4, ELSEWHERE], [2, name.length]);
/** Encodes the ZIP64 extra field (id 1), which holds 64-bit sizes and offsets. */
const wide = (...values: readonly number[]): Buffer =>
  fields([2, 1], [2, 8 * values.length], ...values.map((value) => [8, value] as const));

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
    const unknown = wide(0, 0);
    await this.put(fields([4, LOCAL]), shared(0, name), fields([2, unknown.length]), name, unknown);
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
    await this.put(fields([4, DESCRIPTOR], [4, crc.value], [4, ELSEWHERE], [4, ELSEWHERE]));
    this.entries.push({ name, crc: crc.value, compressed, size, offset });
    return size;
  }

  /** Writes the central directory and closes the sink. */
  async end(): Promise<void> {
    const start = this.offset;
    for (const { name, crc, size, compressed, offset } of this.entries) {
      const extra = wide(size, compressed, offset);
      const attributes = fields([2, extra.length], [2, 0], [2, 0], [2, 0], [2, 0], [2, PERMISSIONS], [4, ELSEWHERE]);
      await this.put(fields([4, CENTRAL], [2, MADE_BY]), shared(crc, name), attributes, name, extra);
    }
    const [end64, length, count] = [this.offset, this.offset - start, this.entries.length];
    await this.put(
      fields(
        [4, END64],
        [8, 44],
        [2, MADE_BY],
        [2, VERSION],
        [4, 0],
        [4, 0],
        [8, count],
        [8, count],
        [8, length],
        [8, start],
      ),
      fields([4, LOCATOR], [4, 0], [8, end64], [4, 1]),
      fields([4, END], [2, 0], [2, 0]),
      fields([2, Math.min(count, 0xffff)], [2, Math.min(count, 0xffff)]),
      fields([4, Math.min(length, ELSEWHERE)], [4, Math.min(start, ELSEWHERE)], [2, 0]),
    );
    await this.sink.end();
  }
}
