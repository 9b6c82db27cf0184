/** Starts a test restore (rehearsal) as soon as a base backup is stored, or the operator requests one. */
import { statSync } from "node:fs";
import { dirname, join } from "node:path";
import { REHEARSAL_DUE_FILE, REHEARSAL_JOB, REHEARSED_FILE_PREFIX } from "../../contracts/backup-rehearsal";
import type { MirrorSettings } from "./mirror-settings";
import type { NomadClient } from "../shared/nomad";
import { readCurrentBackupStream, readTrimmedFile } from "./stream-files";

/** Test restores to start per new base backup or operator request: one per restic repository, local and off-site. */
const RUNS_PER_CAUSE = 2;

export class RestoreRehearsalStarter {
  #base: string | undefined;
  #requestedAt: number | undefined;
  #runsForBase = 0;
  #runsForRequest = 0;

  constructor(
    private readonly settings: Pick<MirrorSettings, "streamsFolder" | "backupJob">,
    private readonly nomad: Pick<NomadClient, "listJobs" | "forcePeriodicRun">,
    private readonly log: (message: string) => void,
  ) {}

  async startIfDue(): Promise<void> {
    this.#updatePendingRuns();
    if (this.#runsForBase <= 0 && this.#runsForRequest <= 0) return;
    // List the runs of both the backup and the rehearsal job, whose ids share a prefix, and wait for them to end: Nomad
    // ignores prohibit_overlap for a forced run, and a backup run may be pruning the repository.
    const jobs = await this.nomad.listJobs(this.settings.backupJob);
    if (jobs.some(({ ParentID, Status }) => ParentID && Status !== "dead")) return;
    if (!jobs.some(({ ID, Stop }) => ID === REHEARSAL_JOB && !Stop)) return;
    this.#runsForBase -= 1;
    this.#runsForRequest -= 1;
    await this.nomad.forcePeriodicRun(REHEARSAL_JOB);
    this.log(`started a run of ${REHEARSAL_JOB}`);
  }

  #updatePendingRuns(): void {
    const { streamsFolder } = this.settings;
    const volume = dirname(streamsFolder);
    const stream = readCurrentBackupStream(streamsFolder);
    const base = stream && readTrimmedFile(stream.folder, "base");
    const rehearsedBase = readTrimmedFile(volume, `${REHEARSED_FILE_PREFIX}local`)?.split(" ")[1];
    if (base === undefined || base === rehearsedBase) this.#runsForBase = 0;
    else if (base !== this.#base) this.#runsForBase = RUNS_PER_CAUSE;
    this.#base = base;

    const requestedAt = statSync(join(volume, REHEARSAL_DUE_FILE), { throwIfNoEntry: false })?.mtimeMs;
    if (requestedAt !== undefined && requestedAt !== this.#requestedAt) this.#runsForRequest = RUNS_PER_CAUSE;
    this.#requestedAt = requestedAt;
  }
}
