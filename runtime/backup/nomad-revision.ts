/**
 * Computes a revision: a hash of the state that a restore needs from a Nomad snapshot (variables, jobs, ACLs, keys and
 * nodes). restic cannot deduplicate snapshots, so a backup run stores a new one only if the revision has changed.
 *
 * Nomad's API cannot replace the hash, because only a management token sees that another token has changed. If Nomad's
 * snapshot format changes, every run stores a new snapshot.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { decodeMultiStream } from "@msgpack/msgpack";
import { createTarDecoder } from "modern-tar";

/** Age at which a Nomad snapshot is stored again even if its revision (a hash of only part of the state) is equal. */
export const NOMAD_SNAPSHOT_MAX_AGE_MS = 8 * 3_600_000;
/** Nomad status variables that the revision hash ignores: jobs rewrite them constantly, and also after a restore. */
const STATUS_VARIABLES = /^gvfx\/(backup|guardian|cutover\/guardian)\//;
/** Nomad state tables in which any change alters the revision. */
const WATCHED_TABLES = /^(acl_|root_key|namespaces$|node_pools$|scheduler_config$|host_volumes$|csi_volumes$)/;

/** Record kinds that every Nomad snapshot contains. A snapshot that lacks any of them is in an unknown format. */
const RECORD_KINDS = ["table", "variable", "job", "node"];

/** Returns the revision of a Nomad snapshot file. @throws Error if the file is not in the expected format */
export async function hashNomadSnapshotState(file: string, now: number): Promise<string> {
  const lines = new Set<string>();
  const archive = createTarDecoder({ strict: true });
  const readState = async (): Promise<void> => {
    for await (const { header, body } of archive.readable)
      // Discard other entries by reading them: after `body.cancel()`, modern-tar 0.8.7 can stall on the next one.
      if (header.name !== "state.bin") await body.pipeTo(new WritableStream());
      else
        for await (const record of decodeMultiStream(body))
          if (record && typeof record === "object") lines.add(describeRecord(record as Record<string, unknown>));
  };
  await Promise.all([
    pipeline(createReadStream(file), createGunzip(), Writable.fromWeb(archive.writable)),
    readState(),
  ]);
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
