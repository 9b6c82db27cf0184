/**
 * Supervises the current backup stream: publishes its status, which the guardian (monitoring job) reads to send alerts,
 * and starts a base backup if the stream has none.
 */
import { tryParseJson } from "../shared/http";
import type { MirrorSettings } from "./mirror-settings";
import { repeatForever } from "./repeat";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import { readCurrentBackupStream, readTrimmedFile } from "./stream-files";

/** Timeout of Nomad requests. Below STREAM_STATUS_INTERVAL_MS, so that a lost request skips only one status update. */
const NOMAD_TIMEOUT_MS = 5_000;
/** Interval between status updates. Must match STREAM_REPORT_SECONDS in contracts/backup-stream.ts. */
export const STREAM_STATUS_INTERVAL_MS = 10_000;
/** Age above which the recovery point counts as stalled. A healthy stream's is a few seconds old. */
const STALL_THRESHOLD_MS = 10_000;
/**
 * Initial delay before the backup job is forced to run again, after a forced run produced no base backup. Doubles each
 * time.
 */
const FIRST_BACKOFF_MS = 60_000;
/** Maximum delay between forced backup runs. Within this time, the job's own schedule has also started a run. */
const MAX_BACKOFF_MS = 1_800_000;

/** Items of the stream's status variable in Nomad. The fields are documented in contracts/backup-stream.ts. */
export interface StreamStatus {
  reportedAt?: string;
  stream?: string;
  until?: string;
  base?: string;
  problem?: string;
  brokenAt?: string;
  broken?: string;
  late?: string;
}

interface SupervisorContext {
  now: () => number;
  log: (message: string) => void;
  mirrorProblem: () => string | undefined;
}

export class StreamSupervisor {
  readonly #nomad: NomadClient;
  #published = { at: -Infinity, phase: "" };
  #forcedRunBackoff = { notBefore: -Infinity, backoffMs: 0 };
  /** Message about the backup lag, set while the lag exceeds `maxLagMs`. */
  #late: string | undefined;
  /**
   * Time from which the backup lag is measured: the latest of this process's start, the newest recovery point, and the
   * last time that the data plane was found down.
   */
  #lagStart: number;

  constructor(
    private readonly settings: MirrorSettings,
    nomad: NomadConnection,
    private readonly runtime: SupervisorContext,
  ) {
    this.#nomad = new NomadClient(nomad, settings.namespace, NOMAD_TIMEOUT_MS);
    this.#lagStart = runtime.now();
  }

  /** Runs each supervisor action in its own loop, so that a slow request delays no other. */
  async run(): Promise<void> {
    const { log } = this.runtime;
    await Promise.all([
      repeatForever("the status cannot be published", () => this.publishStatus(), log),
      repeatForever("the lag cannot be checked", () => this.checkLag(), log),
      repeatForever("the base backup cannot be started", () => this.ensureBaseBackup(), log),
    ]);
  }

