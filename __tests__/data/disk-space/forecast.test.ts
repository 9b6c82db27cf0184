import {
  estimateGrowthDays,
  forecastDisk,
  REFERENCE_WRITE_RATES,
  scaleWriteRates,
} from "../../../contracts/disk-forecast";
import { Duration, Size } from "../../../contracts/units";
import { environment } from "../../jobs/support/example-environment";
import { GUIDE } from "./support/guide";

const { backup } = environment.dataPlane;
const GIB = 2 ** 30;

test("the disk space table in the guide matches the computed forecast for the default backup settings", () => {
  const rows = [...GUIDE.matchAll(/^\|[^|]+\| (\d+) \| (\d+) \|/gm)];
  const columns = [Duration.days(30), undefined].map((retention) => {
    const days = estimateGrowthDays(retention, REFERENCE_WRITE_RATES);
    const { dataNode, backupNode } = forecastDisk(5 * GIB, backup, REFERENCE_WRITE_RATES, days);
    const figures = [dataNode, backupNode].flatMap(({ reserve: _, ...parts }) => Object.values(parts));
    return figures.map((bytes) => Math.round(bytes / GIB)).join(" ");
  });
  expect([1, 2].map((column) => rows.map((row) => row[column]).join(" "))).toEqual(columns);
});

test.each([
  [8, 1_000, 1_200, 7_500],
  [16, 1_000, 2_300, 14_375],
  [8, 500, 1_860, 11_625],
  [1, 5_000, 172, 1_072],
])("%d pairs that are flushed every %d ms add %d MiB of data and %d MiB of WAL a day", (pairs, ms, data, wal) => {
  const { growthPerDay, walPerDay } = scaleWriteRates({ pairs, flushInterval: Duration.ms(ms) });
  expect([growthPerDay.mib, walPerDay.mib]).toEqual([data, wal]);
});

test.each([
  ["the defaults", {}, 20, 8],
  ["the least retention", { keepWal: Duration.hours(1), keepDaily: 0, keepWeekly: 0 }, 3, 2],
  ["two base backups a day", { baseEvery: Duration.hours(12), keepDaily: 0, keepWeekly: 0 }, 16, 7.5],
])(
  "with %s, the forecast size of the backup repository is the sum of the retained base backups and days of WAL",
  (_, changes, bases, walDays) => {
    // A database of one byte shares nothing between base backups.
    const rates = { growthPerDay: Size.mebibytes(0), walPerDay: Size.gibibytes(1), compression: { data: 1, wal: 1 } };
    expect(forecastDisk(1, { ...backup, ...changes }, rates).backupNode.repository).toBe(bases + walDays * GIB);
  },
);
