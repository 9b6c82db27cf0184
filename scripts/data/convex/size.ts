/** Estimates the data size of a running Convex without exporting it. */
import type { ConvexInstance } from "../../systems/convex/instance";
import type { ConvexDocument } from "../../systems/convex/values";

/** Documents sampled per table: one page, which is cheap for the backend. */
const SAMPLE_SIZE = 100;

/**
 * Estimates a snapshot's uncompressed size in bytes. Table sizes are extrapolated from the newest documents; file sizes
 * are exact.
 * @param counts document count by table
 */
export async function estimateSnapshotBytes(
  instance: Pick<ConvexInstance, "documents" | "files">,
  counts: ReadonlyMap<string, number>,
): Promise<number> {
  let total = 0;
  for (const [table, count] of counts) {
    let [sampled, bytes] = [0, 0];
    for await (const document of instance.documents(table, "desc", SAMPLE_SIZE)) {
      bytes += serializedSize(document);
      if (++sampled === SAMPLE_SIZE) break;
    }
    if (sampled > 0) total += (bytes / sampled) * count;
  }
  for await (const { size } of instance.files()) total += size;
  return Math.round(total);
}

function serializedSize(document: ConvexDocument): number {
  const line = JSON.stringify(document, (_key, value: unknown) => {
    if (typeof value === "bigint") return Number(value);
    return value instanceof ArrayBuffer ? { $bytes: Buffer.from(value).toString("base64") } : value;
  });
  return Buffer.byteLength(`${line}\n`);
}
