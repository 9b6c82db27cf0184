/** The scripts that a restore runs on a node for the services' volumes. */
import { loadShellScript } from "../../../../constructs/shell-script";
import { NOT_RESTORED_FILE } from "../../../../contracts/service-volumes";
import { sh } from "../../../../contracts/shell";
import { BACKUP_DISK_RESERVE } from "../../../../contracts/volumes";
import { wrapRemoteShellScript } from "../node/shell";
import { LIST_VOLUME_PROCESSES_SHELL_FUNCTION } from "../plan/node-facts";

/** Returns a script that creates an empty work folder, and fails unless its disk has room for `bytes`. */
export function buildPrepareWorkFolderScript(folder: string, bytes: number): string {
  const mib = Math.ceil(bytes / 2 ** 20) + BACKUP_DISK_RESERVE.mib;
  return wrapRemoteShellScript(sh`rm -rf ${folder}
mkdir -p ${folder}
free=$(df -Pm ${folder} | awk 'NR == 2 { print $4 }')
[ "$free" -ge ${mib} ] || fail "the restore needs ${mib} MiB with the disk's reserve, and $free are free. Fix: free disk space on this node"`);
}

/** Returns a script that replaces a volume, and prints "kept" if it had data, which is then in `kept`. */
export function buildSwapServiceVolumeScript(volume: string, restored: string, kept: string): string {
  const values = { VOLUME: volume, RESTORED: restored, KEPT: kept, NOT_RESTORED_FILE };
  return wrapRemoteShellScript(
    `${LIST_VOLUME_PROCESSES_SHELL_FUNCTION}\n${loadShellScript("scripts/data/restore/volumes/swap-volume.sh", values)}`,
  );
}

/**
 * Returns a script that keeps services from starting on the volumes that a node lacks, until each is restored.
 * @param areOutdated marks the existing volumes too. Their files stay
 */
export function buildMarkNotRestoredScript(volumes: readonly string[], areOutdated: boolean): string {
  return wrapRemoteShellScript(sh`for volume in ${volumes}; do
  if [ -d "$volume" ]; then ${String(areOutdated)} || continue; else mkdir -p "$volume"; chmod 0777 "$volume"; fi
  touch "$volume/${NOT_RESTORED_FILE}"
done`);
}
