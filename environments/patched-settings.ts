/**
 * Copies what a patch says about a job's count, CPU and memory to the fields that normally set them. The gateway's
 * slots, Postgres' connection budget, the guardian and doctor's capacity checks derive from those fields.
 */
import { serviceJobId } from "../contracts/declared-services";
import { JOBS } from "../contracts/services";
import { Size } from "../contracts/units";
import type { Environment } from "./schema";
import { valueAtFieldPath } from "./schema/paths";

/** The main tasks that are not named after their group. */
const MAIN_TASKS: Readonly<Record<string, string>> = { [JOBS.gateway]: "haproxy", [JOBS.objectstore]: "minio" };

interface PatchedSettings {
  readonly count?: number;
  readonly cpuMhz?: number;
  readonly memory?: Size;
  /** Null if the patch removes the limit. */
  readonly memoryMax?: Size | null;
}

function readPatchedSettings(patch: unknown, job: string): PatchedSettings {
  const group = job.replace(/^gvfx-(svc-)?/, "");
  // In the order of precedence.
  const groups = [["group"], ["TaskGroups", group]];
  const tasks = [["task"], ...groups.map((path) => [...path, "Tasks", MAIN_TASKS[job] ?? group])];
  const read = (paths: readonly string[][], ...field: string[]): number | null | undefined => {
    const value = paths.map((path) => valueAtFieldPath(patch, [...path, ...field])).find((it) => it !== undefined);
    if (value === undefined) return undefined;
    return Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : null;
  };
  const [memory, memoryMax] = ["MemoryMB", "MemoryMaxMB"].map((field) => read(tasks, "Resources", field));
  return {
    count: read(groups, "Count") ?? undefined,
    cpuMhz: read(tasks, "Resources", "CPU") ?? undefined,
    memory: memory ? Size.mebibytes(memory) : undefined,
    memoryMax: typeof memoryMax === "number" ? Size.mebibytes(memoryMax) : memoryMax,
  };
}

export function withPatchedSettings(env: Environment): Environment {
  if (!env.patches) return env;
  const update = <Section extends object>(
    section: Section,
    jobOf: (key: string) => string,
    change: (value: Section[keyof Section], patched: PatchedSettings) => Section[keyof Section],
  ): Section =>
    Object.fromEntries(
      Object.entries(section).map(([key, value]) => [
        key,
        change(value, readPatchedSettings(env.patches?.[jobOf(key)], jobOf(key))),
      ]),
    ) as Section;
  const builtIn = (key: string): string => JOBS[key as keyof typeof JOBS];
  return {
    ...env,
    replicas: update(env.replicas, builtIn, (replicas, { count }) => count ?? replicas),
    resources: update(
      env.resources,
      builtIn,
      (own, { cpuMhz = own.cpuMhz, memory = own.memory, memoryMax = own.memoryMax }) => ({
        cpuMhz,
        memory,
        ...(memoryMax && { memoryMax }),
      }),
    ),
    ...(env.services && {
      services: update(
        env.services,
        serviceJobId,
        (own, { count = own.replicas, cpuMhz = own.cpuMhz, memory = own.memory }) => ({
          ...own,
          replicas: count,
          cpuMhz,
          memory,
        }),
      ),
    }),
  };
}
