/** `gvfx logs JOB` with `--since` or `--grep`: searches every allocation that Nomad knows, and merges their lines. */
import { setTimeout as pause } from "node:timers/promises";
import { groupBy } from "../../../command/collections";
import { errorMessage, pluralize } from "../../../command/format";
import { LogsUnavailable, type StartedTask, type NomadTaskLogs } from "../../../systems/nomad/task-logs";
import { DockerError } from "../../../systems/docker";
import { readContainerLog, formatDockerTimestamp, type RunOnNode } from "./container";
import { searchLogFiles } from "./nomad-files";
import { createLineMatcher, MatchingLogLineBuffer, type LogQuery } from "./selection";

export interface JobSearchContext {
  readonly nomad: Pick<NomadTaskLogs, "tasks" | "files" | "read">;
  readonly run: RunOnNode;
  readonly write: (line: string) => void;
  /** Prints a notice to the operator, for example that log lines are missing or their times are uncertain. */
  readonly note: (line: string) => void;
  /** The command line that invokes gvfx, for messages. */
  readonly gvfx: string;
  readonly signal: AbortSignal;
}

interface TaskLog {
  readonly task: StartedTask;
  readonly selection: MatchingLogLineBuffer;
  /** "stdout" or "stderr" for Nomad's log files; undefined for Docker's log, which combines both. */
  readonly stream?: string;
}

/**
 * Number of task logs to read concurrently. An hourly job has hundreds, and each read loads a Nomad server and a node.
 */
const PARALLEL_READS = 4;
/** Interval at which `--follow` checks for new or restarted tasks, whose logs are then read from the start. */
const POLL_INTERVAL_MS = 2_000;
const UNKNOWN_TIME = "(time unknown)".padEnd(new Date(0).toISOString().length);

export class JobLogSearch {
  /** False if an error prevented reading any of the job's existing logs. */
  complete = true;
  /** Docker timestamp of the last log line read, per task. */
  private readonly cursors = new Map<string, string>();
  private readonly notes = new Set<string>();

  constructor(
    private readonly job: string,
    private readonly query: LogQuery,
    private readonly context: JobSearchContext,
  ) {}

  /** Prints the matching lines so far, in time order. @throws Error if the job has no allocation */
  async printHistory(): Promise<void> {
    const { nomad, write, gvfx, signal } = this.context;
    const tasks = await nomad.tasks(this.job);
    if (tasks.length === 0)
      throw new Error(
        `no task of ${this.job} has started, so there are no logs. Fix: find the cause with ${gvfx} status`,
      );
    const queue = tasks.filter(({ finishedAt = Infinity }) => finishedAt >= (this.query.since ?? 0)).entries();
    const found: TaskLog[][] = [];
    const readQueue = async (): Promise<void> => {
      for (const [index, task] of queue) if (!signal.aborted) found[index] = await this.searchTask(task);
    };
    await Promise.all(Array.from({ length: PARALLEL_READS }, readQueue));
    if (signal.aborted) return;
    const logs = found.flat();
    const lines = logs.flatMap(({ task, selection }) => selection.lines.map((line) => ({ task, ...line })));
    for (const { task, text, time } of lines.sort((a, b) => a.notBefore - b.notBefore))
      write(formatLine(task, text, time));
    for (const log of logs) this.describeLimits(log);
    if (lines.length === 0 && this.query.tail > 0) this.notes.add("No matching line was found.");
    // Print the notices about missing or uncertain log lines last, so that they do not scroll away.
    for (const note of this.notes) this.context.note(note);
  }

