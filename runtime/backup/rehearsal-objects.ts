/** Verifies the MinIO objects of a test restore (rehearsal), and that every object that Convex references exists. */
import { createHash } from "node:crypto";
import { createReadStream, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { findDanglingReferences, parseObjectReference, type RawObjectReference } from "../restore/object-references";
import type { ObjectInventoryLine } from "./objects";

interface ObjectVerification {
  readonly recoveryPoint: string;
  /** Whether the backup predates Convex's first start, so that there is nothing to verify. */
  readonly isEmpty: boolean;
  readonly problems: readonly string[];
}

interface RestoredObject extends ObjectInventoryLine {
  readonly file: string;
}

const readJson = <T>(file: string): T => JSON.parse(readFileSync(file, "utf8"));

function readJsonLines<T>(file: string): T[] {
  const lines = readFileSync(file, "utf8").split("\n");
  return lines.filter(Boolean).map((line) => JSON.parse(line));
}

/** @param restored the folder into which the rehearsal job's `fetch` and `database` tasks restored the backup */
export async function verifyRestoredObjects(restored: string): Promise<ObjectVerification> {
  const objects = listRestoredObjects(restored);
  const convex = readJsonLines<RawObjectReference & { kind: string }>(join(restored, "convex.jsonl"));
  const hasTables = convex.some(({ kind }) => kind === "convex");
  const problems = hasTables
    ? findDanglingReferences(convex.filter(({ kind }) => kind === "reference").map(parseObjectReference), objects)
    : ["the backup has no known Convex tables, so its files cannot be verified"];
  for (const { file, bucket, key, sha256 } of objects) {
    if (!existsSync(file)) problems.push(`the object ${bucket}/${key} is missing`);
    else if ((await hashFile(file)) !== sha256) problems.push(`the object ${bucket}/${key} is corrupt`);
  }
  const mark = join(restored, "stream/mark.json");
  const recoveryPoint = existsSync(mark)
    ? readJson<{ time: string }>(mark).time
    : readJson<{ startedAt: string }>(join(restored, "base/manifest.json")).startedAt;
  return { recoveryPoint, isEmpty: !hasTables && objects.length === 0, problems };
}

function listRestoredObjects(restored: string): RestoredObject[] {
  const mirrored = join(restored, "stream/objects");
  return [
    ...readJsonLines<ObjectInventoryLine>(join(restored, "base/objects.jsonl")).map((line) => ({
      ...line,
      file: join(restored, "base/objects", line.bucket, line.key),
    })),
    ...(existsSync(mirrored) ? readdirSync(mirrored) : [])
      .filter((name) => name.endsWith(".json"))
      .map((name) => ({
        ...readJson<ObjectInventoryLine>(join(mirrored, name)),
        file: join(mirrored, name.replace(/\.json$/, "")),
      })),
  ];
}

async function hashFile(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(file)) hash.update(chunk);
  return hash.digest("hex");
}
