/** Watches the current stream: publishes its status, pages for a broken WAL chain or a late mark, and starts its base backup. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { sendAlert, type Secrets } from "../guardian/destination";
import { call, describe, parsed } from "../guardian/http";
import type { MirrorSettings } from "./mirror-settings";
import type { NomadAccess } from "./run";
import { currentStream, readValue, replaceFile } from "./stream-files";

const TICK_MS = 1_000;
/** After a failure. Also within the rate limits of the alert destinations. */
const RETRY_MS = 5_000;
/** STREAM_REPORT_SECONDS of contracts/backup-stream.ts. */
export const REPORT_MS = 10_000;
/** Shorter than REPORT_MS, so that one lost request costs one report. */
const NOMAD_TIMEOUT_MS = 5_000;
/** A healthy mark is a few seconds old. */
const STALLED_MS = 10_000;
/** From the end of a forced run that left no base backup to the next one. It doubles each time. */
const FIRST_BACKOFF_MS = 60_000;
/** By then the job's own schedule has tried again. */
const LONGEST_BACKOFF_MS = 1_800_000;
/** In the streams' folder: what has been paged, for the next process. */
const ALERTED_FILE = "alerted.json";

export interface StreamStatus {
  reportedAt?: string;
  stream?: string;
  until?: string;
  base?: string;
  problem?: string;
  brokenAt?: string;
  broken?: string;
}

export interface JobStub {
  ID: string;
  ParentID: string;
  Status: string;
  Stop: boolean;
}

export interface Access {
  nomad: NomadAccess;
  alertSecrets: Secrets;
}

export interface Runtime {
  now: () => number;
  log: (message: string) => void;
  mirrorProblem: () => string | undefined;
}

interface SentAlerts {
  brokenAt?: string;
  late?: boolean;
}

export class Supervisor {
  #published = { at: -Infinity, phase: "" };
  #force = { notBefore: -Infinity, backoffMs: 0 };
  #alerted: SentAlerts | undefined;
  /** Both alerts write one file, in turn. */
  #saving = Promise.resolve();
  /** The lag counts from here at the earliest: the start of this process, the newest mark, or the data plane's downtime. */
  #excusedUntil: number;

  constructor(
    private readonly settings: MirrorSettings,
    private readonly access: Access,
    private readonly runtime: Runtime,
  ) {
    this.#excusedUntil = runtime.now();
  }

  /** Each duty has its own loop, so that an outage of Nomad delays no alert, nor the reverse. */
  async run(): Promise<void> {
    await Promise.all([
      this.#repeat("the status cannot be published", () => this.publish()),
      this.#repeat("the broken WAL chain cannot be alerted", () => this.alertBreak()),
      this.#repeat("the lag cannot be alerted", () => this.alertLag()),
      this.#repeat("the base backup cannot be started", () => this.ensureBase()),
    ]);
  }

  status(): StreamStatus {
    const { streamsFolder } = this.settings;
    const now = this.runtime.now();
    const [, brokenAt, broken] = /^(\S+)\s*(.*)/.exec(readValue(streamsFolder, "broken") ?? "") ?? [];
    const common = { reportedAt: new Date(now).toISOString(), brokenAt, broken };
    const stream = currentStream(streamsFolder);
    const receiverProblem = readValue(streamsFolder, "problem");
    if (!stream) return { ...common, problem: receiverProblem ?? "no stream has begun: see the log of the task wal" };
    const time = parsed(readValue(stream.folder, "mark.json") ?? "")?.time;
    const until = Number.isNaN(Date.parse(time)) ? undefined : time;
    const ended = readValue(stream.folder, "ended");
    const stalled = (at: string | undefined) => !(now - Date.parse(at ?? "") <= STALLED_MS);
    let problem =
      receiverProblem ?? (ended === undefined ? this.runtime.mirrorProblem() : `the stream has ended: ${ended}`);
    if (stalled(until))
      problem ??= stalled(readValue(stream.folder, "objects-until"))
        ? "objects are still being downloaded: see the log of the task mirror"
        : "WAL is not being received: see the log of the task wal";
    return { ...common, stream: stream.id, until, base: readValue(stream.folder, "base"), problem };
  }

