/** Estimates the data size of a running Convex without exporting it. */
import type { ConvexInstance } from "../../systems/convex/instance";
import type { Fields } from "../../systems/convex/values";

/** Documents sampled per table: one page, which is cheap for the backend. */
const SAMPLES = 100;

/**
 * Estimates a snapshot's uncompressed size in bytes. Table sizes are extrapolated from the newest documents; file sizes
 * are exact.
 * @param counts document count by table
 */
export async function estimateBytes(
  instance: Pick<ConvexInstance, "documents" | "files">,
  counts: ReadonlyMap<string, number>,
): Promise<number> {
  let total = 0;
  for (const [table, count] of counts) {
    let [sampled, bytes] = [0, 0];
    for await (const document of instance.documents(table, "desc", SAMPLES)) {
      bytes += lineBytes(document);
      if (++sampled === SAMPLES) break;
    }
    if (sampled > 0) total += (bytes / sampled) * count;
  }
  for await (const { size } of instance.files()) total += size;
  return Math.round(total);
}

function lineBytes(document: Fields): number {
  const line = JSON.stringify(document, (_key, value: unknown) => {
    if (typeof value === "bigint") return Number(value);
    return value instanceof ArrayBuffer ? { $bytes: Buffer.from(value).toString("base64") } : value;
  });
  return Buffer.byteLength(`${line}\n`);
}
