/** Checks that the objects which Convex's rows name exist. */
import type { InventoryLine } from "../../contracts/backup";

/** A Convex row's reference to an object in the object store. */
export interface ObjectStoreReference {
  readonly table: string;
  readonly id: string;
  readonly bucket: string;
  /** The object's key, without the Convex instance's prefix. */
  readonly key: string;
  /** Expected hash of the object, or undefined if the row records none. */
  readonly sha256: string | undefined;
  readonly size: number | undefined;
}

/** A reference as CONVEX_FINGERPRINT_SQL prints it. */
interface RawObjectReference extends Pick<ObjectStoreReference, "table" | "id" | "bucket"> {
  readonly key?: string | null;
  readonly sha256?: string | null;
  readonly size?: string | null;
}

export function parseObjectReference({
  table,
  id,
  bucket,
  key,
  sha256,
  size,
}: RawObjectReference): ObjectStoreReference {
  return {
    table,
    id,
    bucket,
    key: key ?? "",
    sha256: sha256 ? normalizeHash(sha256) : undefined,
    size: size ? parseInt64(size) : undefined,
  };
}

/** Normalizes a SHA-256 to hex. Convex stores base64; its test double stores hex or base64. */
function normalizeHash(hash: string): string {
  return /^[0-9a-f]{64}$/.test(hash) ? hash : Buffer.from(hash, "base64").toString("hex");
}

/**
 * Parses an int64 given as digits (with a decimal point if imported as a float), or as eight little-endian bytes in
 * base64.
 */
function parseInt64(size: string): number {
  return /^\d+(\.0+)?$/.test(size) ? Number(size) : Number(Buffer.from(size, "base64").readBigInt64LE());
}

/** Lists the references whose object is missing, or has a different size or hash. */
export function findDanglingReferences(
  references: readonly ObjectStoreReference[],
  inventory: readonly InventoryLine[],
): string[] {
  const byLastPart = new Map<string, InventoryLine[]>();
  const lastPart = (key: string): string => key.slice(key.lastIndexOf("/") + 1);
  for (const line of inventory)
    byLastPart.set(`${line.bucket}/${lastPart(line.key)}`, [
      ...(byLastPart.get(`${line.bucket}/${lastPart(line.key)}`) ?? []),
      line,
    ]);
  return references.flatMap(({ table, id, bucket, key, sha256, size }) => {
    const row = `row ${id} of ${table}`;
    if (key === "") return [`${row} refers to no object`];
    const candidates = (byLastPart.get(`${bucket}/${lastPart(key)}`) ?? []).filter(
      (line) => line.key === key || line.key.endsWith(`/${key}`),
    );
    if (candidates.length === 0) return [`${row} names ${bucket}/${key}, which is missing from the backup`];
    const fits = candidates.find(
      (line) => (size === undefined || line.size === size) && (sha256 === undefined || line.sha256 === sha256),
    );
    return fits
      ? []
      : [
          `${row} says ${size ?? "?"} bytes and SHA-256 ${sha256 ?? "?"} of ${bucket}/${key}, which has ${candidates[0].size} and ${candidates[0].sha256}`,
        ];
  });
}
