/**
 * On-disk record of the lab's active faults. Each is written before injection and removed after healing, so a crash
 * loses none.
 */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { parseJson } from "../../../scripts/command/json";
import { tryAcquireLockFile } from "../../../scripts/procedure/lock";
import { replaceFile } from "../../../scripts/systems/replace-file";
import { MTU_BLACK_HOLE_MAX_PACKET_BYTES } from "./network";

/** Faults that last until they are healed, in the order in which they must be healed. */
export const FAULTS_ACTIVE_UNTIL_HEALED = [
  "stop",
  "kill",
  "pause",
  "partition",
  "quorum",
  "cut-consul",
  "cut-nomad",
  "slow",
  "relay-only",
  "small-packets",
  "expire-key",
  "untag",
  "crash-engine",
  "crash-consul",
  "crash-nomad",
  "task-pause",
] as const;
export type PersistentFault = (typeof FAULTS_ACTIVE_UNTIL_HEALED)[number];

const faultRecordSchema = z.object({
  fault: z.enum(FAULTS_ACTIVE_UNTIL_HEALED),
  /** Name of the affected machine or job. */
  name: z.string(),
  /**
   * Name of the target group, such as "consul", if the fault was injected into a group. `gvfx lab heal GROUP` then
   * reverts this fault too.
   */
  group: z.string().optional(),
  container: z.string(),
  /** If the fault targets a Nomad task: the lab node (itself a container) whose Docker daemon runs `container`. */
  within: z.string().optional(),
  since: z.iso.datetime(),
  /** Time at which the fault is planned to end. It is only displayed. */
  until: z.iso.datetime().optional(),
});
export type FaultRecord = z.output<typeof faultRecordSchema>;

const activeFaultsSchema = z.object({ version: z.literal(1), broken: z.array(faultRecordSchema) });

/** An update holds the lock on the active faults file only for milliseconds. */
const LOCK_RETRY_INTERVAL = Duration.ms(20);

export class ActiveFaults {
  constructor(readonly file = ".gvfx/lab/broken.json") {}

  /** Returns the recorded faults. @throws Error when the active faults file is invalid */
  read(): FaultRecord[] {
    let text: string;
    try {
      text = readFileSync(this.file, "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
    const parsed = activeFaultsSchema.safeParse(parseJson(text));
    if (!parsed.success)
      throw new Error(
        `${this.file} cannot be read, so the faults in the lab are not known; ` +
          `remove the file, and check the machines with: npm run gvfx -- lab status. ` +
          `To clear all faults, recreate the lab: npm run gvfx -- lab down && npm run lab`,
      );
    return parsed.data.broken;
  }

  /** Records faults as active. A fault that is already recorded keeps its start time. */
  async add(entries: readonly FaultRecord[]): Promise<void> {
    await this.change((all) => [...all, ...entries.filter((entry) => !all.some((other) => isSameFault(other, entry)))]);
  }

  async remove(entry: FaultRecord): Promise<void> {
    await this.change((all) => all.filter((other) => !isSameFault(other, entry)));
  }

  private async change(how: (all: FaultRecord[]) => FaultRecord[]): Promise<void> {
    let lock;
    while ("holder" in (lock = tryAcquireLockFile(`${this.file}.lock`))) await pause(LOCK_RETRY_INTERVAL.milliseconds);
    try {
      replaceFile(this.file, `${JSON.stringify({ version: 1, broken: how(this.read()) }, null, 2)}\n`);
    } finally {
      lock.release();
    }
  }
}

export function isSameFault(a: FaultRecord, b: FaultRecord): boolean {
  return a.fault === b.fault && a.container === b.container && a.within === b.within;
}

/** Describes a fault for display, such as "server-1 is paused since 21:03:10". */
export function describeFaultRecord({ fault, name, container, within, since, until }: FaultRecord): string {
  const state: Readonly<Record<PersistentFault, string>> = {
    stop: "is stopped",
    kill: "is down (killed)",
    pause: "is paused",
    partition: "is cut off",
    quorum: "is cut off from the other Nomad servers",
    slow: "is slow",
    "cut-consul": "is cut off from Consul",
    "cut-nomad": "is cut off from Nomad",
    "crash-consul": "has lost its Consul agent",
    "crash-nomad": "has lost its Nomad agent",
    "crash-engine": "has lost its Docker daemon",
    "relay-only": "reaches its peers only through the relay",
    "small-packets": `loses packets of more than ${MTU_BLACK_HOLE_MAX_PACKET_BYTES} bytes`,
    "expire-key": "has an expired tailnet key",
    untag: "has lost its tailnet tags",
    "task-pause": `has a paused task (${container}${within ? ` in ${within}` : ""})`,
  };
  return `${name} ${state[fault]} since ${since}${until ? `, to be healed at ${until}` : ""}`;
}
