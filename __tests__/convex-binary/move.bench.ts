/**
 * Runs the data move from a real backend on SQLite to one on Postgres, up to its evidence. The legacy processes, Consul
 * and the nodes' disks are a double. GVFX_BENCH_GB is the exported size. GVFX_BENCH_SOURCE names a folder that keeps the
 * source's data between runs. It runs outside Jest's sandbox, which would slow the snapshot checks.
 */
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { silentProgress } from "../../scripts/command/progress";
import { IMPORT_BYTES, computeCost } from "../../scripts/data/convex/reference-figures";
import { formatBytes } from "../../scripts/data/convex/size";
import { planSqliteExport, recommendSqliteSettings } from "../../scripts/data/convex/sqlite-export";
import { APP_TABLES } from "../../scripts/data/dataset/app-tables";
import { diffSnapshots } from "../../scripts/data/snapshot/diff";
import { reduceSnapshot } from "../../scripts/data/snapshot/reduce";
import { formatImportCosts } from "../../scripts/migration/data-move/bench-usage";
import type { TradingHaltEstimate } from "../../scripts/migration/data-move/estimate";
import type { DataMoveStepResults } from "../../scripts/migration/data-move/facts";
import { MOVE_STEPS } from "../../scripts/migration/data-move/plan";
import type { DataMoveStepContext } from "../../scripts/migration/data-move/step";
import { requireLegacyConvexUnchanged } from "../../scripts/migration/data-move/steps/safety-checks";
import { createConvexAdminClient } from "../../scripts/migration/data-move/world/convex-side";
import { createCachingValidator } from "../../scripts/migration/data-move/world/snapshot-validator";
import { createGitRunner, extractFunctions } from "../../scripts/systems/app/repository";
import { check, log, step } from "../e2e/sequence";
import { environment } from "../jobs/worked-example";
import { FakeWorld, SETTINGS } from "../migration/data-move/fake-world";
import { ConvexBackend, createClients } from "./backend";
import { APP } from "./inputs";
import { importDataset } from "./market-data";
import { PlatformBackend } from "./platform-backend";

const { GVFX_BENCH_GB = "1", GVFX_BENCH_SOURCE } = process.env;
/** Mostly candles, because the largest table determines the source's memory. */
const DATASET = {
  bytes: Number(GVFX_BENCH_GB) * 1e9,
  fileShare: 0.2,
  tables: [
    { ...APP_TABLES[0], share: 0.95 },
    { ...APP_TABLES[1], share: 0.05 },
  ],
};

/** Lets the backend's own workers read the import's log now, so that their memory is not counted as the export's. */
const CATCH_UP_SETTINGS = {
  INDEX_RETENTION_DELAY: "10",
  MAX_REPEATABLE_TIMESTAMP_IDLE_FREQUENCY: "5",
  RETENTION_CHECKPOINT_PERIOD_SECS: "1",
  RETENTION_DELETE_FREQUENCY: "1",
};
const CATCH_UP_MS = 120_000;

const source = new ConvexBackend(GVFX_BENCH_SOURCE);
const target = new PlatformBackend();
const facts = {} as DataMoveStepResults;
const seconds: Record<string, number> = {};
afterAll(() => Promise.all([GVFX_BENCH_SOURCE ? source.kill() : source.close(), target.close()]));

function createContext(): DataMoveStepContext {
  const io = { progress: silentProgress, say: log, signal: new AbortController().signal };
  const validate = createCachingValidator(io);
  const { criticalTables } = environment.dataMove;
  const [legacy, nomad] = [source.access("legacy"), target.access("nomad")].map((access) =>
    createConvexAdminClient(createClients(access), {
      ...io,
      recordFolder: target.folder,
      criticalTables,
      check: validate,
    }),
  );
  const double = new FakeWorld();
  return {
    ...io,
    world: {
      ...double,
      source: legacy,
      target: nomad,
      storage: Object.assign(double.nodes, { setImportMode: async (on: boolean) => target.setImportMode(on) }),
      announce: async () => undefined,
      importsFromHost: () => nomad.imports(),
      snapshots: {
        ...double.snapshots,
        validate,
        reduce: reduceSnapshot,
        diff: async (a, b) =>
          (await diffSnapshots(a, b)).filter(({ added, removed, changed }) => added + removed + changed > 0),
      },
      app: {
        ...double.app,
        place: (folder) => extractFunctions(createGitRunner(process.env, undefined), APP, "HEAD", folder),
      },
      clock: { ...double.clock, now: () => new Date() },
    },
    settings: { ...SETTINGS, criticalTables },
    environment: environment.name,
    move: "bench",
    options: { replaceEverything: false, appCannotTrade: false, app: APP },
    fact: (id) => facts[id],
    optionalFact: (id) => facts[id],
    attempts: (id) => Number(id in seconds),
    isTargetLeftInPlace: () => false,
    emergencyStop: () => undefined,
    times: () => [],
    file: (name) => join(target.folder, name),
  };
}

