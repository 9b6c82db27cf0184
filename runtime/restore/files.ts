/**
 * Verifies restored files against the backup's manifests: sizes and hashes must match, and no file may be missing or
 * extra.
 */
import { quoteShellWord, sh } from "../../contracts/shell";
import { createHash, type Hash } from "node:crypto";
import * as z from "zod";
import { BACKUP_PATHS, inventoryLineSchema, type BackupManifest, type InventoryLine } from "../../contracts/backup";
import { ProblemError } from "../../contracts/problem";
import { extractedBackupPath, restoredPostgresVolume } from "./folders";
import type { RestoreHost } from "./host";

/** Path, size and hash of a file on the node's disk. */
interface HashedFile {
  readonly path: string;
  readonly size: number;
  readonly hash: string;
}

export interface FolderFileHashes {
  readonly files: readonly HashedFile[];
  /** Paths of entries that are neither regular files nor folders. */
  readonly others: readonly string[];
}

const HASH_ALGORITHMS = ["sha224", "sha256", "sha384", "sha512"] as const;
type HashAlgorithm = (typeof HASH_ALGORITHMS)[number];

/** Returns a script that prints a file of the backup, and fails if the file is missing. */
export function buildReadFileScript(path: string): string {
  return `[ -f ${quoteShellWord(path)} ] || fail ${quoteShellWord(`there is no ${path}: the backup is incomplete; choose another restore point`)}\ncat ${quoteShellWord(path)}`;
}

/**
 * Returns a script that prints "file<TAB>size<TAB>hash<TAB>path" for every file under a folder. A missing folder counts
 * as empty.
 */
export function buildHashFilesScript(folder: string, algorithm: HashAlgorithm = "sha256"): string {
  return sh`[ -d ${folder} ] || exit 0
work=$(mktemp -d)
cd ${folder}
find . ! -type d ! -type f -exec printf 'other\\t%s\\n' {} +
find . -type f -exec stat -c '%s %n' {} + >"$work/sizes"
find . -type f -print0 | xargs -0 -r -P 2 -n 32 ${algorithm}sum >"$work/hashes"
! grep -q '^\\\\' "$work/hashes" || fail "a file has a newline or a backslash in its name, and cannot be checked: $(grep -m 1 '^\\\\' "$work/hashes")"
awk 'NR == FNR { hash = $1; path = $0; sub(/^[0-9a-f]+ [ *]\\.\\//, "", path); hashes[path] = hash; next }
  { path = $0; sub(/^[0-9]+ \\.\\//, "", path); print "file\\t" $1 "\\t" hashes[path] "\\t" path }' "$work/hashes" "$work/sizes"`;
}

/** Returns a script that moves the restored Postgres files to pgdata in the new volume. */
export function buildMovePgdataScript(folder: string): string {
  return sh`volume=${restoredPostgresVolume(folder)}
mkdir -p "$volume"
chmod 0755 "$volume"
[ -e "$volume/pgdata" ] || mv ${extractedBackupPath(folder, BACKUP_PATHS.postgres)} "$volume/pgdata"
chmod 0700 "$volume/pgdata"`;
}

export async function hashFiles(
  host: RestoreHost,
  folder: string,
  algorithm?: HashAlgorithm,
): Promise<FolderFileHashes> {
  return parseHashes(await host.run(buildHashFilesScript(folder, algorithm)));
}

export function parseHashes(lines: readonly string[]): FolderFileHashes {
  const files: HashedFile[] = [];
  const others: string[] = [];
  for (const line of lines) {
    const [kind, size, hash, ...path] = line.split("\t");
    if (kind === "file") files.push({ path: path.join("\t"), size: Number(size), hash });
    else if (kind === "other") others.push(line.slice("other\t./".length));
  }
  return { files, others };
}

const postgresManifestSchema = z.object({
  Files: z.array(
    z.object({
      Path: z.string().optional(),
      "Encoded-Path": z.string().optional(),
      Size: z.number(),
      "Checksum-Algorithm": z.string().optional(),
      Checksum: z.string().optional(),
    }),
  ),
  "System-Identifier": z.union([z.number(), z.string()]).optional(),
});

/**
 * Returns the checksum algorithm of a backup_manifest.
 * @throws Error unless all files use the same supported algorithm
 */
export function parseManifestHashAlgorithm(text: string): HashAlgorithm {
  const named = [
    ...new Set(parsePostgresManifest(text).Files.map((file) => file["Checksum-Algorithm"]?.toLowerCase() ?? "none")),
  ];
  const found = HASH_ALGORITHMS.find((algorithm) => named.length === 1 && named[0] === algorithm);
  if (!found)
    throw new Error(
      `the Postgres backup has an unsupported checksum algorithm (${named.join(", ") || "none"}), so it cannot be verified; ` +
        `backups are made with --manifest-checksums=SHA256: choose a restore point that the platform's backup job created`,
    );
  return found;
}

function parsePostgresManifest(text: string): z.infer<typeof postgresManifestSchema> {
  try {
    return postgresManifestSchema.parse(JSON.parse(text));
  } catch {
    throw new ProblemError(
      "no-postgres-manifest",
      {},
      "backup_manifest of Postgres is not in pg_basebackup's format: the backup is damaged; choose another restore point",
    );
  }
}

/**
 * Postgres files that are not compared with backup_manifest, as in pg_verifybackup. Recovery verifies the WAL, and the
 * other files are written after the manifest.
 */
