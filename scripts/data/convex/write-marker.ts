/** Detects writes to a running Convex since a point in time, without exporting it. */
import { createHash } from "node:crypto";
import { readDocumentChanges } from "../../systems/convex/change-log";
import type { ConvexInstance } from "../../systems/convex/instance";
import { STORAGE_TABLE } from "../snapshot/members";

/** How far back the search for the change log's end starts. Any start works; a recent one reads less. */
const LOOKBACK_MS = 5_000;

/** The state of a Convex at one time. */
export interface WriteMarker {
  /** Position in the change log. */
  readonly cursor: string;
  /** Hash of the stored files' ids, which the change log omits. A stored file's content never changes. */
  readonly files: string;
}

type MarkedInstance = Pick<ConvexInstance, "access" | "files">;

/** @throws Error if the backend's change log cannot be read */
export async function createWriteMarker(instance: MarkedInstance, signal?: AbortSignal): Promise<WriteMarker> {
  const start = BigInt(Date.now() - LOOKBACK_MS) * 1_000_000n;
  const { cursor } = await readDocumentChanges(instance.access, String(start), signal);
  return { cursor, files: await hashFileIds(instance) };
}

/**
 * Returns the names of the tables that were written since the marker was created.
 * @throws Error if the backend's change log cannot be read
 */
export async function findTablesWrittenSince(
  instance: MarkedInstance,
  marker: WriteMarker,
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
