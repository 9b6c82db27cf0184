/** The read-only script that inspects a node before a restore, and the parser for its output. */
import { loadShellScript } from "../../../../constructs/shell-script";
import { quoteShellWord, shellCode } from "../../../../contracts/shell";
import { LOCAL_REPOSITORY, BACKUP_MOUNT } from "../../../../contracts/backup";
import { JOBS } from "../../../../contracts/services";
import { hostVolume } from "../../../../contracts/volumes";
import { restoreLockFolder, parseLockOwner, PRINT_LOCK_OWNER_SCRIPT } from "../node/owner";
import { parseRestoreRecord, PRINT_RESTORE_RECORD_SCRIPT } from "../verify/record";
import { RESTORE_CONTAINER_LABEL, wrapRemoteShellScript } from "../node/shell";
import {
  RESTORE_FOLDER_PREFIX,
  RESTORED_VOLUMES,
  type NodeFacts,
  type RestoreFolderFacts,
  type VolumeFacts,
} from "../types";

/** Programs that the restore scripts need on a node, in addition to the basic POSIX utilities. */
const REQUIRED_PROGRAMS = ["docker", "tar", "sha256sum", "find", "df", "awk", "base64", "findmnt"] as const;

/**
 * File that marks a folder as created by a restore, and holds its state: "unfinished", "proven" (verified) or "damaged"
 * (verified with `--accept-damage`).
 */
export const RESTORE_STATE_FILE = "gvfx-restore";
/** Infix in the name of a volume's pre-restore data: `<volume>.before-restore-<timestamp>`. */
export const PRE_RESTORE_FOLDER_INFIX = ".before-restore-";
/** Infix in the name of the data that `--undo` replaced: `<volume>.undone-<timestamp>`. */
export const UNDONE_RESTORE_FOLDER_INFIX = ".undone-";
/**
 * File in a restore's folder that holds the time at which the restored volumes began to replace the live ones. It
 * exists from before the first volume is renamed until after the last.
 */
export const SWAP_TIMESTAMP_FILE = "stamp";
/** Marker file in a node's volumesRoot that exists while an undo is in progress. */
export const UNDO_IN_PROGRESS_MARKER_FILE = ".gvfx-restore-undo";

/**
 * Shell code that prints "begun FOLDER" for each restore that was interrupted while replacing the live volumes, and
 * "undoing" for an interrupted `--undo`. Requires $root.
 */
export const PRINT_UNFINISHED_VOLUME_SWAPS_SCRIPT = `for half in "$root"/${RESTORE_FOLDER_PREFIX}*/${SWAP_TIMESTAMP_FILE}; do [ ! -e "$half" ] || echo "begun \${half%/*}"; done
[ ! -e "$root/${UNDO_IN_PROGRESS_MARKER_FILE}" ] || echo undoing`;

/** Returns a script that reports any restore or `--undo` that was interrupted while replacing the live volumes. */
export function buildListUnfinishedVolumeSwapsScript(volumesRoot: string): string {
  return wrapRemoteShellScript(`root=${quoteShellWord(volumesRoot)}\n${PRINT_UNFINISHED_VOLUME_SWAPS_SCRIPT}`);
}

/** Returns the path of the restic repository on a node. */
export function resticRepositoryFolder(volumesRoot: string): string {
  return `${volumesRoot}/${hostVolume(JOBS.backup)}${LOCAL_REPOSITORY.slice(BACKUP_MOUNT.length)}`;
}

/**
 * Defines the shell function users_of(), which lists the containers and processes that mount a volume. Processes are
 * found through mountinfo, which identifies a bind mount by its device and its path in that file system, regardless of
 * the mount point.
 */
export const LIST_VOLUME_PROCESSES_SHELL_FUNCTION = `users_of() {
  docker ps --filter "volume=$1" --format 'container {{.Names}}' 2>/dev/null || true
  [ -d "$1" ] || return 0
  at=$(findmnt --noheadings --first-only --output TARGET --target "$1")
  within=$(findmnt --noheadings --first-only --output FSROOT --target "$1")
  device=$(findmnt --noheadings --first-only --output MAJ:MIN --target "$1" | tr -d ' ')
  # grep continues if a process exits during the scan.
  grep -lF " $device $(printf '%s/%s' "\${within%/}" "\${1#"\${at%/}"/}") " /proc/[0-9]*/mountinfo 2>/dev/null | sed 's|^/proc/\\([0-9]*\\)/.*|process \\1|' || true
}`;

