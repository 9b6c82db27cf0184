/**
 * `gvfx drill data-plane`: restarts Postgres, MinIO and Convex in turn under API, read and write load, and checks that
 * the load resumes and that no acknowledged write is lost.
 */
import { JOBS, listDeployedJobNames } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import type { HeldClaim } from "../../procedure/claims";
import { errorMessage } from "../../command/format";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import type { CheckResult, AcceptanceMeasurement } from "../../health/acceptance/result";
import { waitUntilNoProblems } from "./convergence";
import { preconditionFailureOutcome, type DrillOutcome } from "./failover";
import {
  startProbing,
  buildOutageMeasurements,
  buildProbeTimelineLane,
  findFailingTargets,
  type ProbeHistory,
  type ProbeTarget,
} from "./availability-probes";
import type { DrillCluster } from "./cluster";
import { createProgressReporter } from "./progress";

const RESTARTED_JOBS = listDeployedJobNames({}, ({ writes }) => writes === "stores");
/** Time allowed for a restart. Covers Postgres's WAL recovery, MinIO, and Convex, which waits for both. */
const RESTART_TIMEOUT_MS = 120_000;
/** How long the load runs before the first restart, and how long every probe must succeed after each restart. */
const STEADY_STATE_MS = 5_000;
/** A request this slow counts as affected by a restart: a gateway may hold or retry it until Convex is back. */
const DELAYED_REQUEST_MS = 500;
const RESTORE_FIX = "restore from the newest backup (docs/guides/restore.md)";
const UNREADABLE_FIX = `see why Convex does not answer (gvfx why ${JOBS.convex}), then run the drill again`;

/**
 * Runs the data plane drill.
 * @param artefact content of a test file that simulates a trained model. It is stored first, and read back after all
 * restarts
 */
export async function runDataPlaneDrill(
  cluster: DrillCluster,
  artefact: string,
  say: (line: string) => void,
  signal: AbortSignal,
  held?: Pick<HeldClaim, "beginDowntime" | "endDowntime">,
): Promise<DrillOutcome> {
  const { clock, files } = cluster;
  const apiLoad = await cluster.apiLoad();
  const failing = await findFailingTargets([...apiLoad, ...cluster.targets], signal);
  if (failing.length > 0)
    return preconditionFailureOutcome(
      "the platform is healthy before the drill",
      failing.join("; "),
      "resolve that first (gvfx smoke), or wait: a drill needs a healthy platform",
    );
  const stored = new Map<string, string>();
  let number = 0;
  const model = await files.store(artefact);
  // Once store() returns, the write is acknowledged, and the file must remain readable from then on.
  const writer: ProbeTarget = {
    label: "writes",
    async send() {
      const content = `acceptance ${(number += 1)} ${artefact.slice(0, 20)}`;
      stored.set(await files.store(content), content);
    },
  };
  const reader: ProbeTarget = {
    label: "reads of what was written",
    async send() {
      const found = await files.fetch(model);
      if (found !== artefact) throw new Error(found === undefined ? "not found" : "different content");
    },
  };
  const began = clock.now();
  const elapsed = (): number => clock.now() - began;
  const watch = startProbing([...apiLoad, reader, writer, ...cluster.targets], clock, signal);
  const checks: CheckResult[] = [];
  const faults: { from: number; to: number; kind: "fault"; what: string }[] = [];
  let apiOutcome = inconclusiveOutcome(
    `${JOBS.convex} was not restarted`,
    "resolve the failure above, and run it again",
  );
  try {
    await clock.wait(STEADY_STATE_MS);
    for (const job of RESTARTED_JOBS) {
      signal.throwIfAborted();
      const copy = (await cluster.runningAllocations()).find((candidate) => candidate.job === job);
      if (!copy) {
        checks.push({
          id: job,
          title: `${job} is restarted`,
          outcome: failedOutcome("no allocation is running", `see why: gvfx why ${job}`),
        });
        break;
      }
      say(`${job}: restarted on ${copy.node}`);
      await held?.beginDowntime(`restart ${job}`, Duration.ms(RESTART_TIMEOUT_MS + STEADY_STATE_MS));
      const [from, disturbedAt] = [elapsed(), clock.now()];
      await cluster.restartAllocation(copy.id);
      const restartedAt = elapsed();
      const outcome = await waitUntilNoProblems(
        cluster,
        async () => [
          ...((await cluster.runningAllocations()).some((candidate) => candidate.job === job)
            ? []
            : [`${job} does not run`]),
          ...describeUnsteadyTargets(watch.histories, restartedAt),
        ],
        { say, signal, timeoutMs: RESTART_TIMEOUT_MS + STEADY_STATE_MS, disturbedAt },
      );
      checks.push({ id: job, title: `${job} is restarted, and reads and writes continue`, outcome });
      faults.push({ from, to: elapsed(), kind: "fault", what: `${job} restarted` });
      if (job === JOBS.convex) apiOutcome = judgeApiLoad(watch.histories.slice(0, apiLoad.length), from, restartedAt);
      await held?.endDowntime();
      // Skip the remaining restarts if the platform did not recover from this one.
      if (outcome.verdict !== "pass") break;
    }
  } finally {
    watch.stop();
  }
  const watched = await watch.done;
  checks.push(
    { id: "api", title: `the API is under load while ${JOBS.convex} restarts, and recovers`, outcome: apiOutcome },
    {
      id: "acknowledged",
      title: "nothing that was acknowledged is lost",
      outcome: await verifyFiles(cluster, stored, say, signal),
    },
    {
      id: "artefact",
      title: "the artefact stored before the restarts is intact",
      outcome: await files.fetch(model).then(
        (found) =>
          found === artefact
            ? passedOutcome(`${artefact.length} characters`)
            : failedOutcome("the stored artefact is missing or differs", RESTORE_FIX),
        (error: unknown) =>
          inconclusiveOutcome(`the stored artefact could not be read: ${errorMessage(error)}`, UNREADABLE_FIX),
      ),
    },
  );
  checks.push(...(await removeFiles(cluster, [model, ...stored.keys()], say)));
  const writes: AcceptanceMeasurement = { title: "writes acknowledged", value: stored.size, unit: "files" };
  return {
    checks,
    figures: [writes, ...buildOutageMeasurements(watched)],
    lanes: [{ label: "injected fault", stretches: faults }, ...watched.map(buildProbeTimelineLane)],
  };
}

