/**
 * A lab made of doubles, recreated for each test: the environment's machines, an engine that records its calls, and a
 * ledger in a temporary folder.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../../../environments/load";
import { FaultInjector, type NomadJobOperations } from "../../../../lab/commands/break/fault-injector";
import { ActiveFaults } from "../../../../lab/commands/break/active-faults";
import { listLabMachines } from "../../../../lab/systems/machines";
import type { NomadAllocation } from "../../../../scripts/systems/nomad/client";
import { EngineDouble } from "./engine-double";

export const env = loadEnvironment("lab");
export const lab = env.lab!;
export const machines = listLabMachines(env, lab);

export let folder: string;
export let engine: EngineDouble;
export let activeFaults: ActiveFaults;
export const restarted: string[] = [];

export const allocation = (job: string, node: string, id: string): NomadAllocation => ({
  id,
  jobId: job,
  group: "api",
  version: 0,
  node,
  desired: "run",
  status: "running",
  createdAt: 0,
  tasks: [
    { name: "api", state: "running", failed: false, restarts: 0, lastEvent: "" },
    { name: "roles", state: "dead", failed: false, restarts: 0, lastEvent: "" },
  ],
});
export const jobs: NomadJobOperations = {
  allocations: async () => [
    allocation("gvfx-api", "server-1", "aaaaaaaa-1"),
    allocation("gvfx-api", "server-2", "bbbbbbbb-2"),
    { ...allocation("gvfx-api", "server-2", "cccccccc-3"), status: "complete" },
  ],
  restartAllocation: async (id) => void restarted.push(id),
};
export const breaker = (control: NomadJobOperations | undefined = jobs) =>
  new FaultInjector({
    engine,
    machines,
    network: lab.network.name,
    toolImage: lab.images.node,
    jobs: control,
    activeFaults,
  });

/** Recreates the lab before each test. Call it at the top of a test file. */
export function freshLab(): void {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-break-"));
    engine = new EngineDouble(machines.map(({ container }) => container));
    activeFaults = new ActiveFaults(join(folder, "broken.json"));
    restarted.length = 0;
    engine.inside("gvfx-lab-server-1").place(["api-aaaaaaaa-1"]);
    engine.inside("gvfx-lab-server-2").place(["api-bbbbbbbb-2"]);
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));
}

/** Replaces the engine double, for a test that needs a custom one. */
export function replaceEngine(next: EngineDouble): void {
  engine = next;
}
