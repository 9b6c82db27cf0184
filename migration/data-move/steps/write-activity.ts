/** Verifies that nothing writes to legacy's Convex while the data move copies it. */
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import type { DataMoveClients } from "../clients";
import { requireLegacyWritersStopped } from "./stop-writers";

export const verifyLegacyConvexIdleStep: DataMoveStep<"quiet"> = {
  id: "quiet",
  title: "Verify that writes have stopped",
  phase: "freeze",
  async run({ clients, settings, signal }) {
    const before = await readWriteActivity(clients);
    await clients.clock.wait(settings.quietFor.milliseconds, signal);
    const after = await readWriteActivity(clients);
    const changes = describeActivityChanges(before, after);
    if (changes.length > 0)
      throw createDataMoveRefusalError([
        `legacy's Convex changed within ${settings.quietFor} although worker and API are stopped (${changes.join(", ")}): ` +
          `another client writes, and the move would lose its rows. ` +
          `Find it (the tailnet's other machines, a cron job, Convex's own scheduled functions), stop it, and resume the move`,
      ]);
    if (Object.keys(after.counts).length === 0)
      throw createDataMoveRefusalError([
        "legacy's Convex reports no rows although it had some in the preflight, so the move would copy nothing. Fix: check its log and storage, and resume the move",
      ]);
    return after;
  },
};

interface WriteActivity {
  readonly counts: Readonly<Record<string, number>>;
  readonly newestRun: string | null;
}

async function readWriteActivity({ source }: DataMoveClients): Promise<WriteActivity> {
  const [counts, newestRun] = await Promise.all([source.counts(), source.newestRun()]);
  return { counts: Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1))), newestRun: newestRun ?? null };
}

function describeActivityChanges(before: WriteActivity, after: WriteActivity): string[] {
  const tables = [...new Set([...Object.keys(before.counts), ...Object.keys(after.counts)])].sort();
  return [
    ...tables.flatMap((table) =>
      before.counts[table] === after.counts[table]
        ? []
        : [`${table}: ${before.counts[table] ?? 0} -> ${after.counts[table] ?? 0} rows`],
    ),
    ...(after.newestRun === null || before.newestRun === after.newestRun
      ? []
      : [`an ingestion run began at ${after.newestRun}`]),
  ];
}

/**
 * Checks that the legacy processes are still stopped, and that Convex's row counts and newest ingestion run are
 * unchanged.
 * @throws UserError if the copy may be out of date
 */
export async function requireNoWritesSinceLegacyStopped({
  clients,
  fact,
  settings,
}: DataMoveStepContext): Promise<void> {
  const startOverCommands = `${settings.commands.undo}; then ${settings.commands.move}`;
  await requireLegacyWritersStopped(
    clients,
    `during the freeze: what it writes is not in the copy. Find out what started it, and start over: ${startOverCommands}`,
  );
  const changes = describeActivityChanges(fact("quiet"), await readWriteActivity(clients));
  if (changes.length > 0)
    throw createDataMoveRefusalError([
      `legacy's Convex has changed since it was exported (${changes.join(", ")}): what was written since is not in the copy. Start over: ${startOverCommands}`,
    ]);
}