const NOT_IN_MANIFEST = [/^backup_manifest$/, /^pg_wal\//, /^postgresql\.auto\.conf$/, /^(recovery|standby)\.signal$/];

/**
 * Lists the differences between the restored Postgres files and Postgres's backup_manifest, and between that file and
 * the manifest that the platform's backup job wrote.
 * @param text exact content of backup_manifest
 */
export function findPostgresFileProblems(
  text: string,
  found: FolderFileHashes,
  manifest: Pick<BackupManifest, "postgres">,
): string[] {
  const problems: string[] = [];
  const sum = createHash("sha256").update(text).digest("hex");
  if (sum !== manifest.postgres.manifestSha256)
    problems.push(
      `backup_manifest has the SHA-256 ${sum}, and the backup was made with ${manifest.postgres.manifestSha256}`,
    );
  const lastLine = text.lastIndexOf('"Manifest-Checksum"');
  const own = /^"Manifest-Checksum": "([0-9a-f]{64})"/.exec(text.slice(lastLine))?.[1];
  if (
    own !==
    createHash("sha256")
      .update(text.slice(0, Math.max(lastLine, 0)))
      .digest("hex")
  )
    problems.push("backup_manifest does not match the checksum in its last line");
  const wanted = new Map(
    parsePostgresManifest(text).Files.map((file) => [
      file.Path ?? Buffer.from(file["Encoded-Path"] ?? "", "hex").toString("latin1"),
      file,
    ]),
  );
  const left = new Map(wanted);
  const bytes = found.files.reduce((sum, { size }) => sum + size, 0);
  if (found.files.length !== manifest.postgres.files || bytes !== manifest.postgres.bytes)
    problems.push(
      `postgres has ${found.files.length} files with ${bytes} bytes, but the manifest lists ${manifest.postgres.files} with ${manifest.postgres.bytes}`,
    );
  for (const { path, size, hash } of found.files) {
    const file = wanted.get(path);
    left.delete(path);
    if (NOT_IN_MANIFEST.some((pattern) => pattern.test(path))) continue;
    if (!file) problems.push(`postgres/${path} is not listed in the manifest`);
    else if (file.Size !== size) problems.push(`postgres/${path} has ${size} bytes, not ${file.Size}`);
    else if (file.Checksum !== hash)
      problems.push(`postgres/${path} has the hash ${hash}, not ${file.Checksum ?? "the one that is missing"}`);
  }
  for (const path of left.keys())
    if (!NOT_IN_MANIFEST.some((pattern) => pattern.test(path))) problems.push(`postgres/${path} is missing`);
  for (const path of found.others) problems.push(`postgres/${path} is neither a file nor a folder`);
  return problems;
}

/** The list of objects that the backup copied from the object store (objects.jsonl). */
interface ObjectInventory {
  readonly lines: readonly InventoryLine[];
  /** SHA-256 of each bucket's inventory lines, by bucket. */
  readonly digests: ReadonlyMap<string, string>;
}

/** Parses objects.jsonl. @throws Error that names the first invalid line */
export function parseObjectInventory(lines: readonly string[]): ObjectInventory {
  const hashes = new Map<string, Hash>();
  const parsed = lines
    .filter((line) => line !== "")
    .map((line, index) => {
      try {
        const object = inventoryLineSchema.parse(JSON.parse(line));
        const hash = hashes.get(object.bucket) ?? createHash("sha256");
        hashes.set(object.bucket, hash.update(`${line}\n`));
        return object;
      } catch {
        throw new Error(
          `objects.jsonl line ${index + 1} is not an inventory entry: the backup is damaged; choose another restore point`,
        );
      }
    });
  return { lines: parsed, digests: new Map([...hashes].map(([bucket, hash]) => [bucket, hash.digest("hex")])) };
}

/** Lists the buckets whose inventory does not match the counts and digest in the backup's manifest. */
export function findObjectInventoryProblems(
  { lines, digests }: ObjectInventory,
  buckets: BackupManifest["objects"],
): string[] {
  return [...new Set([...Object.keys(buckets), ...digests.keys()])].flatMap((bucket) => {
    const expected = buckets[bucket] ?? { objects: 0, bytes: 0, digest: EMPTY_DIGEST };
    const own = lines.filter((line) => line.bucket === bucket);
    const bytes = own.reduce((sum, { size }) => sum + size, 0);
    if (own.length !== expected.objects || bytes !== expected.bytes)
      return [
        `objects.jsonl has ${own.length} objects with ${bytes} bytes in ${bucket}, but the manifest lists ${expected.objects} with ${expected.bytes}`,
      ];
    return (digests.get(bucket) ?? EMPTY_DIGEST) === expected.digest
      ? []
      : [`objects.jsonl's entries for ${bucket} do not match the hash in the manifest`];
  });
}

/** SHA-256 of empty input, which is the digest of an empty bucket. */
const EMPTY_DIGEST = createHash("sha256").digest("hex");

/**
 * Lists the differences between the restored objects and the inventory.
 * @param where path prefix for messages, for example "objects"
 */
export function findRestoredObjectProblems(
  inventory: readonly InventoryLine[],
  found: FolderFileHashes,
  where: string,
): string[] {
  const problems: string[] = [];
  const left = new Map(inventory.map((line) => [`${line.bucket}/${line.key}`, line]));
  if (left.size !== inventory.length)
    problems.push(`objects.jsonl names ${inventory.length - left.size} objects twice`);
  for (const { path, size, hash } of found.files) {
    const wanted = left.get(path);
    left.delete(path);
    if (!wanted) problems.push(`${where}/${path} is not listed in the inventory`);
    else if (wanted.size !== size) problems.push(`${where}/${path} has ${size} bytes, not ${wanted.size}`);
    else if (wanted.sha256 !== hash) problems.push(`${where}/${path} has the SHA-256 ${hash}, not ${wanted.sha256}`);
  }
  for (const path of left.keys()) problems.push(`${where}/${path} is missing`);
  for (const path of found.others) problems.push(`${where}/${path} is neither a file nor a folder`);
  return problems;
}
