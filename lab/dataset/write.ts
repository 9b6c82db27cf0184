/** Streams a generated data set to a snapshot zip file. The same seed and size produce identical bytes. */
import { createCipheriv, createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ZipFile, type ReadStreamOptions } from "yazl";
import { silentProgress, type ProgressReporter } from "../../scripts/command/progress";
import { STORAGE_TABLE_NUMBER } from "../systems/convex-ids";
import { replaceFileWith } from "../../scripts/systems/replace-file";
import { serializeFields } from "./notation";
import { SeededRandom, randomId } from "./random";
import { DATASET_TABLES, generateDocuments, type DatasetTable } from "./tables";

interface DatasetOptions {
  readonly seed: number;
  /**
   * Target uncompressed size of documents and files together. Every table gets its minimum number of documents
   * regardless.
   */
  readonly bytes: number;
  /** Fraction of the bytes used for stored files. 0 produces a snapshot without files. @default 0.25 */
  readonly fileShare?: number;
  /** Number of stored files. @default 64, or fewer if each would be smaller than 1 KiB */
  readonly files?: number;
  /**
   * The tables to generate.
   * @default test tables that are not in the app's schema, and together contain every Convex value type
   */
  readonly tables?: readonly DatasetTable[];
  /** Receives progress updates. @default silent */
  readonly progress?: ProgressReporter;
}

interface WrittenDatasetSummary {
  readonly path: string;
  /** Document count by table name. */
  readonly documents: Readonly<Record<string, number>>;
  readonly files: number;
  /** Uncompressed size in bytes. */
  readonly bytes: number;
}

/** Approximate size of the chunks passed to the compressor. */
const CHUNK_BYTES = 128 * 1024;
const MTIME = new Date("2026-01-01T00:00:00Z");
/** The fastest zip compression level. The generated data set is temporary, so its size matters little. */
const COMPRESSION_LEVEL = 1;

const CONTENT_TYPES: readonly (readonly [string | undefined, string])[] = [
  ["application/zip", ".zip"],
  ["text/plain", ".txt"],
  ["application/octet-stream", ".bin"],
  [undefined, ""],
  ["image/png", ".png"],
  ["application/json", ".json"],
];

interface StoredFile {
  readonly id: string;
  readonly name: string;
  readonly size: number;
  readonly key: Buffer;
  readonly row: string;
}

export async function writeDataset(
  path: string,
  {
    seed,
    bytes,
    fileShare = 0.25,
    files: wanted = 64,
    tables = DATASET_TABLES,
    progress = silentProgress,
  }: DatasetOptions,
): Promise<WrittenDatasetSummary> {
  const step = progress.step("writing a data set", bytes);
  let written = 0;
  const advance = (n: number): void => {
    written += n;
    step.advance(n);
  };
  const files = fileShare === 0 ? [] : await generateStoredFiles(seed, bytes * fileShare, wanted);
  const documents: Record<string, number> = {};
  const zip = new ZipFile();
  const options = { mtime: MTIME, mode: 0o100644, compressionLevel: COMPRESSION_LEVEL } as Partial<ReadStreamOptions>;
  const add = (name: string, chunks: () => AsyncIterable<Buffer> | Iterable<Buffer>): void =>
    zip.addReadStreamLazy(name, options, (done) =>
      done(null, Readable.from(chunks(), { objectMode: false, highWaterMark: CHUNK_BYTES })),
    );
  const text = (name: string, content: string): void => add(name, () => [Buffer.from(content)]);

  text("README.md", "# A generated data set\n\nIn the form of a snapshot of a Convex deployment.\n");
  text("_tables/documents.jsonl", tables.map(({ name, number }) => `{"id":${number},"name":"${name}"}\n`).join(""));
  for (const table of tables) {
    add(`${table.name}/documents.jsonl`, function* () {
      documents[table.name] = 0;
      let piece = "";
      for (const line of generateDocuments(
        table,
        seed,
        bytes * (1 - fileShare) * table.share,
        files.map(({ id }) => id),
      )) {
        documents[table.name]++;
        piece += `${line}\n`;
        if (piece.length < CHUNK_BYTES) continue;
        advance(piece.length);
        yield Buffer.from(piece);
        piece = "";
      }
      advance(piece.length);
      yield Buffer.from(piece);
    });
    text(`${table.name}/generated_schema.jsonl`, '"uniform"\n');
  }
  if (fileShare > 0) {
    text("_storage/documents.jsonl", files.map(({ row }) => `${row}\n`).join(""));
    for (const file of files) {
      add(file.name, function* () {
        for (const chunk of generateFileContent(file)) {
          advance(chunk.length);
          yield chunk;
        }
      });
    }
  }
  zip.end();
  try {
    await replaceFileWith(path, (temporary) => pipeline(zip.outputStream, createWriteStream(temporary)), {
      secret: true,
    });
  } catch (error) {
    step.failed((error as Error).message);
    throw error;
  }
  step.done(`${Object.values(documents).reduce((sum, count) => sum + count, 0)} documents, ${files.length} files`);
  return { path, documents, files: files.length, bytes: written };
}

async function generateStoredFiles(seed: number, bytes: number, wanted: number): Promise<StoredFile[]> {
  const random = new SeededRandom(seed ^ 0x5ee1f11e);
  const count = Math.max(4, Math.min(wanted, Math.floor(bytes / 1024)));
  const files: StoredFile[] = [];
  for (let index = 0; index < count; index++) {
    const id = randomId(random, STORAGE_TABLE_NUMBER);
    const [contentType, extension] = CONTENT_TYPES[index % CONTENT_TYPES.length];
    // The third file is empty, to cover zero-byte files.
    const size = index === 2 ? 0 : Math.floor(bytes / count) + random.below(512);
    const key = createHash("sha256").update(`${seed} ${index}`).digest();
    const hash = createHash("sha256");
    for (const chunk of generateFileContent({ size, key })) hash.update(chunk);
    const internalId = key.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*$/, "$1-$2-$3-$4-$5");
    const row = serializeFields({
      _creationTime: 1_767_225_600_000 + index / 4,
      _id: id,
      ...(contentType === undefined ? {} : { contentType }),
      internalId,
      sha256: hash.digest("base64"),
      size: BigInt(size),
    });
    files.push({ id, name: `_storage/${id}${extension}`, size, key, row });
  }
  return files;
}

/** Generates a file's content from a stream cipher's key stream, which is fast and incompressible. */
function* generateFileContent({ size, key }: Pick<StoredFile, "size" | "key">): Generator<Buffer> {
  const cipher = createCipheriv("aes-128-ctr", key.subarray(0, 16), key.subarray(16));
  const zeros = Buffer.alloc(CHUNK_BYTES);
  for (let left = size; left > 0; left -= CHUNK_BYTES)
    yield cipher.update(left < CHUNK_BYTES ? zeros.subarray(0, left) : zeros);
}
