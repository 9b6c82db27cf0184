/** Applies the object versions that the continuous backup recorded on top of the base backup's objects. */
import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { BackupManifest, InventoryLine } from "../../contracts/backup";
import { mirroredObjectSchema, type MirroredObject } from "../../contracts/backup-stream";
import { quoteShellWord } from "../../contracts/shell";
import type { FolderFileHashes } from "./files";

export interface ObjectVersion extends MirroredObject {
  /** Name of the file that holds this version's content. */
  readonly name: string;
}

/** Returns a script that prints every line of each object version's metadata file as "./NAME.json:LINE". */
export function buildListObjectVersionsScript(objects: string): string {
  return `[ -d ${quoteShellWord(objects)} ] || exit 0
cd ${quoteShellWord(objects)}
find . -type f -name '*.json' -exec awk '{ print FILENAME ":" $0 }' {} +`;
}

/**
 * Selects the newest version of each object at or before the time `to`, or the newest overall if `to` is omitted.
 * @param lines output of buildListObjectVersionsScript
 * @param found sizes and hashes of the files in the folder that the script listed
 * @returns the versions found on disk, with their actual size and hash, and a problem for each missing or corrupt one
 */
export function selectObjectVersions(
  lines: readonly string[],
  found: FolderFileHashes,
  to?: Date,
): { readonly versions: ObjectVersion[]; readonly problems: string[] } {
  const texts = new Map<string, string>();
  for (const line of lines) {
    const [, name, text] = /^\.\/(.+?)\.json:(.*)$/s.exec(line) ?? [];
    if (name !== undefined) texts.set(name, `${texts.get(name) ?? ""}${text}`);
  }
  const files = new Map(found.files.map((file) => [file.path, file]));
  const problems: string[] = [];
  const newest = new Map<string, ObjectVersion>();
  for (const path of files.keys()) {
    const [, name, modified] = /^((\d+)-.+)\.json$/.exec(path) ?? [];
    if (name === undefined || (to && Number(modified) > to.getTime())) continue;
    const version = parseVersion(name, texts.get(name) ?? "");
    if (!version) problems.push(`the stream's objects/${path} is damaged`);
    else if (!isOlderThan(version, newest.get(objectPath(version)))) newest.set(objectPath(version), version);
  }
  const versions: ObjectVersion[] = [];
  for (const [path, version] of newest) {
    const { name, size, sha256 } = version;
    const file = files.get(name);
    if (file) versions.push({ ...version, size: file.size, sha256: file.hash });
    if (!file) problems.push(`the stream's copy of ${path} is missing`);
    else if (file.size !== size || file.hash !== sha256)
      problems.push(
        `the stream's copy of ${path} has ${file.size} bytes and SHA-256 ${file.hash}, not ${size} and ${sha256}`,
      );
  }
  return { versions, problems };
}

/** Returns a script that moves each object version from the continuous backup's folder to its bucket and key. */
export function buildApplyObjectVersionsScript(from: string, into: string, versions: readonly ObjectVersion[]): string {
  const folders = new Set(versions.map((version) => posix.dirname(`${into}/${objectPath(version)}`)));
  return [
    ":",
    ...[...folders].map((folder) => `mkdir -p ${quoteShellWord(folder)}`),
    ...versions.map(
      (each) => `mv -fT ${quoteShellWord(`${from}/${each.name}`)} ${quoteShellWord(`${into}/${objectPath(each)}`)}`,
    ),
  ].join("\n");
}

export function mergeObjectVersionsIntoInventory(
  base: readonly InventoryLine[],
  versions: readonly ObjectVersion[],
): InventoryLine[] {
  const lines = versions.map(({ bucket, key, size, sha256, contentType }) => ({
    bucket,
    key,
    size,
    sha256,
    contentType,
  }));
  return [...new Map([...base, ...lines].map((line) => [objectPath(line), line])).values()];
}

/** Returns the entries of the backup's object list that exist on disk, with their actual size and hash. */
export function selectInventoryObjectsOnDisk(
  inventory: readonly InventoryLine[],
  found: FolderFileHashes,
): InventoryLine[] {
  const files = new Map(found.files.map((file) => [file.path, file]));
  return inventory.flatMap((line) => {
    const file = files.get(objectPath(line));
    return file ? [{ ...line, size: file.size, sha256: file.hash }] : [];
  });
}

/** Computes each bucket's counts and digest from an inventory, in the manifest's format. */
export function summarizeBuckets(
  inventory: readonly InventoryLine[],
  base: BackupManifest["objects"],
): BackupManifest["objects"] {
  const buckets = new Set([...Object.keys(base), ...inventory.map(({ bucket }) => bucket)]);
  return Object.fromEntries(
    [...buckets].map((bucket) => {
      const lines = inventory
        .filter((line) => line.bucket === bucket)
        .sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)));
      const hash = createHash("sha256");
      for (const line of lines) hash.update(`${JSON.stringify(line)}\n`);
      const bytes = lines.reduce((sum, { size }) => sum + size, 0);
      const deletedSinceStart = lines.filter(({ deleted }) => deleted).length;
      return [bucket, { objects: lines.length, bytes, deletedSinceStart, digest: hash.digest("hex") }];
    }),
  );
}

/**
 * Parses an object version's metadata. Returns undefined if it is invalid, or its path would escape the bucket's
 * folder.
 */
function parseVersion(name: string, text: string): ObjectVersion | undefined {
  try {
    const version = mirroredObjectSchema.parse(JSON.parse(text));
    const parts = objectPath(version).split("/");
    return parts.some((part) => ["", ".", ".."].includes(part)) ? undefined : { ...version, name };
  } catch {
    return undefined;
  }
}

function isOlderThan(version: ObjectVersion, other: ObjectVersion | undefined): boolean {
  return other !== undefined && Date.parse(version.modified) < Date.parse(other.modified);
}

function objectPath({ bucket, key }: Pick<InventoryLine, "bucket" | "key">): string {
  return `${bucket}/${key}`;
}
