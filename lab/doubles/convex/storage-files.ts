/** Convex file storage: metadata is in the table _storage, and contents are in the object store. */
import { createHash, createHmac, randomUUID, timingSafeEqual } from "node:crypto";
import type { FileStorage } from "./functions/definition";
import type { ObjectStore } from "./objects/object-store";
import { STORAGE_TABLE } from "./schema";
import type { DocumentReader } from "./store/documents";
import type { DocumentStore } from "./store/store";
import { parseDocumentFields } from "./values/document";
import type { ConvexObject } from "./values/value";

/** Lifetime of an upload URL: one hour, as in Convex. */
const UPLOAD_URL_TTL_SECONDS = 3600;

/** A stored file's metadata, from the table _storage. */
interface StoredFileMetadata {
  /** Last segment of the file's URL. Export and import preserve it. */
  readonly internalId: string;
  /** Key of the object that holds the content. An import assigns a new key. */
  readonly storageKey: string;
  /** SHA-256 of the content, in base64. */
  readonly sha256: string;
  readonly size: number;
  readonly contentType: string | null;
}

export function fileMetadataToFields({ size, ...entry }: StoredFileMetadata): ConvexObject {
  return { ...entry, size: BigInt(size) };
}

export function parseFileMetadata(fields: ConvexObject): StoredFileMetadata {
  const { internalId, storageKey, sha256, size, contentType } = fields as Record<string, string | null | undefined>;
  return {
    internalId: internalId!,
    storageKey: storageKey ?? internalId!,
    sha256: sha256!,
    size: Number(size),
    contentType: contentType ?? null,
  };
}

export class ConvexFileStorage implements FileStorage {
  constructor(
    private readonly documentStore: DocumentStore,
    private readonly objects: ObjectStore,
    private readonly origin: string,
    private readonly key: Buffer,
  ) {}

  async store(content: Uint8Array, contentType: string): Promise<string> {
    const internalId = randomUUID();
    // Write the object first: metadata without an object is a broken link, while an orphaned object only wastes space.
    await this.objects.put("files", internalId, content, contentType);
    const fields = fileMetadataToFields({
      internalId,
      storageKey: internalId,
      sha256: createHash("sha256").update(content).digest("base64"),
      size: content.length,
      contentType,
    });
    const [document] = await this.documentStore.mutate([STORAGE_TABLE], (db) => db.insert(STORAGE_TABLE, [fields]));
    return document.id;
  }

  async url(db: DocumentReader, storageId: string): Promise<string | null> {
    const document = await db.get(STORAGE_TABLE, storageId);
    return document
      ? `${this.origin}/api/storage/${parseFileMetadata(parseDocumentFields(document)).internalId}`
      : null;
  }

  async remove(db: Parameters<FileStorage["remove"]>[0], storageId: string): Promise<void> {
    const document = await db.get(STORAGE_TABLE, storageId);
    if (!document) throw new Error(`storage id ${storageId} not found`);
    await db.remove(STORAGE_TABLE, [storageId]);
    await this.objects.remove("files", parseFileMetadata(parseDocumentFields(document)).storageKey);
  }

  private sign(text: string): string {
    return createHmac("sha256", this.key).update(text).digest("base64url");
  }

  uploadUrl(now = Date.now()): string {
    const claim = `${Math.floor(now / 1000) + UPLOAD_URL_TTL_SECONDS}.${randomUUID()}`;
    return `${this.origin}/api/storage/upload?token=${claim}.${this.sign(claim)}`;
  }

  /** Returns whether a token was issued by `uploadUrl` and has not expired. */
  isValidUploadToken(token: string, now = Date.now()): boolean {
    const [, claim, signature] = /^(\d+\.[0-9a-f-]+)\.([\w-]+)$/.exec(token) ?? [];
    if (!claim) return false;
    const [given, right] = [Buffer.from(signature), Buffer.from(this.sign(claim))];
    return given.length === right.length && timingSafeEqual(given, right) && Number(claim.split(".")[0]) * 1000 >= now;
  }

  /**
   * Opens a stored file by the last segment of its URL. Returns undefined if it has no metadata, and no stream if its
   * object is missing.
   */
  async open(
    internalId: string,
  ): Promise<{ stream?: ReadableStream<Uint8Array>; contentType: string; size: number; sha256: string } | undefined> {
    const entry = await this.documentStore.query(async (db) => {
      for await (const document of db.scan(STORAGE_TABLE, [["internalId", internalId]]))
        return parseFileMetadata(parseDocumentFields(document));
      return undefined;
    });
    if (!entry) return undefined;
    const { storageKey, contentType, size, sha256 } = entry;
    return {
      stream: (await this.objects.exists("files", storageKey)) ? this.objects.stream("files", storageKey) : undefined,
      contentType: contentType ?? "application/octet-stream",
      size,
      sha256,
    };
  }
}
