/**
 * The per-node restore lock, which keeps concurrent runs from removing each other's work. The lock is a folder in the
 * node's volumesRoot, containing one file named after the owning run's id.
 */
import { quoteIfNeeded, quoteShellWord, sh, shellCode } from "../../../../contracts/shell";
import { RESTORE_CONTAINER_LABEL, wrapRemoteShellScript, SECRETS_FOLDER_PREFIX } from "./shell";
import type { RestoreProblem, RestoreLockOwner } from "../types";

/** One invocation of a command that changes restore data on a node. */
export interface RestoreRun {
  /** Run id of twelve hex digits. It labels the run's containers and secret folders. */
  readonly id: string;
  /** Path of the lock folder on the node. */
  readonly owner: string;
  /** Id of a crashed restore run whose lock this run takes over (`--take-over`), if any. */
  readonly takenOver: string | undefined;
}

/** The line that buildAcquireLockScript prints when it has acquired the lock. */
export const LOCK_ACQUIRED_OUTPUT = "mine";

export function restoreLockFolder(volumesRoot: string): string {
  return `${volumesRoot}/.gvfx-restore-owner`;
}

/** Shell code that prints "owner RUN HOST SINCE" for the run that holds the lock. Requires $owner. */
export const PRINT_LOCK_OWNER_SCRIPT = `for who in "$owner"/*; do [ ! -f "$who" ] || echo "owner \${who##*/} $(cat "$who" 2>/dev/null || true)"; done`;

/** Parses the output of PRINT_LOCK_OWNER_SCRIPT. Returns undefined if no run holds the lock. */
export function parseLockOwner(lines: readonly string[]): RestoreLockOwner | undefined {
  const [, run, host, since] = lines.find((line) => line.startsWith("owner "))?.split(" ") ?? [];
  return run === undefined ? undefined : { run, host: host || "an unknown machine", since: since || "an unknown time" };
}

/**
 * Explains that another run holds the node's lock, and how to take it over if that run is dead.
 * @param owner undefined while the lock is being created or removed
 */
export function describeHeldRestoreLock(
  node: string,
  folder: string,
  owner: RestoreLockOwner | undefined,
): RestoreProblem {
  if (!owner)
    return {
      what: `another restore on ${node} is starting or finishing, or was interrupted as it started`,
      fix: `run this again; if it persists, on ${node}: rmdir ${quoteIfNeeded(folder)}`,
    };
  const { run, host, since } = owner;
  return {
    what: `run ${run} of ${host} has been restoring on ${node} since ${since}, and concurrent restores would delete each other's files`,
    fix: `wait for it; if it is dead (its process on ${host} has exited), repeat this command with --take-over ${run}`,
  };
}

/** Prefixes a script with the run's id, which then labels its containers and secret folders. */
export function prefixScriptWithRunId({ id }: Pick<RestoreRun, "id">, text: string): string {
  return `gvfx_run=${quoteShellWord(id)}\n${text}`;
}

/** Prefixes a script with the run's id and lock path, so that it fails if another run has taken over the lock. */
export function prefixScriptWithLockCheck({ id, owner }: Pick<RestoreRun, "id" | "owner">, text: string): string {
  return prefixScriptWithRunId({ id }, `gvfx_owner=${quoteShellWord(owner)}\n${text}`);
}

/**
 * Returns a script that acquires the lock and prints LOCK_ACQUIRED_OUTPUT, or else prints the holder. A takeover first
 * removes the previous holder's containers and secrets. It then renames the lock file, so only one of two concurrent
 * takeovers succeeds.
 * @param who the operator's host name and the current time
 */
export function buildAcquireLockScript({ id, owner, takenOver }: RestoreRun, who: string): string {
  const take =
    takenOver === undefined
      ? ""
      : sh`if [ -e "$owner/${takenOver}" ]; then
${shellCode(removeRunResourcesCommands(takenOver))}
fi
`;
  const rename = takenOver === undefined ? "" : sh`mv "$owner/${takenOver}" "$owner/${id}" 2>/dev/null || `;
  return wrapRemoteShellScript(sh`owner=${owner}
${shellCode(take)}if ${shellCode(rename)}problem=$(mkdir "$owner" 2>&1); then
  printf '%s\\n' ${who} >"$owner/${id}"
  echo ${LOCK_ACQUIRED_OUTPUT}
else
  [ -d "$owner" ] || fail "the restore lock cannot be created on this node: $problem"
  ${shellCode(PRINT_LOCK_OWNER_SCRIPT)}
fi`);
}

/** Returns a script that releases the lock. It does nothing if another run has taken the lock over. */
export function buildReleaseLockScript({ id, owner }: RestoreRun): string {
  return wrapRemoteShellScript(
    `if rm ${quoteShellWord(`${owner}/${id}`)} 2>/dev/null; then rmdir ${quoteShellWord(owner)}; fi`,
  );
}

function removeRunResourcesCommands(run: string): string {
  return sh`docker ps --all --quiet --filter label=${RESTORE_CONTAINER_LABEL}=${run} | xargs -r docker rm --force >/dev/null
rm -rf ${SECRETS_FOLDER_PREFIX}${run}.*`;
}

/** Returns a script that removes the containers and secrets of only the given restore runs. */
export function buildRestoreRunCleanupScript(runs: readonly string[]): string {
  return wrapRemoteShellScript(runs.map(removeRunResourcesCommands).join("\n"));
}
