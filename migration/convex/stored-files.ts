/**
 * Compares the stored files of a running Convex with a snapshot: finds missing and extra files, and downloads and
 * hashes each one.
 */
import pMap from "p-map";
import { silentProgress, type ProgressReporter } from "../../scripts/command/progress";
import type { SnapshotProblem, SnapshotReader } from "../snapshot/types";
import type { StoredFileLookup, DownloadedFileDigest } from "./artifacts";
import { ConvexFailure } from "../../scripts/systems/convex/api";
import { storedFileUrlPath, type ConvexTransferClient, type StoredFile } from "../systems/convex-transfer";
import { parseExportedDocument } from "../systems/convex-values";

/**
 * Number of parallel file downloads. Sequential downloads mostly wait for responses, and more would only queue at the
 * object store.
 */
const CONCURRENCY = 4;
/** Each kind of problem is listed for the first few files, and counted for the rest. */
const MAX_LISTED_PROBLEMS = 20;
const STORAGE_TABLE = "_storage";

interface SnapshotRow {
  readonly sha256: string;
  readonly size: number;
  readonly contentType: string | undefined;
  readonly internalId: string | undefined;
}

interface StoredFilesCheckResult extends StoredFileLookup {
  readonly inSnapshot: number;
  readonly inInstance: number;
  /** Number of files that were downloaded with the expected hash and size. */
  readonly whole: number;
  /** Total size of the intact files, in bytes. */
  readonly bytes: number;
  readonly problems: readonly SnapshotProblem[];
}

/**
 * Verifies every stored file against the snapshot, and returns the mismatches as problems.
 * @throws if the instance does not respond
 */
export async function checkStoredFiles(
  instance: ConvexTransferClient,
  snapshot: SnapshotReader,
  { progress = silentProgress, signal }: { readonly progress?: ProgressReporter; readonly signal?: AbortSignal } = {},
): Promise<StoredFilesCheckResult> {
  const { side } = instance.access;
  const expected = await readStorageRows(snapshot);
  const present = new Map<string, StoredFile>();
  for await (const file of instance.files()) present.set(file.id, file);

  const findings = new FileProblemCollector();
  for (const [id, row] of expected) {
    const file = present.get(id);
    if (!file) findings.add("missing", id, `the snapshot has this file, but ${side} does not`);
    else if (
      file.sha256 !== row.sha256 ||
      file.size !== row.size ||
      (file.contentType ?? "") !== (row.contentType ?? "")
    )
      findings.add(
        "row",
        id,
        `${side} has sha256 ${file.sha256}, ${file.size} bytes, ${file.contentType ?? "no content type"}; ` +
          `the snapshot has ${row.sha256}, ${row.size} bytes, ${row.contentType ?? "no content type"}`,
      );
  }
  for (const id of present.keys())
    if (!expected.has(id)) findings.add("surplus", id, `${side} has this file, but the snapshot does not`);

  const step = progress.step(
    `fetch and hash the stored files of ${side}`,
    [...present.values()].reduce((sum, { size }) => sum + size, 0),
  );
  const fetched = new Map<string, DownloadedFileDigest>();
  const internalIds = new Map<string, string>();
  let [whole, bytes] = [0, 0];
  const check = async (file: StoredFile): Promise<void> => {
    signal?.throwIfAborted();
    const internalId = await resolveInternalId(instance, file, expected.get(file.id));
    const content = internalId === undefined ? undefined : await instance.hashFile(internalId);
    step.advance(file.size);
    if (!content) {
      findings.add(
        "lost",
        file.id,
        "its row exists, but its content cannot be fetched from " +
          `${side}${internalId === undefined ? ": the backend reports no URL for it" : ` (${storedFileUrlPath(internalId)} answers 404 or 500)`}`,
      );
      return;
    }
    fetched.set(file.id, content);
    internalIds.set(internalId!, file.id);
    if (content.sha256 !== file.sha256 || content.size !== file.size)
      findings.add(
        "content",
        file.id,
        `its bytes at ${side} have sha256 ${content.sha256} and ${content.size} bytes, its row says ${file.sha256} and ${file.size}`,
      );
    else [whole, bytes] = [whole + 1, bytes + content.size];
  };
  try {
    await pMap(present.values(), check, { concurrency: CONCURRENCY });
  } catch (error) {
    step.failed("see below");
    throw error;
  }
  step.done(`${whole} of ${present.size} files intact`);
  return {
    inSnapshot: expected.size,
    inInstance: present.size,
    whole,
    bytes,
    problems: findings.problems(),
    byId: (id) => fetched.get(id),
    byInternalId: (internalId) => fetched.get(internalIds.get(internalId) ?? ""),
  };
}

async function readStorageRows(snapshot: SnapshotReader): Promise<Map<string, SnapshotRow>> {
  const rows = new Map<string, SnapshotRow>();
  if (!snapshot.hasFiles) return rows;
  const text = (value: unknown): string | undefined => (typeof value === "string" ? value : undefined);
  for await (const { id, line } of snapshot.documents(STORAGE_TABLE)) {
    const { sha256, size, contentType, internalId } = parseExportedDocument(line.toString("utf8"));
    rows.set(id, {
      sha256: text(sha256) ?? "",
      size: Number(size),
      contentType: text(contentType),
      internalId: text(internalId),
    });
  }
  return rows;
}

/**
 * Returns the id that Convex uses in a stored file's URL. Tries, in order: Convex's file list, the app's function
 * storage:getFileUrl if it is deployed, and the snapshot's row (an import preserves the id).
 */
async function resolveInternalId(
  instance: ConvexTransferClient,
  { id, internalId }: StoredFile,
  row: SnapshotRow | undefined,
): Promise<string | undefined> {
  if (internalId !== undefined) return internalId;
  try {
    const url = await instance.call("query", "storage:getFileUrl", { storageId: id });
    return typeof url === "string" ? new URL(url).pathname.split("/").at(-1) : undefined;
  } catch (error) {
    if (error instanceof ConvexFailure && error.reason === "no-function") return row?.internalId;
    throw error;
  }
}

const FIXES = {
  missing: "import the snapshot again",
  row: "the file was replaced since; if that is unexpected, import the snapshot again",
  surplus:
    "it was stored after the import, or kept by an import without --replace-everything; if that is unexpected, find out who writes there",
  lost: "the object store is down (check gvfx status), or lacks the file: then restore it from a backup (gvfx data restore), or import the snapshot again",
  content: "the object store changed it: restore it from a backup (gvfx data restore), or import the snapshot again",
} as const;

class FileProblemCollector {
  private readonly found = new Map<keyof typeof FIXES, { listed: SnapshotProblem[]; more: number }>();

  add(kind: keyof typeof FIXES, id: string, what: string): void {
    const { listed, more } = this.found.get(kind) ?? { listed: [], more: 0 };
    const full = listed.length >= MAX_LISTED_PROBLEMS;
    this.found.set(kind, {
      listed: full ? listed : [...listed, { place: `${STORAGE_TABLE} ${id}`, what, fix: FIXES[kind] }],
      more: more + (full ? 1 : 0),
    });
  }

  problems(): SnapshotProblem[] {
    return [...this.found.values()].flatMap(({ listed, more }) =>
      listed.map((problem, i) => (i === listed.length - 1 && more > 0 ? { ...problem, more } : problem)),
    );
  }
}
