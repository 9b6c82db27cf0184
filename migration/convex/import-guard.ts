/** Checks that the nodes have enough disk space before `gvfx data import` runs. */
import { UserError } from "../../scripts/command/errors";
import type { ConvexTransferClient } from "../systems/convex-transfer";
import type { SnapshotValidationReport } from "../snapshot/types";
import { describeFreeSpaceReadError, findCapacityProblems, formatCapacity, estimateImportDiskSpace } from "./capacity";
import type { PlatformStorage } from "./platform-storage";
import { computeDataSize, readIndexCountPerTable } from "./size";

interface ImportGuardOptions {
  /** Continue if the nodes cannot be inspected, so that an import is possible while the backup node is down. */
  readonly yes: boolean;
  readonly say: (line: string) => void;
}

/**
 * Checks the nodes' disk space for a snapshot, and warns if the import may break the backup's WAL chain.
 * @returns the id of the current WAL stream, if there is one
 * @throws UserError if a disk would fill, or its free space cannot be read
 */
export async function requireImportCapacity(
  storage: PlatformStorage,
  instance: Pick<ConvexTransferClient, "imports" | "system">,
  { tables, files }: SnapshotValidationReport,
  { yes, say }: ImportGuardOptions,
): Promise<string | undefined> {
  // Skip the disk space check if an import is already running: it is too late to refuse it, and the space that it has
  // used would be counted twice.
  if ((await instance.imports()).some(({ state }) => state === "in_progress")) return undefined;
  const size = computeDataSize(tables, files, await readIndexCountPerTable(instance));
  const inspected = await Promise.all([storage.usage(), storage.backupState()]).catch((error: Error) => {
    if (!yes)
      throw new UserError(
        `Nothing was imported: ${describeFreeSpaceReadError(error)}; or add --yes to import without checking the disk space`,
      );
    say(describeFreeSpaceReadError(error));
  });
  if (!inspected) return undefined;
  const [usage, { stream }] = inspected;
  const capacity = estimateImportDiskSpace(size, usage);
  const problems = findCapacityProblems(capacity);
  if (problems.length > 0) throw new UserError(`Nothing was imported: ${problems.join("\n")}`);
  for (const line of formatCapacity(capacity)) say(line);
  return stream;
}
