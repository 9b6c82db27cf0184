/** Detects writes to a running Convex since a point in time, without exporting it. */
import { createHash } from "node:crypto";
import { readDocumentChanges } from "../systems/convex-change-log";
import type { ConvexTransferClient } from "../systems/convex-transfer";
import { STORAGE_TABLE } from "../snapshot/members";

/**
 * How far in the future to set the timestamp cursor when querying the latest position of Convex's change log. For a
 * future cursor, Convex returns that position without reading any change. For a past cursor, a backend on SQLite loads
 * all later changes into memory, so the offset must exceed any clock skew.
 */
const FUTURE_OFFSET_MS = 365 * 24 * 3_600_000;

/** A Convex instance's change log position and stored files at one time, against which later writes are detected. */
export interface ChangeLogCheckpoint {
  /** Position in the change log. */
  readonly cursor: string;
  /** Hash of the stored files' ids, which the change log omits. A stored file's content never changes. */
  readonly files: string;
}

type MarkedInstance = Pick<ConvexTransferClient, "access" | "files">;

/**
 * Records the current change log position and stored files.
 * @throws Error if the backend's change log cannot be read
 */
export async function createChangeLogCheckpoint(
  instance: MarkedInstance,
  signal?: AbortSignal,
): Promise<ChangeLogCheckpoint> {
  const future = BigInt(Date.now() + FUTURE_OFFSET_MS) * 1_000_000n;
  const { cursor } = await readDocumentChanges(instance.access, String(future), signal);
  // Reject a change log position that lies in the future: writes made before that time would go undetected.
  if (BigInt(cursor) >= future)
    throw new Error(`Convex of ${instance.access.side} did not report the end of its change log`);
  return { cursor, files: await hashFileIds(instance) };
}

/**
 * Returns the names of the tables that were written since the checkpoint `marker` was taken.
 * @throws Error if the backend's change log cannot be read
 */
export async function findTablesWrittenSince(
  instance: MarkedInstance,
  marker: ChangeLogCheckpoint,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const files = await hashFileIds(instance);
  const { tables } = await readDocumentChanges(instance.access, marker.cursor, signal);
  return files === marker.files ? tables : [STORAGE_TABLE, ...tables];
}

async function hashFileIds(instance: MarkedInstance): Promise<string> {
  const hash = createHash("sha256");
  for await (const { id } of instance.files()) hash.update(`${id}\n`);
  return hash.digest("hex");
}
