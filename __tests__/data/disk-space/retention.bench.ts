/**
 * `npm run bench:retention`: 90 days of backups on an accelerated clock, with the default retention and a weekly trim.
 * A day has one base backup and one incremental run. Needs Linux, Postgres, restic 0.17 or newer and libfaketime.
 *
 * GVFX_BENCH_SCALE divides the measured write rates, and GVFX_PROPERTY_SEED selects the restored points. With
 * GVFX_BENCH_DAYS below 90 (at least 21), retention is shortened to a few days.
 */
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { forecastDisk, REFERENCE_WRITE_RATES, type DiskForecast } from "../../../contracts/disk-forecast";
import { Duration, Size } from "../../../contracts/units";
import { SeededRandom } from "../../../lab/dataset/random";
import type { TableFingerprint } from "../../../runtime/restore/fingerprint";
import { environment } from "../../jobs/support/example-environment";
import { BackupNode, type RunCost } from "./support/backup-node";
import { AcceleratedDatabase, DAY_MS } from "./support/database";
import { TRIM_COMMAND, TRIM_KEEPS_DAYS } from "./support/guide";

const DAYS = Number(process.env.GVFX_BENCH_DAYS ?? 90);
const SCALE = Number(process.env.GVFX_BENCH_SCALE ?? 500);
const SEED = Number(process.env.GVFX_PROPERTY_SEED ?? 1);
const backup = {
  ...environment.dataPlane.backup,
  ...(DAYS < 90 && { keepWal: Duration.hours(48), keepDaily: 4, keepWeekly: 0 }),
};
const START = Date.parse("2025-01-06T01:00:00Z");
/** The base backup is taken by the first run after `baseEvery`, so it is a little later each day. */
const timeOf = (day: number): number => START + day * (DAY_MS + backup.interval.milliseconds);
/** Last days of the weeks with which the final week is compared: once all retention is full, and once the daily is. */
const [LEVEL_DAY, EARLY_DAY] = DAYS < 90 ? [DAYS - 7, 14] : [DAYS - 21, 21];

