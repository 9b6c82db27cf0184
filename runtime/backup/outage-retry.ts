/**
 * Retries a failed backup or test restore (rehearsal) as soon as an outage or a reboot is over, without waiting for its
 * next scheduled run.
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { REHEARSAL_JOB } from "../../contracts/backup-rehearsal";
import type { MirrorSettings } from "./mirror-settings";
import type { NomadClient } from "../shared/nomad";
import type { StreamStatus } from "./supervisor";

const SUBJECTS = ["backup", "rehearsal"] as const;
/** Name prefix of the files on the backup volume that mark a failed run. Earlier releases use the same prefix. */
const FAILURE_FILE_PREFIX = "paged-";

export function recordRunOutcome(volume: string, subject: "backup" | `rehearsal-${string}`, hasFailed: boolean): void {
  const file = join(volume, FAILURE_FILE_PREFIX + subject);
  try {
    if (hasFailed) writeFileSync(file, "");
    else rmSync(file, { force: true });
  } catch {
    // With a broken volume, the run is left to the schedule.
  }
}

export class FailedBackupRunRetrier {
  /**
   * The jobs (backup, test restore) that have not been checked for a failed run since the continuous backup recovered.
   */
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
    // If the continuous backup has no base backup yet, skip the retry: a new backup and test restore start anyway.
    if (problem !== undefined || base === undefined) {
      this.#unchecked = problem === undefined ? [] : [...SUBJECTS];
      return;
    }
    if (this.#unchecked.length === 0) return;
    const [subject] = this.#unchecked;
    const job = subject === "backup" ? backupJob : REHEARSAL_JOB;
    const jobs = await this.nomad.listJobs(job);
    const runs = jobs.filter(({ ParentID }) => ParentID === job);
    // Wait for an active run to end, because Nomad ignores prohibit_overlap for a forced run.
    if (runs.some(({ Status }) => Status !== "dead")) return;
    this.#unchecked.shift();
    const hasFailed =
      Object.values(runs.at(-1)?.JobSummary?.Summary ?? {}).some(({ Complete }) => Complete === 0) ||
      readdirSync(dirname(streamsFolder)).some((name) => name.startsWith(FAILURE_FILE_PREFIX + subject));
    if (!hasFailed || !jobs.some(({ ID, Stop }) => ID === job && !Stop)) return;
    await this.nomad.forcePeriodicRun(job);
    this.log(`started a run of ${job}: the last one failed`);
  }
}