/** Returns the estimate's error for the steps that depend on the size, as a fraction of their measured time. */
function computeError({ steps }: TradingHaltEstimate): number {
  const sum = (values: number[]) => values.reduce((a, b) => a + b);
  const [estimated, measured] = [sum(steps.map((it) => it.seconds)), sum(steps.map((it) => seconds[it.step]))];
  log(`estimated ${estimated} s, measured ${measured.toFixed(0)} s`);
  return estimated / measured - 1;
}

step("fill the source", 180, async () => {
  mkdirSync(source.folder, { recursive: true });
  await source.start({ MAX_BYTES_WRITTEN_PER_SECOND: "1000000000" });
  const { instance, cli } = createClients(source.access("legacy"));
  if ((await instance.count("bingx_candles")) === 0) {
    await cli.deploy(APP);
    await importDataset(instance, source.folder, DATASET);
    await source.kill();
    await source.start(CATCH_UP_SETTINGS);
    await sleep(CATCH_UP_MS);
  }
  const plan = (await planSqliteExport(instance))!;
  log(
    `${plan.largestTable.rows} candles; SQLite file of ${formatBytes(statSync(join(source.folder, "convex_local_backend.sqlite3")).size)}`,
  );
  // Restart it as the preflight advises.
  await source.kill();
  await source.start(recommendSqliteSettings(plan));
});

step("move the data", 240, async () => {
  await target.start();
  const [context, before] = [createContext(), target.readUsage()];
  for (const { id, run } of MOVE_STEPS) {
    if (id === "switch") break;
    const began = performance.now();
    seconds[id] = 0;
    Object.assign(facts, { [id]: await run(context) });
    seconds[id] = (performance.now() - began) / 1_000;
    const [legacy, nomad] = [source, target].map((it) => formatBytes(it.readPeakBytes()));
    log(`${id}: ${seconds[id].toFixed(0)} s; peak memory: source ${legacy}, target ${nomad}`);
    if (id === "preflight" || id === "trial") log(JSON.stringify(facts[id].estimate));
  }
  log(formatImportCosts(facts.trial.estimate!.size, seconds.import, before, target.readUsage()).join("\n"));
  expect(await context.world.keys.evidence()).toMatchObject({ verdict: "pass" });
});

check("an undo after the thaw accepts the source", 10, async () => {
  await expect(requireLegacyConvexUnchanged(createContext())).resolves.toBeUndefined();
});

check("the import wrote within 30 % of the predicted WAL", 1, () => {
  const predicted = computeCost(IMPORT_BYTES.wal, facts.trial.estimate!.size);
  expect(Math.abs(predicted / target.readUsage().walBytes - 1)).toBeLessThanOrEqual(0.3);
});

check("the target stayed within production's memory limit", 1, () => {
  const { memory, memoryMax = memory } = environment.resources.convex;
  expect(target.readPeakBytes()).toBeLessThan(memoryMax.bytes);
});

check("the source needed no more memory than the preflight requires", 1, async () => {
  const { neededBytes } = (await createContext().world.source.sqliteExport())!;
  log(`required: ${formatBytes(neededBytes)}`);
  expect(source.readPeakBytes()).toBeLessThan(neededBytes);
});

for (const id of ["preflight", "trial"] as const)
  check(`the estimate of the ${id} is within 30 %`, 1, () => {
    expect(Math.abs(computeError(facts[id].estimate!))).toBeLessThanOrEqual(0.3);
  });
