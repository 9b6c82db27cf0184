/** Records when the real app's worker processes ran. Unlike the worker's double, they write no ticks. */
import { findOverlaps, type WorkerInstanceInterval } from "../../../lab/drills/analysis-intervals";
import { run } from "../../../scripts/systems/run";
import { environment, inMachine } from "./lab-fixture";

const STOP_FILE = "/tmp/stop-sampling-workers";

/**
 * Lists a node's worker processes ten times a second, until the stop file appears. A process's interval begins at its
 * start time in /proc, and ends at the first sample without it, so it contains the whole time in which it ran. All lab
 * nodes share the host's boot clock.
 */
const SAMPLER = String.raw`
import glob, json, os, time
now = lambda: time.clock_gettime(time.CLOCK_BOOTTIME) * 1000
workers, alive = {}, set()
while not os.path.exists("${STOP_FILE}"):
    found = set()
    for folder in glob.glob("/proc/[0-9]*"):
        try:
            if open(folder + "/cmdline").read().split("\0")[1:] != ["run", "src/jobs/worker.ts", ""]:
                continue
            began = int(open(folder + "/stat").read().rsplit(")", 1)[1].split()[19]) * 1000 / os.sysconf("SC_CLK_TCK")
        except (OSError, UnicodeDecodeError):
            continue
        name = "%s %s %d" % (os.uname().nodename, folder, began)
        workers.setdefault(name, {"instance": name, "from": began})
        found.add(name)
    for name in found | alive:
        workers[name]["to"] = now()
    alive = found
    time.sleep(0.1)
os.remove("${STOP_FILE}")
print(json.dumps(list(workers.values())))
`;

/** Starts sampling on both nodes. @returns a function that stops it, and returns the workers and their overlaps */
export function sampleWorkerProcesses() {
  const samplers = environment.nodes.map(({ name }) =>
    run("docker", ["exec", `gvfx-lab-${name}`, "python3", "-c", SAMPLER]),
  );
  return async () => {
    await Promise.all(environment.nodes.map(({ name }) => inMachine(name, "touch", STOP_FILE)));
    const workers = (await Promise.all(samplers)).flatMap(
      ({ output }) => JSON.parse(output) as WorkerInstanceInterval[],
    );
    return { workers, overlaps: findOverlaps(workers) };
  };
}
