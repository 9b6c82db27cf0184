/** The memory limits that the app needs, and how much of them the app nodes can provide. */
import { Size } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";

/**
 * The memory limits that the app's repository sets for its services (in deploy/nomad). Spare node memory goes to the
 * services in this order.
 */
const APP_MEMORY_REQUIREMENTS = [
  { key: "api", neededMib: 4_096 },
  { key: "worker", neededMib: 1_536 },
  { key: "frontend", neededMib: 1_024 },
  { key: "rlService", neededMib: 32_768 },
] as const;
const DATA_PLANE_RESOURCE_KEYS: readonly string[] = ["postgres", "objectstore", "convex"];
/** Memory set aside for jobs that the environment's `resources` does not cover: backups, the guardian and metrics. */
const OTHER_JOBS_MEMORY = Size.gibibytes(2);
const MIB_PER_GIB = 1_024;

export interface MemoryLimit {
  readonly key: (typeof APP_MEMORY_REQUIREMENTS)[number]["key"];
  readonly neededMib: number;
  readonly currentMib: number;
  /** The proposed memory limit: as close to `neededMib` as the nodes allow, and never below `currentMib`. */
  readonly fittedMib: number;
}

interface MemoryPlan {
  readonly limits: readonly MemoryLimit[];
  /** App nodes with too little memory for the required limits, each with the total memory that it would need. */
  readonly smallNodes: readonly { readonly name: string; readonly totalMib: number; readonly neededMib: number }[];
}

/**
 * Raises the app's memory limits as far as the nodes allow. Limits fit if each node can run one replica of every app
 * service at its limit, in addition to the other jobs' reservations.
 * @param totalsMib total memory of each of `env.nodes`, in the same order
 */
export function planAppMemoryLimits(
  { nodes, resources, dataPlane, services = {} }: Environment,
  totalsMib: readonly number[],
): MemoryPlan {
  const current = APP_MEMORY_REQUIREMENTS.map((need) => {
    const { memory, memoryMax = memory } = resources[need.key];
    return { ...need, currentMib: memoryMax.mib };
  });
  const usage = nodes.map(({ name, reserved }, i) => {
    const others = Object.entries(resources)
      .filter(([key]) => !APP_MEMORY_REQUIREMENTS.some((need) => need.key === key))
      .filter(([key]) => name === dataPlane.node || !DATA_PLANE_RESOURCE_KEYS.includes(key))
      .map(([, { memory }]) => memory.mib);
    // After a failover, one node runs every replica that needs no port of its own.
    const own = Object.values(services)
      .filter(({ volume }) => name === dataPlane.node || !volume)
      .map(({ memory, port, replicas }) => memory.mib * (port ? 1 : replicas));
    const baseMib = reserved.memory.mib + OTHER_JOBS_MEMORY.mib + sum([...others, ...own]);
    return { name, totalMib: totalsMib[i], baseMib };
  });
  let spareMib =
    Math.min(...usage.map(({ totalMib, baseMib }) => totalMib - baseMib)) - sum(current.map((it) => it.currentMib));
  const limits = current.map((limit) => {
    const possibleMib = Math.floor((limit.currentMib + spareMib) / MIB_PER_GIB) * MIB_PER_GIB;
    const fittedMib = Math.max(limit.currentMib, Math.min(limit.neededMib, possibleMib));
    spareMib -= fittedMib - limit.currentMib;
    return { ...limit, fittedMib };
  });
  const appMib = sum(current.map(({ neededMib, currentMib }) => Math.max(neededMib, currentMib)));
  const smallNodes = usage
    .map(({ name, totalMib, baseMib }) => ({ name, totalMib, neededMib: baseMib + appMib }))
    .filter(({ totalMib, neededMib }) => totalMib < neededMib);
  return { limits, smallNodes };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
