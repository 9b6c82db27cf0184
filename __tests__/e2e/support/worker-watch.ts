/**
 * Records when each worker process ran on any machine of the lab, the real app's or its double's. It watches from the
 * Linux host, so it also sees the last moment of a machine that loses power.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { containerName } from "../../../lab/constructs/names";
import { findOverlaps } from "../../../lab/drills/analysis-intervals";
import { run } from "../../../scripts/systems/run";
import type { CutoverSide } from "../../../scripts/systems/sides";
import { environment, eventually } from "./lab-fixture";

/**
 * Prints a line when a worker appears, and again when it has gone. Its interval begins at its start time in /proc, and
 * ends at the first sample without it, so it contains the whole time in which it ran. It follows the newest pid,
 * because listing /proc for each sample would take CPU that the lab needs.
 */
const SAMPLER = String.raw`
import json, os, sys, time
machines = json.loads(sys.argv[1])
now = lambda: time.clock_gettime(time.CLOCK_BOOTTIME) * 1000
read = lambda pid, name: open("/proc/%s/%s" % (pid, name), errors="replace").read()
def find(pid):
    try:
        args = read(pid, "cmdline").split("\0")
        if len(args) != 4 or args[1] != "run" or not args[2].endswith("src/jobs/worker.ts"):
            return None
        began = int(read(pid, "stat").rsplit(")", 1)[1].split()[19]) * 1000 / os.sysconf("SC_CLK_TCK")
        machine = [name for name, container in machines.items() if container in read(pid, "cgroup")][0]
        return {"instance": "%s %s" % (machine, pid), "machine": machine, "from": began}
    except (OSError, IndexError):
        return None
def is_process(pid):
    try:
        os.close(os.pidfd_open(pid))
        return True
    except OSError:
        return False
alive, young, newest = {}, {}, float("inf")
while True:
    previous, newest, sampled = newest, int(read(".", "loadavg").split()[-1]), now()
    # List all processes at the start, and when the pids wrap around.
    listed = range(previous + 1, newest + 1) if previous <= newest else [int(it) for it in os.listdir("/proc") if it.isdigit()]
    young.update(dict.fromkeys(listed, sampled))
    # A process becomes a worker soon after its fork, or never. Threads have pids too, and so has an unfinished fork.
    processes = {pid for pid in young if is_process(pid)}
    young = {pid: at for pid, at in young.items() if sampled - at < (10000 if pid in processes else 500)}
    for pid in processes | set(alive):
        worker = find(pid)
        if worker and pid not in alive:
            alive[pid] = worker
            print(json.dumps(worker), flush=True)
        elif not worker and pid in alive:
            print(json.dumps({**alive.pop(pid), "to": now()}), flush=True)
    time.sleep(0.05)
`;
const WORKER_WITHIN_S = 180;

export interface WorkerProcess {
  readonly instance: string;
  readonly machine: string;
  /** Milliseconds since the host's boot. `to` is Infinity while the process runs. */
  readonly from: number;
  readonly to: number;
}

export const sideOf = ({ machine }: WorkerProcess): CutoverSide => (machine === "legacy" ? "legacy" : "nomad");

export class WorkerWatch {
  private readonly seen = new Map<string, WorkerProcess>();

  private constructor(private readonly sampler: ChildProcess) {
    createInterface({ input: sampler.stdout! }).on("line", (line) => {
      const worker = { to: Infinity, ...JSON.parse(line) };
      this.seen.set(`${worker.instance} ${worker.from}`, worker);
    });
  }

  static async start(): Promise<WorkerWatch> {
    const containers: Record<string, string> = {};
    for (const name of ["legacy", ...environment.nodes.map((node) => node.name)])
      containers[name] = (await run("docker", ["inspect", "--format", "{{.Id}}", containerName(name)])).output.trim();
    const args = ["-c", SAMPLER, JSON.stringify(containers)];
    return new WorkerWatch(spawn("python3", args, { stdio: ["ignore", "pipe", "inherit"] }));
  }

  /** Returns every worker so far, oldest first. Asserts that the sampler still runs. */
  list(): WorkerProcess[] {
    expect([this.sampler.exitCode, this.sampler.signalCode]).toEqual([null, null]);
    return [...this.seen.values()].toSorted((a, b) => a.from - b.from);
  }

  /** Waits for a running worker. It must be on that side, and no two workers may have overlapped so far. */
  async expectOneWorker(side: CutoverSide): Promise<WorkerProcess> {
    const listRunning = () => this.list().filter(({ to }) => to === Infinity);
    await eventually(WORKER_WITHIN_S, () => expect(listRunning()).not.toEqual([]));
    expect(findOverlaps(this.list())).toEqual([]);
    expect(listRunning().map(sideOf)).toEqual([side]);
    return listRunning()[0];
  }

  /**
   * Runs `attempt`, which starts legacy's worker and asserts that the guard refuses it. A refused process has the
   * worker's command line, but exits before it loads the app. Asserts that each has ended, and forgets it.
   */
  async expectRefused(attempt: () => Promise<void>): Promise<void> {
    const earlier = new Set(this.seen.keys());
    await attempt();
    const listStarted = () => [...this.seen].filter(([key, it]) => !earlier.has(key) && sideOf(it) === "legacy");
    // The sampler may report a process a moment after it has ended.
    await pause(2_000);
    expect(listStarted().filter(([, { to }]) => to === Infinity)).toEqual([]);
    for (const [key] of listStarted()) this.seen.delete(key);
  }

  stop(): void {
    this.sampler.kill();
  }
}
