/**
 * Imports a snapshot into a running Convex. Resumes an interrupted upload, and waits for an import that this machine
 * started earlier.
 */
import { setTimeout as wait } from "node:timers/promises";
import pRetry from "p-retry";
import { Duration } from "../../contracts/units";
import { silentProgress } from "../../scripts/command/progress";
import { quoteServerText } from "../../scripts/command/plain-text";
import { Unreachable } from "../../scripts/systems/http";
import type { ConvexCli } from "../../scripts/systems/convex/cli";
import { ConvexFailure } from "../../scripts/systems/convex/api";
import type { ConvexTransferClient, ImportStatus } from "./convex-transfer";
import { UploadProgressStore, uploadSnapshot, type SnapshotFile, type UploadOptions } from "./convex-upload";

/** Delay between import status checks. Short, because an operator watches the progress. */
const POLL_INTERVAL = Duration.ms(500);
/** Minimum interval between logged progress messages, because Convex updates its message with every batch. */
const LOG_INTERVAL_MS = 5_000;
/**
 * Consecutive one-minute status timeouts to tolerate. A backend that is indexing gigabytes can be too busy to respond.
 */
const MAX_POLL_TIMEOUTS = 10;

export interface ImportTargetContents {
  /** The non-empty tables, sorted by name. */
  readonly tables: readonly { readonly name: string; readonly documents: number }[];
  /** Whether the target has any stored files. */
  readonly hasFiles: boolean;
}

export interface ImportOptions extends Omit<UploadOptions, "records"> {
  /** Local folder in which upload progress is saved, so that an interrupted upload can resume. */
  readonly recordFolder: string;
  /** Receives the backend's progress messages. */
  readonly log?: (line: string) => void;
  /** Delay between import status checks. @default 500 ms */
  readonly pollInterval?: Duration;
  /**
   * Called before a pending import is confirmed; throw to refuse replacing the target's data. Not called for an import
   * that is already running, because it has already replaced part of the data.
   */
  readonly mayReplace?: (contents: ImportTargetContents) => void;
}

export interface ImportResult {
  readonly importId: string;
  /** Number of documents written, as reported by the backend. */
  readonly written: number;
  /** "followed" means that the import was already running or finished when this command began. */
  readonly how: "imported" | "followed";
  /** Number of snapshot parts that an earlier, interrupted run had already uploaded. */
  readonly resumedParts: number;
}

/** The backend accepted the snapshot but failed to import it. */
export class ImportFailed extends Error {
  override readonly name = "ImportFailed";
}

/** Returns the target's non-empty tables, and whether it has stored files. */
export async function readImportTargetContents(instance: ConvexTransferClient): Promise<ImportTargetContents> {
  const tables = [...(await instance.counts())]
    .filter(([, documents]) => documents > 0)
    .map(([name, documents]) => ({ name, documents }));
  for await (const _file of instance.files()) return { tables, hasFiles: true };
  return { tables, hasFiles: false };
}

/**
 * Replaces all data in the target with a snapshot. Safe to repeat after an interruption at any point.
 * @throws ImportFailed, or any error from `mayReplace`
 */
export async function importSnapshot(
  instance: ConvexTransferClient,
  snapshot: SnapshotFile,
  options: ImportOptions,
): Promise<ImportResult> {
  const records = new UploadProgressStore(options.recordFolder);
  const name = await instance.access.instanceName();
  const known = (await records.read(name, instance.access.address, snapshot))?.importId;
  const earlier = known === undefined ? undefined : await instance.importStatus(known);
  if (earlier && (earlier.state === "in_progress" || earlier.state === "completed")) {
    options.log?.(
      earlier.state === "completed"
        ? `import ${earlier.id} of this snapshot is complete: it finished after an earlier run of this command`
        : `import ${earlier.id} of this snapshot is already running: waiting for it to finish`,
    );
    return {
      ...(await waitForImport(instance, earlier.id, snapshot, records, options)),
      how: "followed",
      resumedParts: 0,
    };
  }
  if (known !== undefined && earlier?.state !== "uploaded" && earlier?.state !== "waiting_for_confirmation")
    await records.remove(name, snapshot);
  await requireNoOtherImport(instance, known);
  options.mayReplace?.(await readImportTargetContents(instance));
  const { importId, resumedParts } =
    earlier && (await records.read(name, instance.access.address, snapshot))
      ? { importId: earlier.id, resumedParts: 0 }
      : await uploadSnapshot(instance, snapshot, { ...options, records });
  return { ...(await waitForImport(instance, importId, snapshot, records, options)), how: "imported", resumedParts };
}

