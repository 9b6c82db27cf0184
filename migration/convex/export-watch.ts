/**
 * Detects and cancels a Convex export that keeps failing. Convex retries an export forever, even after a restart, and
 * reports no error. Only the progress message shows that the export started over or is stuck.
 */
import { setTimeout as wait } from "node:timers/promises";
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { errorMessage } from "../../scripts/command/format";
import type { ProgressReporter } from "../../scripts/command/progress";
import type { ConvexAdminAccess } from "../../scripts/systems/convex/access";
import { type ConvexCli, CliFailure } from "../../scripts/systems/convex/cli";
import { ConvexTransferClient, type ExportStatus } from "../systems/convex-transfer";

const POLL_INTERVAL = Duration.seconds(1);
/**
 * Failed attempts after which an export is canceled. One or two may be due to a restart of Convex or the object store.
 */
const MAX_FAILED_ATTEMPTS = 3;
/**
 * Number of status polls with unchanged progress after which an export counts as stuck: at least 15 minutes. Convex
 * updates the progress every five seconds, except while it copies a single stored file. Unanswered polls do not count,
 * because an export from SQLite blocks requests.
 */
const MAX_IDLE_POLLS = 900;
/**
 * A running export counts as started by this command once it appears in this many consecutive status polls. Convex runs
 * one export at a time, so if the export were another client's, this command would have been rejected by then.
 */
const OWNERSHIP_POLLS = 3;
/** Timeout for canceling an export. A Convex on SQLite answers only after it has loaded the current page of rows. */
const CANCEL_TIMEOUT = Duration.minutes(2);

/** Matches the error with which the Convex CLI exits when a status query exceeds Convex's 1 s limit on a busy host. */
const STATUS_TIMEOUT_PATTERN = /exports:getLatest.*timed out/;
const COUNT_PATTERN = /([\d,]+) \/ [\d,]+/;
/**
 * Matches an older Convex backend's progress message for a user table. It has no document count, so it stays the same
 * however long that table takes.
 */
const UNCOUNTED_TABLE_PATTERN = /^Backing up [^_][^:]*$/;

/** Infers failures from an export's progress messages, such as "Backing up trades: 1,000 / 5,000 documents". */
export class ExportFailureDetector {
  private readonly stagesOfAttempt = new Set<string>();
  private last: { readonly message: string; readonly stage: string; readonly count: number } | undefined;
  private failedAttempts = 0;
  private idlePolls = 0;

  /** Records the export's latest progress message. Returns the reason to cancel the export, if there is one. */
  observe(message: string | undefined): string | undefined {
    if (message === undefined) return undefined;
    const { last } = this;
    if (message === last?.message)
      return !UNCOUNTED_TABLE_PATTERN.test(message) && ++this.idlePolls >= MAX_IDLE_POLLS
        ? `has been at "${message}" for more than ${POLL_INTERVAL.times(MAX_IDLE_POLLS)}`
        : undefined;
    const stage = message.replace(COUNT_PATTERN, "");
    const count = Number(COUNT_PATTERN.exec(message)?.[1].replaceAll(",", "") ?? 0);
    // A repeated stage or a lower document count means that the export has started over.
    if (stage === last?.stage ? count < last.count : this.stagesOfAttempt.has(stage)) {
      this.failedAttempts++;
      this.stagesOfAttempt.clear();
    }
    this.stagesOfAttempt.add(stage);
    this.last = { message, stage, count };
    this.idlePolls = 0;
    return this.failedAttempts >= MAX_FAILED_ATTEMPTS
      ? `has started over ${this.failedAttempts} times, most recently after "${last?.message}"`
      : undefined;
  }
}

interface WatchedExportOptions {
  readonly includeFiles: boolean;
  readonly progress: ProgressReporter;
  readonly signal?: AbortSignal;
  /** @default 1 s */
  readonly pollEvery?: Duration;
}

/**
 * Runs `convex export`. If the export keeps failing, or the CLI is interrupted, cancels it in the backend, where it would
 * block every later export.
 * @throws ProblemError "export-failing", or CliFailure
 */
