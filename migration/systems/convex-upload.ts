/** Multipart snapshot upload, as in the Convex CLI. Progress is saved on disk, so an interrupted upload resumes. */
import { existsSync } from "node:fs";
import { appendFile, mkdir, open, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import pRetry from "p-retry";
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { Unreachable } from "../../scripts/systems/http";
import { silentProgress, type ProgressReporter } from "../../scripts/command/progress";
import { ConvexFailure } from "../../scripts/systems/convex/api";
import type { ConvexTransferClient } from "./convex-transfer";

/**
 * The backend's minimum part size, except for the last part. It also requires fewer than 10,000 parts
 * (get-convex/convex-backend, npm-packages/convex convexImport.ts).
 */
const PART_BYTES = 5 * 2 ** 20;
const MAX_PARTS = 9_999;
/** How long to retry a part after a connection failure; long enough for a backend restart. */
const PART_RETRY_TIMEOUT = Duration.minutes(1);
const RETRY_INTERVAL = Duration.seconds(1);

/** A snapshot file to import. */
export interface SnapshotFile {
  readonly path: string;
  readonly bytes: number;
  /** SHA-256 of the file, in hexadecimal. */
  readonly sha256: string;
}

const uploadHeaderSchema = z.object({
  kind: z.literal("upload"),
  address: z.string(),
  instance: z.string(),
  sha256: z.string(),
  bytes: z.number(),
  partBytes: z.number(),
  uploadToken: z.string(),
});
const partSchema = z.object({ kind: z.literal("part"), number: z.number(), token: z.unknown() });
const finishedSchema = z.object({ kind: z.literal("finished"), importId: z.string() });
const lineSchema = z.discriminatedUnion("kind", [uploadHeaderSchema, partSchema, finishedSchema]);

type UploadHeader = z.infer<typeof uploadHeaderSchema>;

/** The locally saved progress of an upload. */
interface UploadProgressRecord {
  readonly head: UploadHeader;
  /** The tokens that Convex returned for the parts uploaded so far, in order. */
  readonly parts: readonly unknown[];
  /** ID of the resulting import, once the upload has finished. */
  readonly importId: string | undefined;
}

export class UploadProgressStore {
  /** @param folder where upload progress is saved: .gvfx/<environment>/data/imports */
  constructor(private readonly folder: string) {}

  private file(instance: string, { sha256 }: SnapshotFile): string {
    return join(this.folder, `${instance}-${sha256.slice(0, 16)}.jsonl`);
  }

  /** Reads an upload's saved progress; undefined if it is missing, unreadable, or for another backend or snapshot. */
  async read(instance: string, address: string, snapshot: SnapshotFile): Promise<UploadProgressRecord | undefined> {
    const file = this.file(instance, snapshot);
    if (!existsSync(file)) return undefined;
    const lines = (await readFile(file, "utf8")).split("\n").flatMap((text) => {
      // Skip a line that does not parse. Only the last one can be truncated.
      try {
        return [lineSchema.parse(JSON.parse(text))];
      } catch {
        return [];
      }
    });
    const [head, ...rest] = lines;
    if (
      head?.kind !== "upload" ||
      head.address !== address ||
      head.instance !== instance ||
      head.sha256 !== snapshot.sha256 ||
      head.bytes !== snapshot.bytes
    )
      return undefined;
    const parts: unknown[] = [];
    for (const line of rest) if (line.kind === "part" && line.number === parts.length + 1) parts.push(line.token);
    return { head, parts, importId: rest.find((line) => line.kind === "finished")?.importId };
  }

  async begin(instance: string, snapshot: SnapshotFile, head: UploadHeader): Promise<void> {
    const file = this.file(instance, snapshot);
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    await rm(file, { force: true });
    await this.append(instance, snapshot, head);
  }

  async append(instance: string, snapshot: SnapshotFile, line: z.infer<typeof lineSchema>): Promise<void> {
    await appendFile(this.file(instance, snapshot), `${JSON.stringify(line)}\n`, { mode: 0o600 });
  }

  async remove(instance: string, snapshot: SnapshotFile): Promise<void> {
    await rm(this.file(instance, snapshot), { force: true });
  }
}

export interface UploadOptions {
  readonly records: UploadProgressStore;
  readonly progress?: ProgressReporter;
  readonly signal?: AbortSignal;
  /** Size of each part. @default 5 MiB, or larger if needed to stay under 10,000 parts */
  readonly partBytes?: number;
  /** How long to retry one part. @default 1 min */
  readonly retryTimeout?: Duration;
  /** Delay between retries. @default 1 s */
  readonly retryEvery?: Duration;
}

/**
 * Uploads a snapshot, or its remaining parts, and creates a replaceAll import. No data is replaced until the import is
 * confirmed.
 * @returns the import's ID, and the number of parts that an earlier run had uploaded
 */
export async function uploadSnapshot(
  instance: ConvexTransferClient,
  snapshot: SnapshotFile,
  options: UploadOptions,
): Promise<{ readonly importId: string; readonly resumedParts: number }> {
  const { records, progress = silentProgress, signal } = options;
  const name = await instance.access.instanceName();
  const { address, side } = instance.access;
  const known = await records.read(name, address, snapshot);
  const { head, parts } = known ?? { head: await startUpload(instance, name, snapshot, options), parts: [] };
  const tokens = [...parts];
  const step = progress.step(`upload to ${side} (${address})`, snapshot.bytes);
  step.advance(Math.min(snapshot.bytes, tokens.length * head.partBytes));
  const file = await open(snapshot.path, "r");
  try {
    for (let number = tokens.length + 1; (number - 1) * head.partBytes < snapshot.bytes; number++) {
      const start = (number - 1) * head.partBytes;
      const part = new Uint8Array(Math.min(head.partBytes, snapshot.bytes - start));
      const { bytesRead } = await file.read(part, 0, part.length, start);
      if (bytesRead !== part.length)
        throw new ProblemError(
          "became-shorter",
          { path: snapshot.path },
          `${snapshot.path} became shorter while it was uploaded; nothing was imported: export it again`,
        );
      const token = await retryPartUpload(
        () =>
          instance.admin(
            `/api/import/upload_part?uploadToken=${encodeURIComponent(head.uploadToken)}&partNumber=${number}`,
            part,
          ),
        options,
      );
      tokens.push(token);
      await records.append(name, snapshot, { kind: "part", number, token });
      step.advance(part.length);
    }
    const { importId } = z.object({ importId: z.string() }).parse(
      await instance.admin("/api/import/finish_upload", {
        import: { mode: "replaceAll", format: "zip" },
        uploadToken: head.uploadToken,
        partTokens: tokens,
      }),
    );
    await records.append(name, snapshot, { kind: "finished", importId });
    step.done(parts.length > 0 ? `resumed after part ${parts.length} of an earlier upload` : undefined);
    return { importId, resumedParts: parts.length };
  } catch (error) {
    step.failed(signal?.aborted ? "interrupted" : "see below");
    // Restart from the first part if Convex rejects a resumed upload. It responds with 500 both when it has discarded
    // the upload, and when it has already completed it but that response was lost.
    if (known && error instanceof ConvexFailure && error.reason === "refused") {
      await records.remove(name, snapshot);
      return uploadSnapshot(instance, snapshot, options);
    }
    throw error;
  } finally {
    await file.close();
  }
}

async function startUpload(
  instance: ConvexTransferClient,
  name: string,
  snapshot: SnapshotFile,
  { records, partBytes = PART_BYTES }: UploadOptions,
): Promise<UploadHeader> {
  const { uploadToken } = z
    .object({ uploadToken: z.string() })
    .parse(await instance.admin("/api/import/start_upload", undefined));
  const head: UploadHeader = {
    kind: "upload",
    address: instance.access.address,
    instance: name,
    sha256: snapshot.sha256,
    bytes: snapshot.bytes,
    partBytes: Math.max(partBytes, Math.ceil(snapshot.bytes / MAX_PARTS)),
    uploadToken,
  };
  await records.begin(name, snapshot, head);
  return head;
}

/** Retries a part upload on transient failures. This is safe, because the backend counts a duplicate part once. */
async function retryPartUpload<T>(
  work: () => Promise<T>,
  { retryTimeout: retryLimit = PART_RETRY_TIMEOUT, retryEvery = RETRY_INTERVAL, signal }: UploadOptions,
): Promise<T> {
  const deadline = Date.now() + retryLimit.milliseconds;
  const isTransient = (error: Error): boolean =>
    error instanceof Unreachable || (error instanceof ConvexFailure && error.isTransient);
  return pRetry(work, {
    retries: Infinity,
    shouldRetry: ({ error }) => isTransient(error) && Date.now() < deadline,
    minTimeout: retryEvery.milliseconds,
    factor: 1,
    signal,
  });
}
