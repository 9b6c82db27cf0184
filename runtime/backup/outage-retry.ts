/** Repeats a failed backup or rehearsal once an outage or a reboot is over, instead of leaving it to the schedule. */
import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { REHEARSAL_JOB } from "../../contracts/backup-rehearsal";
import type { MirrorSettings } from "./mirror-settings";
import type { NomadClient } from "../shared/nomad";
import { PAGED_FILE_PREFIX } from "./paged-failure";
import type { StreamStatus } from "./supervisor";

const SUBJECTS = ["backup", "rehearsal"] as const;

export class OutageRetry {
  /** The jobs whose last run has not been checked since the stream recovered. */
  #unchecked = [...SUBJECTS];

  constructor(
    private readonly settings: Pick<MirrorSettings, "streamsFolder" | "backupJob">,
    private readonly nomad: Pick<NomadClient, "listJobs" | "forcePeriodicRun">,
    private readonly readStream: () => StreamStatus,
    private readonly log: (message: string) => void,
  ) {}

  async retryIfDue(): Promise<void> {
    const { backupJob, streamsFolder } = this.settings;
    const { problem, base } = this.readStream();
    // A stream without a base backup gets a run and a rehearsal anyway.
    if (problem !== undefined || base === undefined) {
      this.#unchecked = problem === undefined ? [] : [...SUBJECTS];
      return;
    }
    if (this.#unchecked.length === 0) return;
    const [subject] = this.#unchecked;
    const job = subject === "backup" ? backupJob : REHEARSAL_JOB;
    const jobs = await this.nomad.listJobs(job);
    const runs = jobs.filter(({ ParentID }) => ParentID === job);
    // Nomad ignores prohibit_overlap for a forced run.
    if (runs.some(({ Status }) => Status !== "dead")) return;
    this.#unchecked.shift();
    const hasFailed =
      Object.values(runs.at(-1)?.JobSummary?.Summary ?? {}).some(({ Complete }) => Complete === 0) ||
      readdirSync(dirname(streamsFolder)).some((name) => name.startsWith(PAGED_FILE_PREFIX + subject));
    if (!hasFailed || !jobs.some(({ ID, Stop }) => ID === job && !Stop)) return;
    await this.nomad.forcePeriodicRun(job);
    this.log(`started a run of ${job}: the last one failed`);
  }
}
