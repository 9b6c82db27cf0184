/** Stores an uploaded snapshot as parts in the object store, and reads the parts back as one file. */
import { randomUUID } from "node:crypto";
import type { ObjectStore } from "../objects/object-store";
import type { RandomAccessFile } from "./zip-reader";

export interface UploadPart {
  readonly key: string;
  readonly size: number;
}

/** Size in bytes of the parts into which a single-request upload is split. */
const PART_SIZE = 8 * 1024 * 1024;

export async function storeUploadPart(
  objects: ObjectStore,
  upload: string,
  number: number,
  content: Uint8Array,
): Promise<UploadPart> {
  const key = `${upload}/${String(number).padStart(5, "0")}-${randomUUID()}`;
  await objects.put("imports", key, content);
  return { key, size: content.length };
}

/** Stores a request body as parts, with constant memory use. */
export async function storeBodyAsParts(
  objects: ObjectStore,
  upload: string,
  body: AsyncIterable<Uint8Array>,
): Promise<UploadPart[]> {
  const parts: UploadPart[] = [];
  let [held, size]: [Uint8Array[], number] = [[], 0];
  const flush = async () => {
    parts.push(await storeUploadPart(objects, upload, parts.length + 1, Buffer.concat(held)));
    [held, size] = [[], 0];
  };
  for await (const chunk of body) {
    held.push(chunk);
    size += chunk.length;
    if (size >= PART_SIZE) await flush();
  }
  if (size > 0) await flush();
  return parts;
}

/** Returns a random-access view of the parts as one file. */
export function concatenateParts(objects: ObjectStore, parts: readonly UploadPart[]): RandomAccessFile {
  let size = 0;
  const placed = parts.map((part) => ({ ...part, start: (size += part.size) - part.size }));
  return {
    size,
    async read(start, end) {
      const pieces = placed.filter((part) => part.start < end && part.start + part.size > start);
      return Buffer.concat(
        await Promise.all(
          pieces.map((part) =>
            objects.read("imports", part.key, Math.max(0, start - part.start), Math.min(part.size, end - part.start)),
          ),
        ),
      );
    },
  };
}
