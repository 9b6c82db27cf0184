/** Records when each worker ran, on Nomad and on the legacy host, from the ticks that the worker's double writes. */
import { pollUntil } from "../../../scripts/command/poll";
import { findOverlaps } from "../../../lab/drills/analysis-intervals";
import { DrillClock } from "../../../lab/drills/clock";
import type { WorkerRunningInterval } from "../../../lab/drills/result";
import { parseHeartbeatTicks, groupTicksIntoIntervals } from "../../../lab/drills/analysis-ticks";
import { WorkerHeartbeatReader } from "../../../lab/drills/tick-reader";
import { WorkerHeartbeatStore } from "../../../lab/drills/tick-record";
import { LabDockerClient } from "../../../lab/systems/docker";
import { listLabMachines } from "../../../lab/systems/machines";
import type { CutoverSide } from "../../../scripts/systems/sides";
import { environment, inMachine, lab, onLegacy } from "./lab-fixture";
import { REMOVE_WORKER_GUARD } from "./legacy-guard";

const LEGACY_FOLDER = "/var/tmp";
const TICKS_WITHIN_MS = 180_000;

export const sideOf = ({ node }: WorkerRunningInterval): CutoverSide => (node === "legacy" ? "legacy" : "nomad");

/** Restarts the legacy worker with ticks, which the double writes by default only under Nomad. */
export async function enableLegacyTicks(): Promise<void> {
  await onLegacy(
    REMOVE_WORKER_GUARD,
    `echo LAB_TICK_FOLDER=${LEGACY_FOLDER} >>backend/.env`,
    "scripts/stop-worker.sh",
    environment.legacy.commands.startWorker,
  );
}

export class WorkerTicks {
  readonly clock = new DrillClock();
  private readonly record = new WorkerHeartbeatStore();
  /** One tick reader per node, so that a lost node does not block the other. */
  private readonly readers = listLabMachines(environment, lab)
    .filter(({ role }) => role === "node")
    .map((node) => ({
      node: node.name,
      reader: new WorkerHeartbeatReader({
        engine: new LabDockerClient(),
        nodes: [node],
        dataDir: environment.nomad.dataDir,
        record: this.record,
        clock: this.clock,
      }),
    }));

  constructor() {
    for (const { reader } of this.readers) reader.start();
  }

  /**
   * Every period in which a worker ran, oldest first. The legacy host's have the node "legacy".
   * @param down a node that is powered off; its ticks were streamed while it ran
   * @throws Error when another node's ticks cannot be read
   */
  async read(down?: string): Promise<WorkerRunningInterval[]> {
    await Promise.all(this.readers.filter(({ node }) => node !== down).map(({ reader }) => reader.waitUntilCaughtUp()));
    this.record.checkReadable();
    const files = [LEGACY_FOLDER, "-maxdepth", "1", "-name", "ticks.*.log"];
    const { output } = await inMachine("legacy", "find", ...files, "-exec", "cat", "{}", "+");
    const { ticks, unreadable } = parseHeartbeatTicks(output);
    // The running worker may be in the middle of a line.
    expect(unreadable.slice(1)).toEqual([]);
    return [...this.record.stretches(0, Infinity), ...groupTicksIntoIntervals("plain", "legacy", ticks)].sort(
      (a, b) => a.from - b.from,
    );
  }

  /** Waits for new ticks. They must be of one worker on that side, and no two workers may have overlapped so far. */
  async expectOneWorker(side: CutoverSide, down?: string): Promise<void> {
    await this.read(down);
    const since = this.clock.now();
    const stretches = await pollUntil(
      () => this.read(down),
      (all) => all.some(({ to }) => to > since + 1_000),
      { ms: TICKS_WITHIN_MS, everyMs: 2_000 },
    );
    expect(findOverlaps(stretches)).toEqual([]);
    const workers = new Map(stretches.filter(({ to }) => to > since).map((it) => [it.instance, sideOf(it)]));
    expect([...workers.values()]).toEqual([side]);
  }

  async close(): Promise<void> {
    await Promise.all(this.readers.map(({ reader }) => reader.close()));
  }
}

/**
 * Runs `work`, and asserts that workers ticked meanwhile and never two at once.
 * @param down a node that it powers off
 */
export async function expectOneWorkerDuring(work: () => Promise<void>, down?: string): Promise<void> {
  const ticks = new WorkerTicks();
  try {
    await ticks.read();
    const since = ticks.clock.now();
    await work();
    const stretches = (await ticks.read(down)).filter(({ to }) => to > since);
    expect(stretches).not.toEqual([]);
    expect(findOverlaps(stretches)).toEqual([]);
  } finally {
    await ticks.close();
  }
}
