/** Parses the rows of _storage/documents.jsonl. */

/** Metadata of a stored file, from its row in _storage. */
export interface StoredFileRow {
  readonly id: string;
  /** Base64-encoded SHA-256 of the content. */
  readonly sha256: string;
  readonly size: number;
  readonly contentType: string | undefined;
  readonly creationTime: number | undefined;
  /** The id that identifies the file in storage URLs. */
  readonly internalId: string | undefined;
}

/**
 * Parses a row of _storage. Returns the row, or a string that says why it is invalid.
 * @param text a line of valid JSON
 */
export function parseStoredFileRow(text: string): StoredFileRow | string {
  const row = JSON.parse(text) as Record<string, unknown>;
  const { _id: id, _creationTime: creationTime, sha256, size, contentType, internalId } = row;
  if (typeof id !== "string") return "it has no _id";
  if (
    typeof sha256 !== "string" ||
    Buffer.from(sha256, "base64").length !== 32 ||
    Buffer.from(sha256, "base64").toString("base64") !== sha256
  )
    return "its sha256 is not the base64 of 32 bytes";
  if (typeof size !== "number" || !Number.isSafeInteger(size) || size < 0) return "its size is not a number of bytes";
  if (contentType !== undefined && contentType !== null && typeof contentType !== "string")
    return "its contentType is not a string";
  return {
    id,
    sha256,
    size,
    contentType: contentType ?? undefined,
    creationTime: typeof creationTime === "number" ? creationTime : undefined,
    internalId: typeof internalId === "string" ? internalId : undefined,
  };
}