/**
 * Imports a snapshot with the Convex CLI, which cannot resume an interrupted upload.
 * @throws CliFailure, or any error from `mayReplace`
 */
export async function importSnapshotWithCli(
  instance: ConvexTransferClient,
  cli: ConvexCli,
  path: string,
  { mayReplace, progress = silentProgress }: Pick<ImportOptions, "mayReplace" | "progress">,
): Promise<void> {
  await requireNoOtherImport(instance, undefined);
  mayReplace?.(await readImportTargetContents(instance));
  const step = progress.step(`import at ${instance.access.side} by the convex CLI`);
  try {
    await cli.importSnapshot(path);
    step.done();
  } catch (error) {
    step.failed("see below");
    throw error;
  }
}

/** Throws if another import is in progress, because concurrent imports would overwrite each other's data. */
async function requireNoOtherImport(instance: ConvexTransferClient, own: string | undefined): Promise<void> {
  const other = (await instance.imports()).find(({ id, state }) => state === "in_progress" && id !== own);
  if (other)
    throw new ConvexFailure(
      "refused",
      `Convex of ${instance.access.side} is already running another import (import ` +
        `${other.id}${other.message ? `: ${quoteServerText(other.message)}` : ""}), which this machine did not start; ` +
        `wait for it to finish, then run this again`,
    );
}

async function waitForImport(
  instance: ConvexTransferClient,
  importId: string,
  snapshot: SnapshotFile,
  records: UploadProgressStore,
  { progress = silentProgress, log: logMessage, signal, pollInterval: pollEvery = POLL_INTERVAL }: ImportOptions,
): Promise<Pick<ImportResult, "importId" | "written">> {
  const { side } = instance.access;
  const name = await instance.access.instanceName();
  const step = progress.step(`import at ${side}`);
  let lastMessage: string | undefined;
  let loggedAt = 0;
  const report = (message: string, throttled: boolean): void => {
    if (message === lastMessage || (throttled && Date.now() - loggedAt < LOG_INTERVAL_MS)) return;
    lastMessage = message;
    if (throttled) loggedAt = Date.now();
    logMessage?.(message);
  };
  try {
    for (;;) {
      const status = await pollStatus(instance, importId, logMessage);
      if (!status)
        throw new ImportFailed(
          `Convex of ${side} no longer has a record of import ${importId}; check its tables (gvfx data validate --against ${side} FILE), and import again`,
        );
      if (status.message !== undefined && status.state !== "failed")
        report(status.message, status.state === "in_progress");
      if (status.state === "completed") {
        await records.remove(name, snapshot);
        step.done(`${(status.written ?? 0).toLocaleString("en-US")} documents`);
        return { importId, written: status.written ?? 0 };
      }
      if (status.state === "failed") {
        await records.remove(name, snapshot);
        throw new ImportFailed(
          `Convex of ${side} could not import ${snapshot.path}: ${status.message === undefined ? `no reason given; see ${instance.access.log ?? "its log"}` : quoteServerText(status.message)}`,
        );
      }
      if (status.state === "waiting_for_confirmation") await confirmImport(instance, status);
      await wait(pollEvery.milliseconds, undefined, { signal });
    }
  } catch (error) {
    step.failed(
      signal?.aborted ? "interrupted: the backend may continue; run the same command to follow it" : "see below",
    );
    throw error;
  }
}

/**
 * Reads an import's status, retrying on timeouts. The import continues on the backend, so failing after one slow
 * response would gain nothing, and would prolong any trading halt that waits for the import.
 */
async function pollStatus(
  instance: ConvexTransferClient,
  importId: string,
  log: ImportOptions["log"],
): Promise<ImportStatus | undefined> {
  return pRetry(() => instance.importStatus(importId), {
    retries: MAX_POLL_TIMEOUTS - 1,
    minTimeout: 0,
    shouldRetry({ error, attemptNumber }) {
      const isBusy = error instanceof Unreachable && error.reason === "timeout" && error.maybeReceived;
      if (isBusy)
        log?.(
          `Convex is busy with the import, and did not respond (${attemptNumber} of ${MAX_POLL_TIMEOUTS} attempts)`,
        );
      return isBusy;
    },
  });
}

/**
 * Confirms a pending import. On an error, checks the import's state: the confirmation may have succeeded although its
 * response was lost.
 */
async function confirmImport(instance: ConvexTransferClient, { id }: ImportStatus): Promise<void> {
  try {
    await instance.confirmImport(id);
  } catch (error) {
    const now = await instance.importStatus(id);
    if (now?.state === "waiting_for_confirmation") throw error;
  }
}
