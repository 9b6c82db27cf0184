/**
 * Frees the disk space that a rehearsed or undone import occupies. Convex never deletes the index rows of replaced
 * tables, so the platform's Convex is erased while nothing uses it, and rebuilt from the move's backup and from legacy.
 */
import { rm } from "node:fs/promises";
import { Duration, Size } from "../../../contracts/units";
import { errorMessage } from "../../../scripts/command/format";
import { pollUntil } from "../../../scripts/command/poll";
import type { StorageUsage } from "../../convex/platform-storage";
import type { DataMoveStepResults } from "../facts";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import { selectSnapshotToImport } from "./archive";
import {
  findEnvFilesWithWrongConvexUrl,
  findNomadWritingToConvexProblems,
  findWritersWithWrongConvexUrl,
  requireUnchangedSincePreflight,
} from "./safety-checks";

/**
 * Size of Convex's Postgres database above which Convex is erased before an import, even if no earlier import
 * completed. A failed import also leaves its rows behind.
 */
const BLOATED_DATABASE = Size.mebibytes(64);
/**
 * Time allowed for Convex to restart after it is erased. Nomad waits ten seconds, or up to five minutes after repeated
 * restarts.
 */
const RESTART_TIMEOUT = Duration.minutes(6);
const POLL_INTERVAL = Duration.seconds(2);

type Variables = ReadonlyMap<string, string>;

/** Decides whether the move may erase the platform's Convex, and whether it does so before importing. */
export function planTargetConvexErasure(
  source: { readonly variables: Variables },
  target: { readonly variables: Variables; readonly imports: readonly string[] },
  verdict: string | undefined,
  { convexDatabaseBytes }: StorageUsage,
): DataMoveStepResults["preflight"]["erasure"] {
  // Erasing the platform's Convex deletes its environment variables, which are secrets and have no backup. Allow it
  // only if they can be restored from identical values in legacy's Convex.
  if (verdict === "pass" || [...target.variables].some(([name, value]) => source.variables.get(name) !== value))
    return undefined;
  return {
    beforeImport: target.imports.length > 0 || convexDatabaseBytes > BLOATED_DATABASE.bytes,
    variables: [...target.variables.keys()],
  };
}

export const CONVEX_NOT_ERASED_NOTICE =
  "The platform's Convex is not erased, because its variables differ from legacy's or an earlier move has completed. The replaced data will still use disk space.";

export const eraseTargetConvexStep: DataMoveStep<"erase"> = {
  id: "erase",
  title: "Erase earlier imports from the platform's Convex",
  phase: "prepare",
  undoAfterRestart: true,
  async run(context) {
    if (!context.fact("preflight").erasure?.beforeImport) return { erased: false };
    await requireUnchangedSincePreflight(context);
    const erased = await eraseTarget(context);
    if (erased) await restoreVariables(context);
    return { erased };
  },
  async undo(context) {
    const { clients, fact, attempts, isTargetLeftInPlace: left } = context;
    if (!fact("preflight").erasure?.beforeImport || attempts("import") > 0 || left()) return;
    // Restore the backup only into an empty Convex: any existing rows may have been written by another client.
    if ((await clients.target.counts()).size > 0) return;
    await deployFunctions(context);
    await restoreVariables(context);
    await clients.target.importFrom(fact("keep-target").file);
  },
};

/**
 * Restores the platform's Convex from its pre-move backup, and frees the import's disk space where that is safe. Leaves
 * Convex unchanged if the import did not finish and another client has written to it.
 */
export async function undoImport(context: DataMoveStepContext): Promise<void> {
  const { clients, fact, optionalFact: maybe, say, settings } = context;
  const kept = fact("keep-target");
  if (!maybe("import") && (await hasRowsOfAnotherClient(context))) {
    say(
      `the platform's Convex has rows that another client wrote, so it was not changed. ` +
        `To discard them and restore its data from before the move: ${settings.commands.import("nomad", kept.file)}`,
    );
    return;
  }
  if (fact("preflight").erasure) {
    if ((await canEraseAndRebuild(context)) && (await eraseTarget(context))) await deployFunctions(context);
    // Restore Convex's environment variables even if this attempt did not erase Convex, because an earlier, interrupted
    // attempt may have erased it.
    await restoreVariables(context);
  }
  await clients.target.importFrom(kept.file);
}

/**
 * Returns whether another client has written rows to the platform's Convex. Without such writes, Convex either equals
 * legacy's snapshot or has no rows beyond its pre-move backup, because imports are atomic. Compares contents, because
 * row counts miss an update in place.
 */