  status(): StreamStatus {
    const { streamsFolder, maxLagMs } = this.settings;
    const now = this.runtime.now();
    const [, brokenAt, broken] = /^(\S+)\s*(.*)/.exec(readTrimmedFile(streamsFolder, "broken") ?? "") ?? [];
    const common = { reportedAt: new Date(now).toISOString(), brokenAt, broken, late: this.#late };
    const stream = readCurrentBackupStream(streamsFolder);
    const receiverProblem = readTrimmedFile(streamsFolder, "problem");
    if (!stream) return { ...common, problem: receiverProblem ?? "no stream has begun: see the log of the task wal" };
    const time = tryParseJson<{ time?: string }>(readTrimmedFile(stream.folder, "mark.json") ?? "")?.time;
    const until = Number.isNaN(Date.parse(time ?? "")) ? undefined : time;
    const ended = readTrimmedFile(stream.folder, "ended");
    const stalled = (at: string | undefined) => !(now - Date.parse(at ?? "") <= STALL_THRESHOLD_MS);
    let problem =
      receiverProblem ?? (ended === undefined ? this.runtime.mirrorProblem() : `the stream has ended: ${ended}`);
    if (Date.parse(until ?? "") - now > maxLagMs)
      problem ??= "the recovery point is in the future. Fix: synchronize the clocks of the app nodes";
    if (stalled(until))
      problem ??= stalled(readTrimmedFile(stream.folder, "objects-until"))
        ? "objects are still being downloaded: see the log of the task mirror"
        : "WAL is not being received: see the log of the task wal";
    return { ...common, stream: stream.id, until, base: readTrimmedFile(stream.folder, "base"), problem };
  }

  /**
   * Writes the backup stream's status to its Nomad variable every STREAM_STATUS_INTERVAL_MS. Writes it immediately when
   * a stream begins, its WAL chain breaks, it lags, or it gets its first recovery point or a base backup.
   */
  async publishStatus(): Promise<void> {
    const { statusVariable } = this.settings;
    const status = this.status();
    const phase = JSON.stringify([
      status.stream,
      status.until !== undefined,
      status.base,
      status.brokenAt,
      !status.late,
    ]);
    const at = this.runtime.now();
    if (phase === this.#published.phase && Math.abs(at - this.#published.at) < STREAM_STATUS_INTERVAL_MS) return;
    await this.#nomad.writeVariable(statusVariable, status);
    this.#published = { at, phase };
  }

  /**
   * Detects a backup lag above `maxLagMs` that no data plane outage or import explains. A recovery point in the future
   * does not count as progress.
   */
  async checkLag(): Promise<void> {
    const { maxLagMs } = this.settings;
    const status = this.status();
    const now = this.runtime.now();
    const mark = status.until === undefined ? -Infinity : Date.parse(status.until);
    const inFuture = mark - now > maxLagMs;
    this.#lagStart = Math.min(now, Math.max(this.#lagStart, inFuture ? -Infinity : mark));
    if (now - this.#lagStart <= Math.min(STALL_THRESHOLD_MS, maxLagMs)) return void (this.#late = undefined);
    if (this.#isImporting() || (await this.#isDataPlaneDown())) this.#lagStart = now;
    if (now - this.#lagStart <= maxLagMs) return;
    const age =
      status.until === undefined
        ? "continuous backup has no recovery point"
        : `the newest recovery point is ${Math.round(Math.abs(now - mark) / 1000)} s ${inFuture ? "in the future" : "old"}`;
    const risk = inFuture ? "the lag is unknown" : "if the data node is lost, so is everything written since";
    this.#late = `${age}: ${risk}. ${status.problem ?? "See docs/guides/backup.md"}`;
  }

  /** Forces a run of the periodic backup job if the stream has a recovery point but no base backup. */
  async ensureBaseBackup(): Promise<void> {
    const { backupJob } = this.settings;
    if (this.status().base !== undefined) this.#forcedRunBackoff = { notBefore: -Infinity, backoffMs: 0 };
    if (!this.#needsBase()) return;
    const jobs = await this.#nomad.listJobs(backupJob);
    const now = this.runtime.now();
    // A clock that steps back must not lengthen the backoff.
    const backoff = this.#forcedRunBackoff;
    backoff.notBefore = Math.min(backoff.notBefore, now + backoff.backoffMs);
    // Check for an active run first, because Nomad ignores prohibit_overlap for a forced run.
    if (jobs.some(({ ParentID, Status }) => ParentID === backupJob && Status !== "dead"))
      this.#forcedRunBackoff.notBefore = now + this.#forcedRunBackoff.backoffMs;
    else if (
      now >= this.#forcedRunBackoff.notBefore &&
      jobs.some(({ ID, Stop }) => ID === backupJob && !Stop) &&
      this.#needsBase()
    ) {
      // Increase the backoff before sending the request, because a run may start even if the response is lost.
      const backoffMs = Math.min(this.#forcedRunBackoff.backoffMs * 2 || FIRST_BACKOFF_MS, MAX_BACKOFF_MS);
      this.#forcedRunBackoff = { notBefore: now + backoffMs, backoffMs };
      await this.#nomad.forcePeriodicRun(backupJob);
      this.runtime.log(`started a run of ${backupJob}: the stream has no base backup`);
    }
  }

  /**
   * Returns whether a base backup should be started: the stream has none, and is advancing. A stalled stream must
   * recover first, because a base backup cannot be linked to it.
   */
  #needsBase(): boolean {
    const { until, base, problem } = this.status();
    return until !== undefined && base === undefined && problem === undefined;
  }

  /**
   * Returns whether a data-plane job is down, which suppresses the lag alert: a restore stops these jobs on purpose,
   * and an outage has its own alerts. A job counts as running if the Nomad request fails.
   */
  async #isDataPlaneDown(): Promise<boolean> {
    const down = async (id: string) =>
      !(await this.#nomad.listJobs(id)).some(({ ID, Status, Stop }) => ID === id && Status === "running" && !Stop);
    return (await Promise.all(this.settings.dataJobs.map((id) => down(id).catch(() => false)))).includes(true);
  }

  /** Returns whether a Convex import explains the backup lag. False if the WAL receiver or object mirror has failed. */
  #isImporting(): boolean {
    const read = (name: string): string | undefined => readTrimmedFile(this.settings.streamsFolder, name);
    return (
      Number(read("import-until")) * 1_000 > this.runtime.now() && !read("problem") && !this.runtime.mirrorProblem()
    );
  }
}
