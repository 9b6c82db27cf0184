/** Streams the workers' heartbeat ticks from every node, using a program that runs on the node for 30 s at a time. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { Duration } from "../../contracts/units";
import type { LabDockerClient } from "../systems/docker";
import type { LabMachineDefinition } from "../systems/machines";
import { pollUntil } from "../../scripts/command/poll";
import type { DrillClock } from "./clock";
import type { WorkerHeartbeatStore } from "./tick-record";
import { parseJson } from "../../scripts/command/json";

/** Delay before the reader is restarted on a node, for example after the node was stopped. */
const RECONNECT_DELAY = Duration.ms(500);
/**
 * Time allowed for reading the heartbeat ticks on a node. A recovered node responds immediately; after this time, its
 * worker's activity counts as unknown.
 */
const CATCH_UP_TIMEOUT = Duration.seconds(30);

/**
 * Python program that prints the new complete lines of each worker's heartbeat file, and a scan timestamp, every 200
 * ms. It exits by itself, because a process in a container outlives a disconnected client. Of what was written before
 * the drill, it reads only the last 8 KiB per file. File offsets arrive on standard input, because an argument is
 * limited to 128 KiB, which is a few hundred files.
 */
const TICK_READER_PROGRAM = String.raw`
import glob, json, os, sys, time
pattern, first, offsets = sys.argv[1], sys.argv[2] == "first", json.load(sys.stdin)
def say(**what):
    print(json.dumps(what), flush=True)
try:
    say(boot=open("/proc/sys/kernel/random/boot_id").read().strip())
except OSError:
    pass
end = time.monotonic() + 30
while time.monotonic() < end:
    looked = time.monotonic()
    for path in glob.glob(pattern):
        try:
            size = os.path.getsize(path)
            begin = offsets.get(path, max(0, size - 8192) if first else 0)
            if size <= begin:
                offsets[path] = begin
                continue
            with open(path, "rb") as file:
                file.seek(begin)
                data = file.read(1 << 20)
        except OSError:
            continue
        whole = data[: data.rfind(b"\n") + 1]
        offsets[path] = begin + len(whole)
        if whole:
            say(path=path, to=offsets[path], text=whole.decode("utf-8", "replace"))
    first = False
    say(looked=looked * 1000)
    time.sleep(0.2)
`;

const readerOutputSchema = z.union([
  z.object({ path: z.string(), to: z.number(), text: z.string() }),
  z.object({ looked: z.number() }),
  z.object({ boot: z.string() }),
]);

interface HeartbeatTickReaderProps {
  readonly engine: LabDockerClient;
  readonly nodes: readonly LabMachineDefinition[];
  /** Nomad's data directory on a node. */
  readonly dataDir: string;
  readonly record: WorkerHeartbeatStore;
  readonly clock: DrillClock;
}

export class WorkerHeartbeatReader {
  private readonly stop = new AbortController();
  private readonly lastScanAt = new Map<string, number>();
  private running: Promise<unknown> = Promise.resolve();

  constructor(private readonly props: HeartbeatTickReaderProps) {}

  start(): void {
    this.running = Promise.all(this.props.nodes.map((node) => this.follow(node)));
  }

  async close(): Promise<void> {
    this.stop.abort();
    await this.running;
  }

  /**
   * Waits until all ticks written so far have been read.
   * @throws Error if a node cannot be read, which leaves its worker's activity unknown
   */
  async waitUntilCaughtUp(): Promise<void> {
    const { nodes, clock } = this.props;
    const requestedAt = clock.now();
    const late = await pollUntil(
      async () =>
        nodes.map(({ name }) => name).filter((name) => (this.lastScanAt.get(name) ?? -Infinity) <= requestedAt),
      (names) => names.length === 0,
      { ms: CATCH_UP_TIMEOUT.milliseconds, everyMs: 100 },
    );
    if (late.length > 0)
      throw new Error(
        `the worker's heartbeat files on ${late.join(" and ")} cannot be read, so it is unknown whether a worker ran there; see: npm run gvfx -- lab status`,
      );
  }

  private async follow({ name, container }: LabMachineDefinition): Promise<void> {
    const { engine, dataDir } = this.props;
    const offsets: Record<string, number> = {};
    let first = true;
    while (!this.stop.signal.aborted) {
      const args = [
        "exec",
        "-i",
        container,
        "python3",
        "-c",
        TICK_READER_PROGRAM,
        `${dataDir}/alloc/*/alloc/data/ticks.*.log`,
        first ? "first" : "again",
      ];
      await engine
        .follow(
          args,
          (line) => {
            if (this.handleLine(name, line, offsets)) first = false;
          },
          { signal: this.stop.signal, input: JSON.stringify(offsets) },
        )
        .catch(() => undefined);
      await pause(RECONNECT_DELAY.milliseconds, undefined, { signal: this.stop.signal }).catch(() => undefined);
    }
  }

  /** Handles one line of the reader's output. Returns true if the line marks a completed scan. */
  private handleLine(node: string, line: string, offsets: Record<string, number>): boolean {
    const parsed = readerOutputSchema.safeParse(parseJson(line));
    // Ignore a line that is not from the tick reader program: it is a Docker error about a stopped or paused machine.
    if (!parsed.success) return false;
    const { data } = parsed;
    if ("path" in data) {
      offsets[data.path] = data.to;
      this.props.record.append(node, data.path, data.text);
    } else if ("boot" in data) this.props.clock.setSameKernel(data.boot === ownBootId());
    else {
      this.props.clock.sample(data.looked);
      this.lastScanAt.set(node, data.looked);
      return true;
    }
    return false;
  }
}

/** Returns this kernel's boot id, or undefined on a host without one, as with Docker Desktop. */
function ownBootId(): string | undefined {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return undefined;
  }
}