async function hasRowsOfAnotherClient({ clients, fact, file }: DataMoveStepContext): Promise<boolean> {
  const path = file("target-now.zip");
  await clients.target.exportTo(path);
  try {
    const sinceBackup = await clients.snapshots.diff(fact("keep-target").file, path);
    if (sinceBackup.every(({ added, changed }) => added + changed === 0)) return false;
    return (await clients.snapshots.diff(selectSnapshotToImport({ fact }).file, path)).length > 0;
  } finally {
    await rm(path, { force: true });
  }
}

/**
 * Returns whether the nodes and the source of the app's Convex functions are available, which erasing and rebuilding
 * Convex requires. An undo must be able to finish without them.
 */
async function canEraseAndRebuild({ clients, say, signal }: DataMoveStepContext): Promise<boolean> {
  try {
    await clients.storage.usage();
    await clients.app.check();
    return true;
  } catch (error) {
    signal.throwIfAborted();
    say(
      `the platform's Convex is not erased, so the imported data still uses disk space until the next move: ${errorMessage(error)}`,
    );
    return false;
  }
}

export async function deployFunctions({ clients, file }: DataMoveStepContext): Promise<void> {
  const folder = file("app");
  await clients.app.place(folder);
  await clients.target.deploy(folder);
  await rm(folder, { recursive: true, force: true });
}

async function restoreVariables({ clients, fact }: DataMoveStepContext): Promise<void> {
  const names = fact("preflight").erasure?.variables ?? [];
  if (names.length === 0) return;
  const [source, target] = await Promise.all([clients.source.environment(), clients.target.environment()]);
  for (const [name, value] of source)
    if (names.includes(name) && !target.has(name)) await clients.target.setVariable(name, value);
}

/**
 * Erases the platform's Convex, and waits until it has restarted empty.
 * @returns false if it was left alone, because it has an environment variable that could not be restored
 * @throws UserError if it may be in use, or its backup is unusable
 */
async function eraseTarget(context: DataMoveStepContext): Promise<boolean> {
  const { clients, fact, say, signal } = context;
  const [source, target] = await Promise.all([clients.source.environment(), clients.target.environment()]);
  const restorable = fact("preflight").erasure?.variables ?? [];
  if ([...target].some(([name, value]) => !restorable.includes(name) || source.get(name) !== value)) {
    say(CONVEX_NOT_ERASED_NOTICE);
    return false;
  }
  await requireUnusedAndBackedUp(context);
  const filesProblem = await clients.storage.eraseConvex();
  if (filesProblem !== undefined)
    say(`the erased Convex's files still use disk space in the object store: ${filesProblem}`);
  const findProblem = (): Promise<string | undefined> =>
    Promise.all([clients.target.imports(), clients.target.counts()]).then(
      ([imports, counts]) => (imports.length + counts.size > 0 ? "it still has data" : undefined),
      (error: Error) => error.message,
    );
  const problem = await pollUntil(findProblem, (found) => found === undefined, {
    ms: RESTART_TIMEOUT.milliseconds,
    everyMs: POLL_INTERVAL.milliseconds,
    clock: clients.clock,
    signal,
  });
  if (problem !== undefined)
    throw new Error(
      `the platform's Convex has not restarted empty within ${RESTART_TIMEOUT} (${problem}). Fix: check gvfx logs convex, and repeat the command`,
    );
  return true;
}

async function requireUnusedAndBackedUp(context: DataMoveStepContext): Promise<void> {
  const { clients, settings, fact } = context;
  const backup = fact("keep-target").file;
  const { problems: defects } = await clients.snapshots.validate(backup, { filesRequired: false });
  const [owners, { verdict }, files, writers, sourceImports, targetImports] = await Promise.all([
    clients.keys.owners(),
    clients.keys.evidence(),
    findEnvFilesWithWrongConvexUrl(context),
    findWritersWithWrongConvexUrl(context),
    clients.source.imports(),
    clients.target.imports(),
  ]);
  const problems = [...findNomadWritingToConvexProblems(owners, settings), ...files, ...writers];
  if (verdict === "pass") problems.push("Consul records a completed data move, so the platform's Convex may be in use");
  if (targetImports.some((id) => sourceImports.includes(id)))
    problems.push(`${clients.source.address} is the platform's Convex, not legacy's. Fix: correct legacy.convexUrl`);
  if (defects.length > 0)
    problems.push(`${backup}, the only backup of the platform's Convex, is invalid: ${defects[0].what}`);
  if (problems.length > 0) throw createDataMoveRefusalError(problems, "The platform's Convex was not erased.");
}