const say = (line: string): void => void process.stdout.write(`${line}\n`);
const mib = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`;

const root = mkdtempSync(join(tmpdir(), "gvfx-retention-"));
const database = new AcceleratedDatabase(root, SCALE, timeOf(-1));
const node = new BackupNode(root, { ...environment, dataPlane: { ...environment.dataPlane, backup } }, database);
const days: Record<"base" | "stream", RunCost>[] = [];
const points: { time: string; tables: readonly TableFingerprint[] }[] = [];
let forecast: DiskForecast;

/** Returns a figure's values in the week up to `day`, in ascending order. */
function week(day: number, figure: keyof RunCost, kind: "base" | "stream" = "base"): number[] {
  return days
    .slice(day - 7, day)
    .map((runs) => runs[kind][figure])
    .sort((a, b) => a - b);
}

/** Forecasts from the workload's rates, before the first backup exists. */
async function forecastWorkload(): Promise<DiskForecast> {
  const sizes = await database.sql(`SELECT sum(pg_total_relation_size(relid)), (SELECT sum(pg_database_size(oid))
    FROM pg_database), (SELECT oid FROM pg_database WHERE datname = current_database()) FROM pg_stat_user_tables`);
  const [market, all, oid] = sizes.split("|").map(Number);
  const data = await node.measureCompression(`postgres/data/base/${oid}`);
  await database.writeUntil(timeOf(0));
  await node.waitForMark();
  const wal = await node.measureCompression("backups/stream/*/wal/0*[0-9A-F]");
  const [growthPerDay, walPerDay] = [market / TRIM_KEEPS_DAYS, REFERENCE_WRITE_RATES.walPerDay.bytes / SCALE].map(
    (bytes) => Size.parse(`${Math.round(bytes / 1024)}KiB`),
  );
  say(await database.sh("postgres --version; restic version"));
  say(`rows and WAL at 1/${SCALE} of the measured rates: ${mib(growthPerDay.bytes)} and ${mib(walPerDay.bytes)} a day`);
  say(`they compress to ${data.toFixed(2)} and ${wal.toFixed(2)}; seed ${SEED}`);
  return forecastDisk(all - market, backup, { growthPerDay, walPerDay, compression: { data, wal } });
}

/** Records the tables between two commits, so that a restore that is off by one commit differs. */
async function recordPoint(time: number): Promise<void> {
  await database.writeUntil(time);
  const tables = await database.fingerprint();
  points.push({ time: new Date(database.now()).toISOString(), tables });
  await database.writeUntil(time);
  expect(await database.fingerprint()).not.toEqual(tables);
}

jest.setTimeout(Duration.hours(3).milliseconds);

beforeAll(async () => {
  chmodSync(root, 0o755);
  await database.start();
  await node.start();
  forecast = await forecastWorkload();
  await node.backUp("base");
  const random = new SeededRandom(SEED);
  const due = Array.from({ length: 10 }, () => timeOf(DAYS) - random.below(backup.keepWal.milliseconds));
  due.sort((a, b) => a - b);
  const runAt = async (day: number, kind: "base" | "stream"): Promise<RunCost> => {
    while (due[0] <= timeOf(day)) await recordPoint(due.shift()!);
    await database.writeUntil(timeOf(day));
    return node.backUp(kind);
  };
  for (let day = 1; day <= DAYS; day++) {
    if (day % 7 === 0) await database.sh(TRIM_COMMAND);
    const [stream, base] = [await runAt(day - 0.5, "stream"), await runAt(day, "base")];
    days.push({ base, stream });
    const figures = Object.entries(base).map(
      ([name, n]) => `${name} ${name.endsWith("Seconds") ? n.toFixed(1) : mib(n)}`,
    );
    say(`day ${day}: ${figures.join(", ")}`);
  }
});

afterAll(async () => {
  await node.stop();
  await database.stop();
  rmSync(root, { recursive: true, force: true });
});

test.each(["total", "repository", "runCopy"] as const)(
  "the backup node's peak disk usage (%s) is within 20 % of the forecast",
  (figure) => {
    const { repository, stream, runCopy } = forecast.backupNode;
    const expected = { repository, runCopy, total: repository + stream + runCopy }[figure];
    const peak = Math.max(...days.map(({ base }) => base[figure]));
    say(`${figure}: peak ${mib(peak)}, forecast ${mib(expected)} (${((peak / expected) * 100).toFixed(0)} %)`);
    expect(Math.abs(peak / expected - 1)).toBeLessThanOrEqual(0.2);
  },
);

test.each(["total", "repository"] as const)("the weekly peak of the %s disk usage levels off", (figure) => {
  const [earlier, last] = [LEVEL_DAY, DAYS].map((day) => week(day, figure)[6]);
  say(`${figure}: weekly peak ${mib(earlier)} on day ${LEVEL_DAY}, ${mib(last)} on day ${DAYS}`);
  expect(last / earlier).toBeLessThanOrEqual(1.1);
});

// Wall time has the wider margin, because it depends on the machine's other work.
describe.each([
  ["cpuSeconds", 1.25],
  ["wallSeconds", 1.5],
] as const)("the weekly median of %s", (figure, margin) => {
  test.each(["base", "stream"] as const)(
    "of a %s backup run grows by no more than the allowed factor as the repository ages",
    (kind) => {
      const [early, last] = [EARLY_DAY, DAYS].map((day) => week(day, figure, kind)[3]);
      say(
        `${kind} run, ${figure}: weekly median ${early.toFixed(2)} on day ${EARLY_DAY}, ${last.toFixed(2)} on day ${DAYS}`,
      );
      expect(last / early).toBeLessThanOrEqual(margin);
    },
  );
});

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  "a point-in-time restore to a random time (sample %i) gives exactly the rows that existed then",
  async (number) => {
    const { time, tables } = points[number - 1];
    const report = await node.restore("--time", time);
    expect(report).toMatchObject({
      verdict: "proven",
      recoveryPoint: time,
      tables: expect.arrayContaining([...tables]),
    });
    say(`${time}: ${tables.reduce((sum, { rows }) => sum + rows, 0)} rows restored with equal hashes`);
  },
);
