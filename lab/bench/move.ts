/**
 * `npm run bench:move -- 477MiB` measures how long the data move halts trading. It needs a lab in which legacy owns the
 * worker (`npm run lab -- --owner legacy`), and replaces that lab's data. It undoes any previous move, fills legacy's
 * Convex with market data of the given size, and runs `gvfx data move` as the runbook describes. It prints the estimated
 * and the measured halt, and the figures that calibrate migration/convex/reference-figures.ts. An optional second
 * size adds that much data to legacy's Postgres, whose copy then counts towards the WAL.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { cpus, loadavg, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { Size } from "../../contracts/units";
import { loadEnvironment } from "../../environments/load";
import { errorMessage, formatColumns } from "../../scripts/command/format";
import { formatPostImportBackupResult } from "../../migration/convex/import-backup";
import { APP_TABLES } from "../dataset/app-tables";
import { writeDataset } from "../dataset/write";
import { formatConvexImportResourceUsage, readDataNodeUsage } from "./move-usage";
import { estimateTradingHalt, type TradingHaltEstimate } from "../../migration/data-move/estimate";
import type { DataMoveStatusSummary } from "../../migration/data-move/status";
import { run } from "../../scripts/systems/run";

/** Fraction of the data set's bytes that are stored files (model artefacts). Most of the app's data is market data. */
const STORED_FILE_FRACTION = 0.25;
/** Size on disk of one row of `bingx_trades`. */
const TRADE_ROW_BYTES = 117;

/** Runs `gvfx data ...` in the lab, never in the environment that the shell has selected. */
async function runGvfxData(args: readonly string[], accept: readonly number[] = [0]): Promise<string> {
  console.error(`${new Date().toISOString()} gvfx data ${args.join(" ")}`);
  const { output } = await run(process.execPath, ["scripts/gvfx.mjs", "data", ...args], {
    env: { GVFX_ENV: "lab", CI: "true" },
    accept,
    onLine: (line) => console.error(`  ${line}`),
  });
  return output;
}

async function undoPreviousMove(): Promise<void> {
  const previous = JSON.parse(await runGvfxData(["move", "status", "--json"], [0, 1])) as DataMoveStatusSummary | null;
  if (previous && previous.state !== "undone") await runGvfxData(["move", "undo", "--give-up-new-writes"]);
}

/** Replaces the data in legacy's Convex with a generated data set, and returns a description of it. */
async function fillConvex(size: Size): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-bench-move-"));
  try {
    const { path, bytes, documents, files } = await writeDataset(join(folder, "set.zip"), {
      seed: 1,
      tables: APP_TABLES,
      bytes: size.bytes,
      fileShare: STORED_FILE_FRACTION,
    });
    // Accept exit code 1 (differences found): the running worker adds rows before the imported data is compared with
    // the snapshot file.
    const report = await runGvfxData(["import", path, "--to", "legacy", "--replace-everything", "--json"], [0, 1]);
    if (!(JSON.parse(report) as { imported?: boolean }).imported)
      throw new Error("the generated benchmark data could not be imported into legacy's Convex");
    const rows = Object.values(documents).reduce((sum, count) => sum + count, 0);
    return `${(bytes / 1e9).toFixed(2)} GB: ${rows} documents, and ${files} files with ${STORED_FILE_FRACTION * 100} % of the bytes`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Recreates a table of generated trades in legacy's Postgres, and returns a description of its size. */
async function fillPostgres(size: Size): Promise<string> {
  const rows = Math.round(size.bytes / TRADE_ROW_BYTES);
  const { host, port, database } = loadEnvironment("lab").dataMove.timescale!;
  const psql = ["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", host, "-p", `${port}`, "-U", "legacy", database];
  const { output } = await run("docker", ["exec", "--interactive", "gvfx-lab-legacy", ...psql], {
    input: `DROP TABLE IF EXISTS bench_trades;
      CREATE TABLE bench_trades (LIKE bingx_trades INCLUDING DEFAULTS);
      INSERT INTO bench_trades (pair, trade_id, price, quantity, side, executed_at, source)
        SELECT 'BTC-USDT', 1000000000 + n, 2000 + n % 100000 / 100.0, n % 977 / 10.0, 'sell', now() - n * interval '1 s', 'bingx_ws'
        FROM generate_series(1, ${rows}) n;
      ALTER TABLE bench_trades ADD PRIMARY KEY (pair, trade_id);
      SELECT pg_table_size('bench_trades');`,
  });
  return `${(Number(output) / 1e9).toFixed(2)} GB: ${rows} rows`;
}

/**
 * Prints a table of the measured and estimated seconds per step.
 * @param planned the dry run's estimate, which uses the rates of earlier moves if there are any
 * @param reference the estimate from the built-in benchmark rates alone
 */
function printHaltTimings(
  { steps, haltedSeconds, stoppedSeconds, estimate }: DataMoveStatusSummary,
  planned: TradingHaltEstimate,
  reference: TradingHaltEstimate,
): void {
  const estimates = [planned, reference, estimate];
  const cells = (...seconds: readonly (number | undefined)[]): string[] => seconds.map((it) => it?.toFixed(0) ?? "");
  const rows = [
    ["seconds", "measured", "dry run", "reference rates", "after the trial"],
    ...steps.map(({ step, seconds }) => [
      step,
      ...cells(seconds, ...estimates.map((of) => of?.steps.find((it) => it.step === step)?.seconds)),
    ]),
    ["worker and API stopped", ...cells(stoppedSeconds, ...estimates.map(() => undefined))],
    ["trading halted", ...cells(haltedSeconds, ...estimates.map((of) => of?.seconds))],
    ["error in %", ...cells(undefined, ...estimates.map((of) => of && 100 * (of.seconds / haltedSeconds! - 1)))],
  ];
  console.log(formatColumns(rows, (column) => column > 0).join("\n"));
}

async function main([convex = "477MiB", postgres = "0MiB"]: readonly string[]): Promise<void> {
  const sizes = { convex: Size.parse(convex), postgres: Size.parse(postgres) };
  await undoPreviousMove();
  console.log(`Postgres: ${await fillPostgres(sizes.postgres)}`);
  console.log(`Convex: ${await fillConvex(sizes.convex)}`);
  const move = ["move", "--replace-everything", "--json"];
  const { estimate } = JSON.parse(await runGvfxData([...move, "--dry-run"])) as {
    estimate: TradingHaltEstimate;
  };
  const env = loadEnvironment("lab");
  const before = await readDataNodeUsage(env);
  const status = JSON.parse(await runGvfxData(move)) as DataMoveStatusSummary;
  const load = loadavg().map((average) => average.toFixed(1));
  console.log(`${cpus().length} cores, ${(totalmem() / 2 ** 30).toFixed(0)} GiB; load average ${load.join(", ")}`);
  printHaltTimings(status, estimate, estimateTradingHalt(estimate.size, env.dataMove.quietFor, []));
  const { size } = status.estimate!;
  const importSeconds = status.steps.find(({ step }) => step === "import")!.seconds!;
  console.log(`The verifying exports ran ${size.concurrentExports ? "at the same time" : "one after the other"}`);
  console.log(formatPostImportBackupResult(status.backup!).join("\n"));
  console.log(formatConvexImportResourceUsage(size, importSeconds, before, await readDataNodeUsage(env)).join("\n"));
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(errorMessage(error));
  process.exitCode = 1;
});
