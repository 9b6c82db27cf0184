/** Takes a base backup after an import, and checks whether the import broke the WAL chain. */
import { Duration } from "../../contracts/units";
import { errorMessage } from "../../scripts/command/format";
import { pollUntil, type PollOptions } from "../../scripts/command/poll";
import type { PlatformStorage } from "./platform-storage";
import { BASE_BACKUP_BYTES_PER_SECOND } from "./reference-figures";

const POLL_INTERVAL = Duration.seconds(5);
/** Time allowed for a running backup to end and the next to start, in addition to the time for copying the data. */
const BACKUP_OVERHEAD = Duration.minutes(5);
/** Time allowed for the backup stream to receive the import's last WAL. A healthy stream is a few seconds behind. */
const CATCH_UP_TIMEOUT = Duration.minutes(1);

export interface ImportBackupResult {
  /** "intact" if WAL streaming to the backup node continued without a gap from before the import to its end. */
  readonly walChain: "intact" | "broken" | "unknown";
  /** Start time of a stored base backup that began after the import. Null if none could be confirmed. */
  readonly baseBackup: string | null;
  /** Why `baseBackup` is null. */
  readonly reason?: string;
}

/**
 * Requests a base backup, and waits for it if the backup job can be started. Throws only if interrupted, because a
 * failed backup does not make the import fail.
 * @param streamBefore id of the WAL stream before the import
 */
export async function backUpAfterImport(
  storage: PlatformStorage,
  streamBefore: string | undefined,
  polling: Pick<PollOptions, "signal" | "clock">,
): Promise<ImportBackupResult> {
  const everyMs = POLL_INTERVAL.milliseconds;
  let walChain: ImportBackupResult["walChain"] = "unknown";
  try {
    const { now: importEnd } = await storage.backupState();
    const isAfterImport = (time = ""): boolean => Date.parse(time) >= Date.parse(importEnd);
    let request = await storage.requestBaseBackup();

    if (streamBefore !== undefined) {
      const { stream, recoveryPoint } = await pollUntil(
        () => storage.backupState(),
        (state) => state.stream !== streamBefore || isAfterImport(state.recoveryPoint),
        { ...polling, everyMs, ms: CATCH_UP_TIMEOUT.milliseconds },
      );
      if (stream !== streamBefore) walChain = "broken";
      else if (isAfterImport(recoveryPoint)) walChain = "intact";
    }

    const { postgresBytes, objectBytes } = await storage.usage();
    const copyMs = (1_000 * (postgresBytes + objectBytes)) / BASE_BACKUP_BYTES_PER_SECOND;
    let startedRuns = Number(request === "started");
    const { baseBackup, reason = "it has not finished yet" } = await pollUntil(
      async (): Promise<{ readonly baseBackup?: string; readonly reason?: string }> => {
        const { newestBase } = await storage.backupState();
        if (isAfterImport(newestBase)) return { baseBackup: newestBase };
        // Request the base backup again: a backup that began during the import consumed the first request, but lacks
        // the imported data.
        request = await storage.requestBaseBackup();
        if (request === "scheduled")
          return {
            reason: "no run could be started, which needs the operator's Nomad token; the next scheduled run takes it",
          };
        return request === "started" && ++startedRuns > 1 ? { reason: "a run ended without storing one" } : {};
      },
      (seen) => (seen.baseBackup ?? seen.reason) !== undefined,
      { ...polling, everyMs, ms: BACKUP_OVERHEAD.milliseconds + copyMs },
    );
    return baseBackup === undefined ? { walChain, baseBackup: null, reason } : { walChain, baseBackup };
  } catch (error) {
    if (polling.signal?.aborted) throw error;
    return { walChain, baseBackup: null, reason: errorMessage(error) };
  }
}

const WAL_CHAIN_MESSAGES: Readonly<Record<ImportBackupResult["walChain"], string>> = {
  intact: "The WAL chain is intact.",
  broken: "THE WAL CHAIN BROKE during the import: no time between the break and the next base backup can be restored.",
  unknown:
    "Whether the WAL chain is intact is UNKNOWN: it could not be confirmed that the backup received all of the import's WAL.",
};

export const formatPostImportBackupResult = ({ walChain, baseBackup, reason }: ImportBackupResult): string[] => [
  WAL_CHAIN_MESSAGES[walChain],
  baseBackup === null
    ? `NO BASE BACKUP of the imported data is confirmed: ${reason}. Fix: check that gvfx data backups lists one; see docs/guides/backup.md#troubleshooting`
    : `The base backup of ${baseBackup} contains the imported data.`,
];
