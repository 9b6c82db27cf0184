/**
 * `gvfx drill data-plane`: restarts Postgres, MinIO and Convex in turn under read and write load, and checks that no
 * acknowledged write is lost.
 */
import { jobsOf } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import type { HeldClaim } from "../../procedure/claims";
import { fail, pass } from "../../command/outcome";
import type { CheckResult, AcceptanceMeasurement } from "../../health/acceptance/result";
import { waitUntilNoProblems, type DrillOutcome } from "./failover";
import { startProbing, buildOutageMeasurements, buildProbeTimelineLane, type ProbeTarget } from "./availability-probes";
import type { DrillCluster } from "./cluster";

const RESTARTED_JOBS = jobsOf({}, ({ writes }) => writes === "stores");
/** Time allowed for a restart. Covers Postgres's WAL recovery, MinIO, and Convex, which waits for both. */
const RESTART_TIMEOUT_MS = 120_000;
/** Time under load before the first restart and between restarts, to show that requests succeed. */
const STEADY_STATE_MS = 5_000;

/**
 * Runs the data plane drill.
 * @param artefact stands in for a model: it is stored first, and read back after all restarts
 */
export async function runDataPlaneDrill(
  world: DrillCluster,
  artefact: string,
  say: (line: string) => void,
  signal: AbortSignal,
  held?: Pick<HeldClaim, "beginDowntime" | "endDowntime">,
): Promise<DrillOutcome> {
  const { clock, files } = world;
  const began = clock.now();
  const stored = new Map<string, string>();
  let number = 0;
  const model = await files.store(artefact);
  // Once store() returns, the write is acknowledged, and the file must remain readable from then on.
  const writer: ProbeTarget = {
    label: "writes",
    async ask() {
      const content = `acceptance ${(number += 1)} ${artefact.slice(0, 20)}`;
      stored.set(await files.store(content), content);
    },
  };
  const reader: ProbeTarget = {
    label: "reads of what was written",
    async ask() {
      const found = await files.fetch(model);
      if (found !== artefact) throw new Error(found === undefined ? "not found" : "different content");
    },
  };
  const watch = startProbing([reader, writer, ...world.targets], clock, signal);
  const checks: CheckResult[] = [];
  const faults: { from: number; to: number; kind: "fault"; what: string }[] = [];
  try {
    await clock.wait(STEADY_STATE_MS);
    for (const job of RESTARTED_JOBS) {
      signal.throwIfAborted();
      const copy = (await world.healthyAllocations()).find((candidate) => candidate.job === job);
      if (!copy) {
        checks.push({
          id: job,
          title: `${job} is restarted`,
          outcome: fail("no allocation is running", `see why: gvfx why ${job}`),
        });
        continue;
      }
      say(`${job}: restarted on ${copy.node}`);
      await held?.beginDowntime(`restart ${job}`, Duration.ms(RESTART_TIMEOUT_MS));
      const from = clock.now() - began;
      await world.restartAllocation(copy.id);
      const written = stored.size;
      const outcome = await waitUntilNoProblems(
        world,
        signal,
        async () => [
          ...((await world.healthyAllocations()).some((candidate) => candidate.job === job)
            ? []
            : [`${job} does not run`]),
          ...(stored.size > written + 1 ? [] : ["nothing is written"]),
          ...((await files.fetch(model).catch(() => undefined)) === artefact ? [] : ["nothing is read"]),
        ],
        RESTART_TIMEOUT_MS,
      );
      checks.push({ id: job, title: `${job} is restarted, and reads and writes continue`, outcome });
      faults.push({ from, to: clock.now() - began, kind: "fault", what: `${job} restarted` });
      await clock.wait(STEADY_STATE_MS);
      await held?.endDowntime();
    }
  } finally {
    watch.stop();
  }
  const watched = await watch.done;
  const lost: string[] = [];
  for (const [id, content] of stored) {
    signal.throwIfAborted();
    const found = await files.fetch(id);
    if (found !== content) lost.push(`${id}: ${found === undefined ? "missing" : "different content"}`);
  }
  checks.push({
    id: "acknowledged",
    title: "nothing that was acknowledged is lost",
    outcome:
      lost.length === 0 && stored.size > 0
        ? pass(`${stored.size} of ${stored.size} files are present and intact`)
        : fail(
            stored.size === 0
              ? "nothing was written at all"
              : `${lost.length} of ${stored.size}: ${lost.slice(0, 5).join("; ")}`,
            "restore from the newest backup (docs/guides/restore.md), and see Postgres' and the object store's logs",
          ),
  });
  checks.push({
    id: "artefact",
    title: "the artefact stored before the restarts is intact",
    outcome:
      (await files.fetch(model)) === artefact
        ? pass(`${artefact.length} characters`)
        : fail("it is missing or differs", "restore from the newest backup (docs/guides/restore.md)"),
  });
  for (const id of [model, ...stored.keys()]) await files.remove(id);
  const writes: AcceptanceMeasurement = { title: "writes acknowledged", value: stored.size, unit: "files" };
  return {
    checks,
    figures: [writes, ...buildOutageMeasurements(watched)],
    lanes: [{ label: "injected fault", stretches: faults }, ...watched.map(buildProbeTimelineLane)],
  };
}
