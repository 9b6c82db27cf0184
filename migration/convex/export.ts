/** Exports a running Convex to a file with the Convex CLI. The file appears only once it is complete. */
import { existsSync } from "node:fs";
import { mkdir, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { moveIntoPlace } from "../../contracts/atomic-file";
import { keepOutOfGit } from "../../contracts/git-ignore";
import { Duration } from "../../contracts/units";
import { silentProgress, type ProgressReporter } from "../../scripts/command/progress";
import { CliFailure, type ConvexCli } from "../../scripts/systems/convex/cli";
import { cancelExportUrlPath, type ConvexTransferClient } from "../systems/convex-transfer";
import { runExportWithFailureDetection } from "./export-watch";

/** Maximum wait for another export. Convex runs one at a time, and an export continues after its client is killed. */
const OTHER_EXPORT_TIMEOUT = Duration.minutes(30);
const POLL_INTERVAL = Duration.seconds(1);

interface ExportOptions {
  /** Whether to export stored files too. @default true */
  readonly includeFiles?: boolean;
  readonly progress?: ProgressReporter;
  readonly signal?: AbortSignal;
}

/**
 * Exports a snapshot, after waiting for any export in progress.
 * @param out output path, which must not exist
 * @returns the file's size in bytes
 * @throws Error if the path exists, CliFailure if the export fails, ProblemError if Convex keeps retrying it
 */
export async function exportSnapshot(
  instance: ConvexTransferClient,
  cli: ConvexCli,
  out: string,
  options: ExportOptions = {},
): Promise<number> {
  const { includeFiles = true, progress = silentProgress, signal } = options;
  if (existsSync(out))
    throw new Error(`${out} already exists and was not overwritten; name another file with --out, or remove it`);
  await mkdir(dirname(out), { recursive: true, mode: 0o700 });
  keepOutOfGit(out);
  const partial = `${out}.part`;
  const deadline = Date.now() + OTHER_EXPORT_TIMEOUT.milliseconds;
  for (;;) {
    await waitForRunningExport(instance, deadline, progress, signal);
    // Remove the partial file of an interrupted download.
    await rm(partial, { force: true });
    const step = progress.step(`export from ${instance.access.side} (${instance.access.address})`);
    const watch = watchFileSize(partial, (bytes) => step.advance(bytes));
    try {
      await runExportWithFailureDetection(instance.access, cli, partial, { includeFiles, progress, signal });
      await watch.end();
      const { size } = await stat(partial);
      moveIntoPlace(partial, out);
      step.done(`${size.toLocaleString("en-US")} bytes in ${out}`);
      return size;
    } catch (error) {
      await watch.end();
      await rm(partial, { force: true });
      // Retry if another client started an export just before this command requested its own.
      if (
        error instanceof CliFailure &&
        error.lines.some((line) => /already requested or in progress/i.test(line)) &&
        Date.now() < deadline
      ) {
        step.failed("another export began first");
        continue;
      }
      step.failed("see below");
      throw error;
    }
  }
}

async function waitForRunningExport(
  instance: ConvexTransferClient,
  deadline: number,
  progress: ProgressReporter,
  signal: AbortSignal | undefined,
): Promise<void> {
  let other = await instance.latestExport();
  if (!other?.isActive) return;
  const step = progress.step("wait for a running export: the backend runs one at a time");
  do {
    if (Date.now() >= deadline) {
      step.failed("timed out");
      throw new Error(
        `Convex of ${instance.access.side} has been running another export for longer than ${OTHER_EXPORT_TIMEOUT}, ` +
          `and runs one at a time. It retries a failing export forever, also after a restart; see ${instance.access.log ?? "its log"}\n` +
          `Fix: wait for that export, or cancel it if nobody needs it: curl -X POST ` +
          `-H "Authorization: Convex $(npm run --silent gvfx -- data admin-key --side ${instance.access.side} --show)" ` +
          `${instance.access.address}${cancelExportUrlPath(other.id)}`,
      );
    }
    await wait(POLL_INTERVAL.milliseconds, undefined, { signal });
    other = await instance.latestExport();
  } while (other?.isActive);
  step.done();
}

/** Reports download progress by polling the file's size, because the Convex CLI reports none. */
function watchFileSize(path: string, grown: (bytes: number) => void): { end(): Promise<void> } {
  let seen = 0;
  const poll = async (): Promise<void> => {
    const size = await stat(path).then(
      (found) => found.size,
      () => 0,
    );
    if (size > seen) grown(size - seen);
    seen = Math.max(seen, size);
  };
  const timer = setInterval(() => void poll(), POLL_INTERVAL.milliseconds);
  return {
    async end() {
      clearInterval(timer);
      await poll();
    },
  };
}
