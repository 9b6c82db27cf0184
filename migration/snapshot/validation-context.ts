/** State shared by the checks of a snapshot, and a zip member reader that records corruption as a problem. */
import type { OpenedZipArchive, ArchiveMember } from "./archive";
import { LineTooLong } from "./lines";
import type { ProblemCollector } from "./problems";
import { SnapshotError } from "./types";

/** State and options shared by all steps of a snapshot's validation. */
export interface ValidationContext {
  readonly archive: OpenedZipArchive;
  readonly problems: ProblemCollector;
  readonly signal: AbortSignal | undefined;
  readonly acceptMixedNumbers: boolean;
  /** Reports progress, in uncompressed bytes read. */
  readonly advance: (bytes: number) => void;
}

export const MODIFIED_SNAPSHOT_ADVICE =
  "Export again; a snapshot that was changed by hand or by a JSON tool must not be imported";

/**
 * Runs `read` on a zip member. Corruption is recorded as a problem instead of thrown, so that validation continues with
 * the next member.
 */
export async function readMemberOrReportCorruption<T>(
  { problems, signal }: ValidationContext,
  member: ArchiveMember,
  read: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (signal?.aborted) throw error;
    if (error instanceof SnapshotError) problems.add(member.name, error.problem);
    else if (error instanceof LineTooLong)
      problems.add(member.name, { place: member.name, what: error.message, fix: MODIFIED_SNAPSHOT_ADVICE });
    else throw error;
    return undefined;
  }
}