  /** Writes the Nomad variable when it is due, and at once when a stream begins, gets its first mark or gets a base. */
  async publish(): Promise<void> {
    const { namespace, statusVariable } = this.settings;
    const status = this.status();
    const phase = JSON.stringify([status.stream, status.until !== undefined, status.base, status.brokenAt]);
    const at = this.runtime.now();
    if (phase === this.#published.phase && Math.abs(at - this.#published.at) < REPORT_MS) return;
    await this.#nomad("PUT", `var/${statusVariable}`, {
      body: { Namespace: namespace, Path: statusVariable, Items: status },
    });
    this.#published = { at, phase };
  }

  /** The receiver records only unexpected breaks: neither the first stream nor one after a restore. */
  async alertBreak(): Promise<void> {
    const status = this.status();
    if (status.brokenAt === undefined || status.brokenAt === this.#readAlerted().brokenAt) return;
    await this.#alert(
      "critical",
      `the WAL chain broke at ${status.brokenAt}: ${status.broken}. Newer writes cannot be restored until the next base backup, which starts by itself. See docs/guides/backup.md`,
      status,
    );
    await this.#recordAlerted({ brokenAt: status.brokenAt });
  }

  async alertLag(): Promise<void> {
    const { maxLagMs } = this.settings;
    const status = this.status();
    const now = this.runtime.now();
    const mark = status.until === undefined ? -Infinity : Date.parse(status.until);
    this.#excusedUntil = Math.max(this.#excusedUntil, mark);
    if (this.#readAlerted().late) {
      if (now - mark > Math.min(STALLED_MS, maxLagMs)) return;
      await this.#alert("info", "continuous backup has caught up", status);
      return this.#recordAlerted({ late: false });
    }
    if (now - this.#excusedUntil <= Math.min(STALLED_MS, maxLagMs)) return;
    if (await this.#dataPlaneDown()) this.#excusedUntil = now;
    if (now - this.#excusedUntil <= maxLagMs) return;
    const age =
      status.until === undefined
        ? "continuous backup has no recovery point"
        : `the newest recovery point is ${Math.round((now - mark) / 1000)} s old`;
    await this.#alert(
      "critical",
      `${age}: if the data node is lost, so is everything written since. ${status.problem ?? "See docs/guides/backup.md"}`,
      status,
    );
    await this.#recordAlerted({ late: true });
  }

  /** Forces a run of the periodic job for a stream that has a mark but no base backup. */
  async ensureBase(): Promise<void> {
    const { backupJob } = this.settings;
    if (this.status().base !== undefined) this.#force = { notBefore: -Infinity, backoffMs: 0 };
    if (!this.#needsBase()) return;
    const jobs = await this.#jobs(backupJob);
    const now = this.runtime.now();
    // A forced run ignores prohibit_overlap.
    if (jobs.some(({ ParentID, Status }) => ParentID === backupJob && Status !== "dead"))
      this.#force.notBefore = now + this.#force.backoffMs;
    else if (
      now >= this.#force.notBefore &&
      jobs.some(({ ID, Stop }) => ID === backupJob && !Stop) &&
      this.#needsBase()
    ) {
      // Counted before the request: a run may start although no response arrives.
      const backoffMs = Math.min(this.#force.backoffMs * 2 || FIRST_BACKOFF_MS, LONGEST_BACKOFF_MS);
      this.#force = { notBefore: now + backoffMs, backoffMs };
      await this.#nomad("POST", `job/${backupJob}/periodic/force`);
      this.runtime.log(`started a run of ${backupJob}: the stream has no base backup`);
    }
  }

  /** A stream that does not advance could not be joined by a base backup. */
  #needsBase(): boolean {
    const { until, base, problem } = this.status();
    return until !== undefined && base === undefined && problem === undefined;
  }

  /** A restore stops the data plane on purpose, and an outage of it has its own alerts. Without Nomad's word, it counts as running. */
  async #dataPlaneDown(): Promise<boolean> {
    const down = async (id: string) =>
      !(await this.#jobs(id)).some(({ ID, Status, Stop }) => ID === id && Status === "running" && !Stop);
    return (await Promise.all(this.settings.dataJobs.map((id) => down(id).catch(() => false)))).includes(true);
  }

  #readAlerted(): SentAlerts {
    return (this.#alerted ??= parsed(readValue(this.settings.streamsFolder, ALERTED_FILE) ?? "") ?? {});
  }

  /** Memory first: a full disk must not repeat the page. */
  async #recordAlerted(change: SentAlerts): Promise<void> {
    this.#alerted = { ...this.#readAlerted(), ...change };
    const file = join(this.settings.streamsFolder, ALERTED_FILE);
    this.#saving = this.#saving
      .then(() => replaceFile(file, [Buffer.from(JSON.stringify(this.#alerted))]))
      .catch((error) => this.runtime.log(`a restart will repeat the alert: ${describe(error)}`));
    await this.#saving;
  }

  async #alert(severity: string, summary: string, status: StreamStatus): Promise<void> {
    const { environment, namespace, alerts } = this.settings;
    await sendAlert(alerts, this.access.alertSecrets, {
      ...status,
      source: "gvfx-backup-stream",
      environment,
      namespace,
      at: new Date(this.runtime.now()).toISOString(),
      kind: "backup",
      severity,
      summary,
    });
    this.runtime.log(`alerted: ${summary}`);
  }

  async #jobs(prefix: string): Promise<JobStub[]> {
    return JSON.parse(await this.#nomad("GET", "jobs", { query: { prefix } }));
  }

  async #nomad(
    method: string,
    path: string,
    { query, body }: { query?: Record<string, string>; body?: unknown } = {},
  ): Promise<string> {
    const { socketPath, address, token } = this.access.nomad;
    const url = `${socketPath ? "http://nomad" : address}/v1/${path}?${new URLSearchParams({ namespace: this.settings.namespace, ...query })}`;
    const { status, text } = await call(url, {
      method,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
      socketPath,
      timeoutMs: NOMAD_TIMEOUT_MS,
    });
    if (status !== 200)
      throw new Error(
        `Nomad answered ${status} to ${method} ${path}${status === 403 ? ". Fix: deploy foundation, which grants that to the job" : ""}`,
      );
    return text;
  }

  async #repeat(failure: string, duty: () => Promise<void>): Promise<never> {
    for (let logged: string | undefined; ;) {
      const problem = await duty().then(() => undefined, describe);
      if (problem !== undefined && problem !== logged) this.runtime.log(`${failure}: ${problem}`);
      logged = problem;
      await sleep(problem === undefined ? TICK_MS : RETRY_MS);
    }
  }
}
