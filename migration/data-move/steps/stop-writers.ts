/** The step that stops the legacy worker and API, and checks that they stay stopped. */
import { pollUntil } from "../../../scripts/command/poll";
import { createDataMoveRefusalError, type DataMoveStep } from "../step";
import {
  requireUnchangedSincePreflight,
  findEnvFilesWithWrongConvexUrl,
  requireLegacyWritersRunning,
  startLegacyWriters,
  findWritersWithWrongConvexUrl,
} from "./safety-checks";
import type { DataMoveClients } from "../clients";
import { DATABASE_WRITER_PROCESSES } from "../../../scripts/systems/legacy/types";

/**
 * How long to wait before checking that stopped processes stay stopped. A supervisor restarts a process within a second
 * or two.
 */
const SUPERVISOR_RESTART_WAIT_MS = 3_000;
const SUPERVISOR_RESTART_HINT =
  "a supervisor or a cron job restarts it. Fix: disable that, or configure a stop command (legacy.commands.stopWorker, stopApi)";
/**
 * Timeout for the legacy API to become healthy. It normally listens within two seconds, but takes longer on a busy
 * host.
 */
const API_HEALTH_TIMEOUT_MS = 60_000;
const HEALTH_POLL_INTERVAL_MS = 1_000;

export const stopLegacyWorkerAndApiStep: DataMoveStep<"stop"> = {
  id: "stop",
  title: "Stop the legacy worker and API",
  phase: "freeze",
  async run(context) {
    const { clients, signal } = context;
    await requireUnchangedSincePreflight(context);
    // Stop the worker, then the API. Neither depends on the other: the worker sends no requests to the API, and the API
    // does not wait for the worker.
    for (const writer of DATABASE_WRITER_PROCESSES) await clients.host.stop(writer);
    await requireLegacyWritersStopped(clients, `although it was stopped: ${SUPERVISOR_RESTART_HINT}`);
    await clients.clock.wait(SUPERVISOR_RESTART_WAIT_MS, signal);
    await requireLegacyWritersStopped(clients, `again: ${SUPERVISOR_RESTART_HINT}`);
    return {};
  },
  async undo(context) {
    const { clients, optionalFact: maybe, say, signal, settings } = context;
    const running = maybe("preflight")?.running ?? [];
    // A later undo step empties the platform's Convex, so no env file may still point at it.
    const files = await findEnvFilesWithWrongConvexUrl(context);
    if (files.length > 0)
      throw createDataMoveRefusalError(files, `Nothing was started. Then resume: ${settings.commands.undo}`);
    // Close the ingestion runs that were interrupted when the move stopped the worker. Legacy's own Convex still shows
    // them as running, which would block ingestion for half an hour.
    if ((await clients.host.inspect()).writers.worker.running === undefined)
      await clients.source
        .closeRuns()
        .catch((error: Error) => say(`could not close the ingestion runs still marked as running: ${error.message}`));
    // If trading must stay halted after the undo, enable the kill switch in legacy's own database before restarting the
    // legacy processes, because it may be off in that database.
    const halt = context.rewindHalt();
    if (halt) await clients.trades.enableKillSwitch(halt);
    await startLegacyWriters(context, running);
    if (running.includes("api")) await waitForHealthyApi(clients, signal);
    await requireLegacyWritersRunning(clients, running);
    const writers = await findWritersWithWrongConvexUrl(context);
    if (writers.length > 0) throw createDataMoveRefusalError(writers, `Then resume: ${settings.commands.undo}`);
  },
};

/**
 * Throws unless the legacy worker and API are stopped, and nothing responds on the API's port.
 * @param when the text that follows "the legacy worker … runs" in the error message
 */
export async function requireLegacyWritersStopped({ host, api }: DataMoveClients, when: string): Promise<void> {
  const { writers } = await host.inspect();
  const alive = DATABASE_WRITER_PROCESSES.flatMap((writer) => {
    const { running, foreign } = writers[writer];
    return [...(running ? [running] : []), ...foreign].map(
      ({ pid, args }) => `the legacy ${writer} (process ${pid}, "${args}") runs ${when}`,
    );
  });
  if (alive.length > 0) throw createDataMoveRefusalError(alive);
  const responds = await api.healthy().then(
    () => true,
    () => false,
  );
  if (responds)
    throw createDataMoveRefusalError([
      `no process of the legacy API runs on its host, but its port still responds: another program serves it, and may write. Find out which program listens there`,
    ]);
}

export async function waitForHealthyApi({ api, clock }: DataMoveClients, signal: AbortSignal): Promise<void> {
  const problem = await pollUntil(
    () =>
      api.healthy().then(
        () => undefined,
        (error: Error) => error.message,
      ),
    (wrong) => wrong === undefined,
    { ms: API_HEALTH_TIMEOUT_MS, everyMs: HEALTH_POLL_INTERVAL_MS, clock, signal },
  );
  if (problem !== undefined)
    throw new Error(
      `the legacy API is not healthy after ${API_HEALTH_TIMEOUT_MS / 1_000} s (${problem}). Fix: check backend-api.log on the legacy host, and retry`,
    );
}
