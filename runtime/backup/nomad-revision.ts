/**
 * Computes a revision: a hash of the state that a restore needs from a Nomad snapshot (variables, jobs, ACLs, keys and
 * nodes). restic cannot deduplicate snapshots, so a backup run stores a new one only if the revision has changed.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { decodeMultiStream } from "@msgpack/msgpack";

/** Age at which a Nomad snapshot is stored again even if its revision (a hash of only part of the state) is equal. */
export const NOMAD_SNAPSHOT_MAX_AGE_MS = 8 * 3_600_000;
const TAR_BLOCK_BYTES = 512;
/** Nomad status variables that the revision hash ignores: jobs rewrite them constantly, and also after a restore. */
const STATUS_VARIABLES = /^gvfx\/(backup|guardian|cutover\/guardian)\//;
/** Nomad state tables in which any change alters the revision. */
const WATCHED_TABLES = /^(acl_|root_key|namespaces$|node_pools$|scheduler_config$|host_volumes$|csi_volumes$)/;

/** Record kinds that every Nomad snapshot contains. A snapshot that lacks any of them is in an unknown format. */
const RECORD_KINDS = ["table", "variable", "job", "node"];

/** Returns the revision of a Nomad snapshot file. @throws Error if the file is not in the expected format */
export async function hashNomadSnapshotState(file: string, now: number): Promise<string> {
  const lines = new Set<string>();
  await pipeline(createReadStream(file), createGunzip(), async (archive: AsyncIterable<Buffer>) => {
    for await (const record of decodeMultiStream(extractTarEntry(archive, "state.bin")))
      if (record && typeof record === "object") lines.add(describeRecord(record as Record<string, unknown>));
  });
  const sorted = [...lines].sort();
  const missing = RECORD_KINDS.filter((kind) => !sorted.some((line) => line.startsWith(kind)));
  if (missing.length > 0)
    throw new Error(`the Nomad snapshot has an unknown format: it contains no records of type ${missing.join(", ")}`);
  const period = Math.floor(now / NOMAD_SNAPSHOT_MAX_AGE_MS);
  return createHash("sha256")
    .update(JSON.stringify([period, sorted]))
    .digest("hex");
}

/** Returns a snapshot record's identity and version as one line, or "" if the revision ignores the record. */
function describeRecord(record: Record<string, unknown>): string {
  const { Key, Value, Namespace, Path, ID, ParentID, ModifyIndex, JobModifyIndex } = record;
  if (typeof Key === "string" && WATCHED_TABLES.test(Key)) return `table ${Key} ${Value}`;
  if (typeof Path === "string" && ModifyIndex)
    return STATUS_VARIABLES.test(Path) ? "" : `variable ${Namespace} ${Path} ${ModifyIndex}`;
  if (ParentID === "" && JobModifyIndex) return `job ${Namespace} ${ID} ${JobModifyIndex}`;
  return "SchedulingEligibility" in record ? `node ${ID} ${record.SchedulingEligibility}` : "";
}

/** Yields the content of one file of a tar archive, and reads the archive to its end. */
async function* extractTarEntry(archive: AsyncIterable<Buffer>, name: string): AsyncIterable<Buffer> {
  let unread: Buffer = Buffer.alloc(0);
  let [entryBytesLeft, wantedBytesLeft] = [0, 0];
  for await (const chunk of archive) {
    unread = Buffer.concat([unread, chunk]);
    while (unread.length >= TAR_BLOCK_BYTES) {
      const part = unread.subarray(0, entryBytesLeft || TAR_BLOCK_BYTES);
      unread = unread.subarray(part.length);
      if (entryBytesLeft > 0) {
        if (wantedBytesLeft > 0) yield part.subarray(0, wantedBytesLeft);
        entryBytesLeft -= part.length;
        wantedBytesLeft -= part.length;
      } else {
        const size = parseInt(part.toString("latin1", 124, 136), 8) || 0;
        entryBytesLeft = Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
        wantedBytesLeft = part.toString("latin1").startsWith(`${name}\0`) ? size : 0;
      }
    }
  }
}
