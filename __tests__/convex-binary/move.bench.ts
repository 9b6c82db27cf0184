/**
 * Times the data move from a real backend on SQLite to one on Postgres, with the archive and in full. GVFX_BENCH_GB is
 * the exported size. GVFX_BENCH_SOURCE names a folder that keeps the source's data between runs. It runs outside Jest's
 * sandbox, which would slow the snapshot checks.
 */
import { mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  IMPORT_DISK_BYTES_COEFFICIENTS,
  estimateSecondsOrBytesFromDataSize,
} from "../../migration/convex/reference-figures";
import { planSqliteExport, recommendSqliteSettings } from "../../migration/convex/sqlite-export";
import { APP_TABLES } from "../../lab/dataset/app-tables";
import { requireLegacyConvexUnchanged } from "../../migration/data-move/steps/safety-checks";
import { run } from "../../scripts/systems/run";
import { formatBytes } from "../../scripts/command/format";
import { check, log, step } from "../e2e/support/sequence";
import { environment } from "../jobs/support/example-environment";
import { ConvexBackend, createClients } from "./support/backend";
import { APP } from "./support/inputs";
import { importDataset } from "./support/market-data";
import { TimedMove } from "./support/timed-move";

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
const [archive, full] = [new TimedMove(source, true), new TimedMove(source, false)];
afterAll(() =>
  Promise.all([GVFX_BENCH_SOURCE ? source.kill() : source.close(), archive.target.close(), full.target.close()]),
);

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

step("archive: move the data", 120, () => archive.run());

check("archive: the guide's commands load a table once, and change no other", 60, async () => {
  const [{ target }, { name }] = [archive, APP_TABLES[1]];
  const { clients, fact, file } = archive.createContext();
  const commands = /### Load an archived table[^]*?```sh\n([^]*?)```/.exec(
    readFileSync("docs/guides/data-move.md", "utf8"),
  )![1];
  const script = `export CI=1 CONVEX_SELF_HOSTED_URL=${target.address}
export CONVEX_SELF_HOSTED_ADMIN_KEY='${await target.access("nomad").adminKey()}'
ln -sf "$PWD/package.json" "$PWD/node_modules" '${target.folder}'
cd '${target.folder}'
${commands.replace("ARCHIVE", "legacy.zip").replaceAll("bingx_candles", name)}`;
  await run("sh", ["-ec", script]);
  await expect(run("sh", ["-ec", script])).rejects.toThrow(/already exists/);
  await clients.target.exportTo(file("loaded.zip"));
  const diffs = await clients.snapshots.diff(fact("export").file, file("loaded.zip"));
  expect(diffs).toMatchObject([{ table: "bingx_candles", added: 0, changed: 0 }]);
  expect((await clients.target.counts()).get(name)).toBeGreaterThan(0);
});

step("full: move the data", 240, async () => {
  await archive.target.kill();
  await full.run();
});

check("full: the import wrote within 30 % of the predicted WAL", 1, () => {
  const predicted = estimateSecondsOrBytesFromDataSize(
    IMPORT_DISK_BYTES_COEFFICIENTS.wal,
    full.facts.trial.estimate!.size,
  );
  expect(Math.abs(predicted / full.target.readUsage().walBytes - 1)).toBeLessThanOrEqual(0.3);
});

check("full: the move wrote at most 8 GB of WAL for each exported GB", 1, () => {
  expect(full.target.readUsage().walBytes).toBeLessThanOrEqual(8 * DATASET.bytes);
});

check("full: the target stayed within production's memory limit", 1, () => {
  const { memory, memoryMax = memory } = environment.resources.convex;
  expect(full.target.readPeakBytes()).toBeLessThan(memoryMax.bytes);
});

check("the source needed no more memory than the preflight requires", 1, async () => {
  const { neededBytes } = (await full.createContext().clients.source.sqliteExport())!;
  log(`required: ${formatBytes(neededBytes)}`);
  expect(source.readPeakBytes()).toBeLessThan(neededBytes);
});

for (const [name, move] of Object.entries({ archive, full })) {
  check(`${name}: an undo after the thaw accepts the source`, 10, async () => {
    await expect(requireLegacyConvexUnchanged(move.createContext())).resolves.toBeUndefined();
  });

  for (const id of ["preflight", "trial"] as const)
    check(`${name}: the estimate of the ${id} is within 30 %`, 1, () => {
      expect(Math.abs(move.computeError(id))).toBeLessThanOrEqual(0.3);
    });
}

check("the archive's halt is at most 0.3 of the full move's", 1, () => {
  log(`halts: ${archive.haltSeconds.toFixed(0)} s with the archive, ${full.haltSeconds.toFixed(0)} s in full`);
  expect(archive.haltSeconds / full.haltSeconds).toBeLessThanOrEqual(0.3);
});