/** Describes each probe target that has not yet responded without a failure for `STEADY_STATE_MS` after `since`. */
function describeUnsteadyTargets(histories: readonly ProbeHistory[], since: number): string[] {
  return histories.flatMap(({ label, samples }) => {
    const sent = samples.filter(({ at }) => at >= since);
    const answered = sent.slice(sent.findLastIndex(({ failure }) => failure !== undefined) + 1);
    if (answered.length === 0) return [`${label}: ${sent.at(-1)?.failure ?? "no response yet"}`];
    return answered.at(-1)!.at - answered[0].at >= STEADY_STATE_MS
      ? []
      : [`${label}: answered for less than ${STEADY_STATE_MS / 1_000} s`];
  });
}

/**
 * Evaluates the API probes since Convex's restart began at `from`. The result is inconclusive if no request failed or
 * was delayed, because the API may then not be using the Convex instance that was restarted.
 */
function judgeApiLoad(histories: readonly ProbeHistory[], from: number, restartedAt: number): CheckOutcome {
  const unsteady = describeUnsteadyTargets(histories, restartedAt);
  if (unsteady.length > 0) return failedOutcome(unsteady.join("; "), `see why: gvfx why ${JOBS.api}`);
  const during = histories.flatMap(({ samples }) => samples.filter(({ at, tookMs }) => at + tookMs >= from));
  const failed = during.filter(({ failure }) => failure !== undefined).length;
  const delayed = during.filter(({ failure, tookMs }) => failure === undefined && tookMs >= DELAYED_REQUEST_MS).length;
  return failed + delayed > 0
    ? passedOutcome(`${during.length} requests: ${failed} failed and ${delayed} were delayed, then all were answered`)
    : inconclusiveOutcome(
        `the restart affected none of ${during.length} API requests, so they may not have reached this Convex`,
        `check that ${JOBS.convex} restarted and that the API uses it (gvfx status), then run the drill again`,
      );
}

/** Reads back every test file whose write was acknowledged. A read error makes the check inconclusive. */
async function verifyFiles(
  { clock, files }: DrillCluster,
  stored: ReadonlyMap<string, string>,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  if (stored.size === 0)
    return failedOutcome("Convex did not confirm storing any of the drill's test files", UNREADABLE_FIX);
  const report = createProgressReporter(clock, say);
  const lost: string[] = [];
  for (const [index, [id, content]] of [...stored].entries()) {
    signal.throwIfAborted();
    report(`reading back file ${index + 1} of ${stored.size}`);
    try {
      const found = await files.fetch(id);
      if (found !== content) lost.push(`${id}: ${found === undefined ? "missing" : "different content"}`);
    } catch (error) {
      if (lost.length > 0) break;
      return inconclusiveOutcome(
        `${index} of ${stored.size} files were read, then: ${errorMessage(error)}`,
        UNREADABLE_FIX,
      );
    }
  }
  return lost.length === 0
    ? passedOutcome(`${stored.size} of ${stored.size} files are present and intact`)
    : failedOutcome(
        `${lost.length} of ${stored.size} test files are missing or changed: ${lost.slice(0, 5).join("; ")}`,
        `${RESTORE_FIX}, and see Postgres' and the object store's logs`,
      );
}

/** Removes the drill's files. Returns a failed check if some remain, so that the other results are still reported. */
async function removeFiles(
  { clock, files }: DrillCluster,
  ids: readonly string[],
  say: (line: string) => void,
): Promise<CheckResult[]> {
  const report = createProgressReporter(clock, say);
  for (const [index, id] of ids.entries()) {
    report(`removing file ${index + 1} of ${ids.length}`);
    try {
      await files.remove(id);
    } catch (error) {
      const detail = `${ids.length - index} small files remain in Convex: ${errorMessage(error)}`;
      const outcome = failedOutcome(detail, `see why: gvfx why ${JOBS.convex}; the app does not use those files`);
      return [{ id: "cleanup", title: "the drill's files are removed", outcome }];
    }
  }
  return [];
}