/**
 * Returns the script that prints a node's facts for parseNodeFacts.
 * @param images references of the images that a restore needs
 */
export function buildInspectNodeScript(volumesRoot: string, images: readonly string[]): string {
  return wrapRemoteShellScript(
    loadShellScript("scripts/data/restore/plan/inspect-node.sh", {
      VOLUMES_ROOT: volumesRoot,
      PROGRAMS: REQUIRED_PROGRAMS,
      REPOSITORY_CONFIG: `${resticRepositoryFolder(volumesRoot)}/config`,
      DEFINE_USERS_OF: shellCode(LIST_VOLUME_PROCESSES_SHELL_FUNCTION),
      VOLUMES: RESTORED_VOLUMES,
      IMAGES: images,
      RESTORE_PREFIX: RESTORE_FOLDER_PREFIX,
      STATE_FILE: RESTORE_STATE_FILE,
      PRINT_RECORD: shellCode(PRINT_RESTORE_RECORD_SCRIPT),
      PRINT_UNFINISHED_SWAPS: shellCode(PRINT_UNFINISHED_VOLUME_SWAPS_SCRIPT),
      BEFORE_RESTORE: PRE_RESTORE_FOLDER_INFIX,
      UNDONE: UNDONE_RESTORE_FOLDER_INFIX,
      LOCK_FOLDER: restoreLockFolder(volumesRoot),
      PRINT_LOCK_OWNER: shellCode(PRINT_LOCK_OWNER_SCRIPT),
      CONTAINER_LABEL: RESTORE_CONTAINER_LABEL,
    }),
  );
}

/** Parses the output of buildInspectNodeScript. @throws Error if the output is malformed */
export function parseNodeFacts(name: string, volumesRoot: string, lines: readonly string[]): NodeFacts {
  const values = (word: string): string[] =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
  const freeBytes = Number(values("free")[0] ?? NaN);
  if (!Number.isSafeInteger(freeBytes))
    throw new Error(`${name} did not report its free space; it printed: ${lines.slice(0, 3).join(" / ") || "nothing"}`);
  const [mounted, users] = [values("mounted"), values("user")];
  return {
    name,
    volumesRoot,
    freeBytes,
    missingPrograms: [...new Set(values("missing"))],
    missingImages: values("image"),
    hasRepository: lines.includes("repository"),
    volumes: values("volume").map((line): VolumeFacts => {
      const [volume, state] = line.split(" ");
      const usedBy = users.filter((user) => user.startsWith(`${volume} `)).map((user) => user.slice(volume.length + 1));
      return {
        name: volume,
        path: `${volumesRoot}/${volume}`,
        state: state as VolumeFacts["state"],
        mountPoint: mounted.includes(volume),
        usedBy,
      };
    }),
    // Ignore folders without a state file: no restore created them.
    restored: values("restored").flatMap((line): RestoreFolderFacts[] => {
      const [state, path] = line.split(" ");
      if (state !== "unfinished" && state !== "proven" && state !== "damaged") return [];
      const short = path.slice(path.lastIndexOf(RESTORE_FOLDER_PREFIX) + RESTORE_FOLDER_PREFIX.length);
      const record =
        state !== "unfinished"
          ? parseRestoreRecord(
              short,
              values("record")
                .find((each) => each.startsWith(`${path} `))
                ?.slice(path.length + 1),
            )
          : undefined;
      return [{ path, shortId: short, state, begun: values("begun").includes(path), ...(record ? { record } : {}) }];
    }),
    keptAside: values("aside"),
    undoing: lines.includes("undoing"),
    owner: parseLockOwner(lines),
    restoreContainers: values("restoring").filter((container) => !values("owned").includes(container)),
  };
}