export async function runExportWithFailureDetection(
  access: ConvexAdminAccess,
  cli: Pick<ConvexCli, "exportSnapshot">,
  path: string,
  { includeFiles, progress, signal, pollEvery = POLL_INTERVAL }: WatchedExportOptions,
): Promise<void> {
  const [stopCli, stopWatch] = [new AbortController(), new AbortController()];
  let ownId: string | undefined;
  let failure: string | undefined;
  let watching: Promise<void> | undefined;

  const watch = async (): Promise<void> => {
    const detector = new ExportFailureDetector();
    const stop = AbortSignal.any([stopWatch.signal, ...(signal ? [signal] : [])]);
    let candidate = { id: "", polls: 0 };
    for await (const { id, isActive, progress: message } of pollLatestExport(access, pollEvery, stop)) {
      if (ownId !== undefined && (id !== ownId || !isActive)) return;
      if (!isActive) continue;
      candidate = { id, polls: id === candidate.id ? candidate.polls + 1 : 1 };
      if (candidate.polls >= OWNERSHIP_POLLS) ownId = id;
      failure = detector.observe(message);
      if (failure !== undefined) return stopCli.abort();
    }
  };

  /** Waits for the export and downloads it, if the Convex CLI exited on a status timeout while the export continued. */
  const finishWithoutCli = async (error: unknown): Promise<void> => {
    if (!(error instanceof CliFailure && STATUS_TIMEOUT_PATTERN.test(error.lines.join(" ")))) throw error;
    const instance = new ConvexTransferClient(access, { signal });
    // Assume that this command started the newest export, because the Convex CLI polls the status only after its export
    // request was accepted.
    ownId ??= (await instance.latestExport())?.id;
    await watching;
    if (failure !== undefined || signal?.aborted) throw error;
    const latest = await instance.latestExport();
    if (latest?.id !== ownId || latest?.snapshotTime === undefined) throw error;
    await instance.downloadExport(latest.snapshotTime, path);
  };

  try {
    await cli
      .exportSnapshot(path, {
        includeFiles,
        signal: stopCli.signal,
        onRequest: () => void (watching ??= watch()),
        onCreated() {
          stopWatch.abort();
          ownId = undefined;
        },
      })
      .catch(finishWithoutCli);
  } catch (error) {
    stopWatch.abort();
    if (ownId !== undefined) await cancelExport(access, ownId, progress);
    if (failure === undefined) throw error;
    throw new ProblemError(
      "export-failing",
      { side: access.side, id: ownId },
      `The export from Convex of ${access.side} ${failure}. Convex retries a failing export forever, so this command stopped waiting\n` +
        `Fix: find the cause in ${access.log ?? "its log"}, such as a lost stored file or an object store that is down or full; ` +
        `then repeat the command`,
    );
  } finally {
    stopWatch.abort();
    await watching;
  }
}

/** Yields the newest export at each poll that Convex answers, until the signal is aborted. */
async function* pollLatestExport(
  access: ConvexAdminAccess,
  interval: Duration,
  signal: AbortSignal,
): AsyncGenerator<ExportStatus> {
  const instance = new ConvexTransferClient(access, { signal });
  while (!signal.aborted) {
    const latest = await instance.latestExport().catch(() => undefined);
    if (latest && !signal.aborted) yield latest;
    await wait(interval.milliseconds, undefined, { signal }).catch(() => undefined);
  }
}

/** Cancels an export unless it has ended. Reports a failure as progress, so that it does not hide the original error. */
async function cancelExport(access: ConvexAdminAccess, id: string, progress: ProgressReporter): Promise<void> {
  // Use a new abort signal, because the command's own is already aborted after Ctrl-C.
  const instance = new ConvexTransferClient(access, { signal: AbortSignal.timeout(CANCEL_TIMEOUT.milliseconds) });
  const step = progress.step(`cancel the export at ${access.side}`);
  try {
    const latest = await instance.latestExport();
    if (latest?.id === id && latest.isActive) await instance.cancelExport(id);
    step.done();
  } catch (error) {
    step.failed(`export ${id} continues, and blocks other exports until it succeeds: ${errorMessage(error)}`);
  }
}
