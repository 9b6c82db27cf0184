/** Tests Convex's tuning variables: their names, and that the memory they allow fits the task's limit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { convexJob } from "../../constructs/jobs/convex";
import { convexSettings, MIN_CONVEX_MEMORY } from "../../contracts/convex-settings";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { TESTED_TAGS } from "../../contracts/images";
import { Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { convexMemoryCheck } from "../../scripts/health/doctor/checks/convex-memory";
import type { DoctorContext } from "../../scripts/health/doctor/context";
import { production } from "../access/support/identities";

const MIB = 2 ** 20;
const readText = (path: string) => readFileSync(join(__dirname, path), "utf8");
/** The variables that were found in Convex's source, at `commit`. */
const knobs = JSON.parse(readText("convex-knobs.json")) as { commit: string; lineByName: Record<string, number> };

const settingsAt = (mib: number): Record<string, number> =>
  Object.fromEntries(Object.entries(convexSettings(Size.mebibytes(mib))).map(([name, value]) => [name, Number(value)]));

/** Every limit from the minimum to 16 GiB, in MiB. */
const LIMITS = Array.from({ length: 16_384 - MIN_CONVEX_MEMORY.mib + 1 }, (_, i) => MIN_CONVEX_MEMORY.mib + i);

/** Bytes in use with full caches and isolates, while an import and an export run. */
function worstCase(settings: Record<string, number>): number {
  const caches = Object.entries(settings).filter(([name]) => name.includes("CACHE"));
  const [processAllowance, importReadAhead, exportReadAhead] = [384 * MIB, 16 * 8 * MIB, 32 * MIB];
  return (
    processAllowance +
    importReadAhead +
    exportReadAhead +
    caches.reduce((sum, [, bytes]) => sum + bytes, 0) +
    settings.MAX_ISOLATE_WORKERS * (64 + 32 + 64) * MIB +
    settings.STORAGE_MAX_INTERMEDIATE_PART_SIZE * 14
  );
}

function withMemory(memory: string, memoryMax?: string): Environment {
  const convex = { cpuMhz: 200, memory: Size.parse(memory), ...(memoryMax && { memoryMax: Size.parse(memoryMax) }) };
  return { ...production, resources: { ...production.resources, convex } };
}

test("every setting's name is in the source of the pinned Convex image, and every value is a positive integer", () => {
  expect(TESTED_TAGS.convex).toContain(knobs.commit);
  const settings = convexSettings(Size.mebibytes(2_001));
  expect([...Object.keys(settings), "DOCUMENT_RETENTION_DELAY"].sort()).toEqual(Object.keys(knobs.lineByName).sort());
  for (const value of Object.values(settings)) expect(value).toMatch(/^[1-9]\d*$/);
});

test("Convex's worst-case memory use fits every memory limit from the minimum up", () => {
  expect(LIMITS.filter((mib) => !(worstCase(settingsAt(mib)) <= mib * MIB))).toEqual([]);
});

test("with Convex's default upload part size or default V8 isolate count, its worst-case memory use would exceed 3 GiB", () => {
  const defaults = { STORAGE_MAX_INTERMEDIATE_PART_SIZE: 200 * MIB, MAX_ISOLATE_WORKERS: 300 };
  for (const [name, value] of Object.entries(defaults))
    expect(worstCase({ ...settingsAt(3_072), [name]: value })).toBeGreaterThan(3_072 * MIB);
});

test("a higher memory limit never gives Convex fewer V8 isolate workers", () => {
  const isolates = (mib: number) => settingsAt(mib).MAX_ISOLATE_WORKERS;
  expect(LIMITS.filter((mib) => isolates(mib) < isolates(mib - 1))).toEqual([]);
});

test.each([
  [384, [2, 1, 1], 52],
  [1_536, [2, 1, 1], 52],
  [3_072, [6, 4, 2], 157],
  [6_144, [14, 9, 4], 314],
])(
  "a memory limit of %i MiB gives Convex %j concurrent queries, mutations and actions, and allows a %i GB export to S3",
  (mib, slots, gigabytes) => {
    const settings = settingsAt(mib);
    const kinds = ["QUERIES", "MUTATIONS", "V8_ACTIONS"];
    expect(kinds.map((kind) => settings[`APPLICATION_MAX_CONCURRENT_${kind}`])).toEqual(slots);
    expect(settings.MAX_ISOLATE_WORKERS).toBe(slots.reduce((sum, count) => sum + count));
    // Convex starts with parts of 5 MiB, and doubles them up to the setting.
    const parts = Array.from({ length: 10_000 }, (_, i) =>
      Math.min(5 * MIB * 2 ** i, settings.STORAGE_MAX_INTERMEDIATE_PART_SIZE),
    );
    expect(Math.floor(parts.reduce((sum, bytes) => sum + bytes) / 1e9)).toBe(gigabytes);
  },
);

test("Convex's queue timeouts for function slots and V8 isolates are raised, because it is given fewer of both than by default", () => {
  expect(settingsAt(3_072)).toMatchObject({
    APPLICATION_FUNCTION_RUNNER_SEMAPHORE_TIMEOUT: 10_000,
    ISOLATE_QUEUE_IDLE_TIMEOUT_MS: 5_000,
    ISOLATE_QUEUE_CONGESTED_TIMEOUT_MS: 5_000,
  });
});

test("the Convex job's tuning variables are derived from its hard memory limit, and its telemetry beacon is disabled", () => {
  for (const env of [withMemory("4GiB"), withMemory("384MiB", "4GiB")])
    expect(convexJob(env, UNPINNED_IMAGES).group.tasks[0].env).toMatchObject({
      ...convexSettings(Size.gibibytes(4)),
      DISABLE_BEACON: "true",
    });
});

test("gvfx doctor warns if Convex's memory limit is below the minimum, and names the environment field to raise", async () => {
  const check = (env: Environment) => convexMemoryCheck(env).run({} as DoctorContext);
  const warning = (field: string) => ({ verdict: "pass", warning: true, fix: expect.stringContaining(`${field} to`) });
  expect(await check(withMemory("1535MiB"))).toMatchObject(warning("resources.convex.memory"));
  expect(await check(withMemory("384MiB", "1GiB"))).toMatchObject(warning("resources.convex.memoryMax"));
  expect(await check(withMemory("384MiB", "1536MiB"))).toEqual({ verdict: "pass", detail: "1536MiB" });
});