  /** Prints new matching log lines until interrupted, including those of tasks that start meanwhile. */
  async follow(): Promise<void> {
    const { nomad, gvfx, signal } = this.context;
    const followed = new Map<string, Promise<unknown>>();
    const noteOnce = (text: string): void => {
      if (signal.aborted) return;
      if (!this.notes.has(text)) this.context.note(text);
      this.notes.add(text);
      this.complete = false;
    };
    while (!signal.aborted) {
      const tasks = await nomad.tasks(this.job).catch((error: unknown) => {
        noteOnce(
          `Logs of new allocations are not streamed while requests to Nomad fail: ${errorMessage(error)}. Fix: ${gvfx} status`,
        );
        return [];
      });
      for (const task of tasks.filter((it) => it.running && !followed.has(taskKey(it))))
        followed.set(
          taskKey(task),
          this.followTask(task)
            .catch((error: unknown) =>
              noteOnce(
                `${label(task)}: its log cannot be streamed: ${errorMessage(error)}. Fix: check the node with ${gvfx} status`,
              ),
            )
            .finally(() => followed.delete(taskKey(task))),
        );
      await pause(POLL_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
    }
    await Promise.all(followed.values());
  }

  private followTask(task: StartedTask): Promise<void> {
    const isMatch = createLineMatcher(this.query.grep);
    const after = this.cursors.get(taskKey(task));
    return readContainerLog(this.context.run, task, { follow: true, after }, (text, stamp) => {
      this.cursors.set(taskKey(task), stamp);
      if (isMatch(text)) this.context.write(formatLine(task, text, Date.parse(stamp)));
    }).catch((error: unknown) => {
      // During a release or a restart, Nomad briefly reports a task as running after its container is removed.
      if (!(error instanceof DockerError && error.reason === "no-container")) throw error;
    });
  }

  /**
   * Searches one task's log. Prefers Docker's log, which has exact timestamps, and falls back to Nomad's log files if
   * Docker's does not reach back far enough.
   */
  private async searchTask(task: StartedTask): Promise<TaskLog[]> {
    const { nomad } = this.context;
    // Docker's log counts as truncated if it is smaller than Nomad's log files. Read those files' sizes first, so that
    // a line written between the two reads cannot cause a false result.
    const listing = nomad.files(task);
    const files = await listing.catch(() => undefined);
    const recent = task.running ? await this.searchContainer(task) : undefined;
    const stored = files?.reduce((sum, { bytes }) => sum + bytes, 0) ?? Infinity;
    if (
      recent &&
      (recent.startsAt <= (this.query.since ?? 0) || recent.selection.omitted > 0 || recent.bytes >= stored)
    )
      return [{ task, selection: recent.selection }];
    const logs: TaskLog[] = [];
    try {
      for (const [stream, rotated] of groupBy(await listing, (file) => file.stream)) {
        const selection = new MatchingLogLineBuffer(this.query, task.createdAt);
        logs.push({ task, selection, stream });
        await searchLogFiles(nomad, task, rotated, this.query, selection);
      }
      return logs;
    } catch (error) {
      const what = recent ? "only Docker's recent lines were searched" : "its log was not searched";
      this.notes.add(`${label(task)}: ${what}: ${this.explain(task, error)}`);
      this.complete &&= error instanceof LogsUnavailable && error.reason === "collected";
      return recent ? [{ task, selection: recent.selection }] : logs;
    }
  }

  /** Searches the Docker log of a running task. @returns undefined if the log cannot be read */
  private async searchContainer(
    task: StartedTask,
  ): Promise<
    { readonly selection: MatchingLogLineBuffer; readonly startsAt: number; readonly bytes: number } | undefined
  > {
    const read = { selection: new MatchingLogLineBuffer(this.query), startsAt: Infinity, bytes: 0 };
    try {
      await readContainerLog(this.context.run, task, {}, (text, stamp) => {
        const time = Date.parse(stamp);
        read.startsAt = Math.min(read.startsAt, time);
        read.bytes += Buffer.byteLength(text) + 1;
        read.selection.add(text, time);
        this.cursors.set(taskKey(task), stamp);
      });
      return read;
    } catch (error) {
      this.cursors.set(taskKey(task), formatDockerTimestamp(Date.now()));
      this.notes.add(`${label(task)}: Docker's log, which has exact times, could not be read: ${errorMessage(error)}`);
      return undefined;
    }
  }

  private explain({ node }: StartedTask, error: unknown): string {
    const reason = error instanceof LogsUnavailable ? error.reason : "unreachable";
    return {
      collected: "Nomad has garbage-collected the files",
      denied: "the Nomad token may not read logs. Fix: set NOMAD_TOKEN to the foundation stack's output operator-token",
      unreachable: `${node} did not send the files (${errorMessage(error)}). Fix: check the node with ${this.context.gvfx} status`,
    }[reason];
  }

  private describeLimits({ task, selection, stream }: TaskLog): void {
    const { since = 0, tail } = this.query;
    const name = stream ? `${label(task)} ${stream}` : label(task);
    const uncertain = selection.lines.filter(({ time, notBefore }) => time === undefined && notBefore < since);
    if (uncertain.length > 0)
      this.notes.add(
        `${name}: ${pluralize(uncertain.length, "line")} without a time may be older than --since, ` +
          `back to ${new Date(uncertain[0].notBefore).toISOString()}`,
      );
    if (selection.omitted > 0 && tail > 0)
      this.notes.add(`${name}: more lines match than the last ${tail} shown. Fix: raise --tail`);
  }
}

const taskKey = ({ allocation, name }: StartedTask): string => `${allocation}/${name}`;

function label({ node, name, status, allocation }: StartedTask): string {
  return `${node}/${name} (${status} ${allocation.slice(0, 8)})`;
}

function formatLine(task: StartedTask, text: string, time: number | undefined): string {
  return `${time === undefined ? UNKNOWN_TIME : new Date(time).toISOString()} ${label(task)} | ${text}`;
}
