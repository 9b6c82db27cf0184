/** Forecasts the disk space of the data node and the backup node. docs/guides/maintenance.md#disk-space lists the terms. */
import { Duration, Size } from "./units";
import { BACKUP_DISK_RESERVE } from "./volumes";

export interface WriteRates {
  /** Daily growth of the database, indexes included, before old market data is deleted. */
  readonly growthPerDay: Size;
  readonly walPerDay: Size;
  /** Bytes that restic stores per byte of the database, and per byte of WAL. */
  readonly compression: { readonly data: number; readonly wal: number };
}

/** Measured write rates of the app with the default pairs and market data in Postgres (docs/reference/measured.md). */
export const REFERENCE_WRITE_RATES: WriteRates = {
  growthPerDay: Size.mebibytes(1_200),
  walPerDay: Size.mebibytes(7_500),
  compression: { data: 0.13, wal: 0.27 },
};

/** The number of pairs and the stream's flush interval with which REFERENCE_WRITE_RATES were measured. */
const REFERENCE_INGESTION: IngestionSettings = { pairs: 8, flushInterval: Duration.seconds(1) };
/** The part of the reference growth that no trim deletes, and that hardly depends on the pairs: mostly Convex's logs. */
const UNTRIMMED_GROWTH_PER_DAY = Size.mebibytes(100);
/** Share of trades in the market data. The rest is order books, tickers and mark prices, stored once per flush. */
const TRADES_SHARE = 0.4;
/** Period for which disks are sized, if nothing limits the data's growth. */
export const FORECAST_HORIZON_DAYS = 365;

export interface IngestionSettings {
  readonly pairs: number;
  /** The worker's BINGX_WS_FLUSH_INTERVAL_MS. */
  readonly flushInterval: Duration;
}

/** Returns the reference rates, scaled to an environment's pairs and feeds. */
export function scaleWriteRates({ pairs, flushInterval }: IngestionSettings): WriteRates {
  const { growthPerDay, walPerDay, compression } = REFERENCE_WRITE_RATES;
  const flushes = REFERENCE_INGESTION.flushInterval.milliseconds / flushInterval.milliseconds;
  const load = (pairs / REFERENCE_INGESTION.pairs) * (TRADES_SHARE + (1 - TRADES_SHARE) * flushes);
  const growth = UNTRIMMED_GROWTH_PER_DAY.mib + (growthPerDay.mib - UNTRIMMED_GROWTH_PER_DAY.mib) * load;
  return {
    growthPerDay: Size.mebibytes(Math.round(growth)),
    walPerDay: Size.mebibytes(Math.round((walPerDay.mib * growth) / growthPerDay.mib)),
    compression,
  };
}

/**
 * Returns how many days of growth the disks must hold: the whole horizon without a retention, and otherwise the trimmed
 * data's peak, plus what no trim deletes during the rest of the horizon.
 */
export function estimateGrowthDays(retention: Duration | undefined, { growthPerDay }: WriteRates): number {
  if (!retention) return FORECAST_HORIZON_DAYS;
  const peak = estimatePeakSizeToDailyGrowthRatio(retention);
  return peak + (Math.max(0, FORECAST_HORIZON_DAYS - peak) * UNTRIMMED_GROWTH_PER_DAY.mib) / growthPerDay.mib;
}

/**
 * Peak size of market data with a 30-day retention, as a multiple of its daily growth. It exceeds 30, because indexes
 * are slow to reuse freed space.
 */
export const PEAK_SIZE_TO_DAILY_GROWTH_RATIO = 40;
/**
 * Space for Nomad, Consul and Vault snapshots in the restic repository: one day of them until the next prune, plus
 * 10 MB for each retained backup.
 */
const CLUSTER_SNAPSHOTS_SIZE = Size.mebibytes(512);
/** Bytes of WAL written per byte of market data that the trim job deletes and vacuums. */
const TRIM_WAL_RATIO = 0.6;
/**
 * Extra space per base backup: restic stores whole chunks of about 1.5 MiB, and about 16 tables and indexes each have
 * one partly changed chunk.
 */
const CHUNK_OVERHEAD = Size.mebibytes(24);
/**
 * Postgres's max_wal_size. The WAL can exceed maxSlotWal by this much, because only a checkpoint enforces that limit.
 */
const MAX_WAL_SIZE = Size.gibibytes(1);
const DAY_SECONDS = Duration.hours(24).seconds;

/** The fields of `dataPlane.backup` that determine disk use. */
export interface RetentionSettings {
  readonly baseEvery: Duration;
  readonly keepWal: Duration;
  readonly keepDaily: number;
  readonly keepWeekly: number;
  readonly maxSlotWal: Size;
}

/** Peak disk use in bytes, without images, logs and metrics. The off-site copy is as large as `repository`. */
export interface DiskForecast {
  readonly dataNode: Readonly<Record<"data" | "wal" | "reserve" | "total", number>>;
  readonly backupNode: Readonly<
    Record<"repository" | "clusterSnapshots" | "stream" | "runCopy" | "rehearsalCopy" | "reserve" | "total", number>
  >;
}

/**
 * Returns the peak disk use once the repository holds as many backups as the retention policy keeps.
 * @param dataBytes current size of Postgres and the object store
 * @param growthDays days of database growth to add. @default PEAK_SIZE_TO_DAILY_GROWTH_RATIO
 */
export function forecastDisk(
  dataBytes: number,
  settings: RetentionSettings,
  { growthPerDay, walPerDay, compression }: WriteRates = REFERENCE_WRITE_RATES,
  growthDays: number = PEAK_SIZE_TO_DAILY_GROWTH_RATIO,
): DiskForecast {
  const data = dataBytes + growthPerDay.bytes * growthDays;
  const baseDays = settings.baseEvery.seconds / DAY_SECONDS;
  // WAL is pruned one stream (the WAL between two base backups) at a time, so one extra stream exists at the peak.
  const streams = Math.ceil(settings.keepWal.seconds / settings.baseEvery.seconds) + 1;
  const walOf = (days: number): number =>
    walPerDay.bytes * days + Math.ceil(days / 7) * 7 * growthPerDay.bytes * TRIM_WAL_RATIO;

  // Each older base backup adds the Postgres pages that changed before the next backup. A page changes twice: when its
  // rows are written, and when retention deletes them.
  let [bases, coveredDays] = [data, 0];
  for (const [everyDays, untilDays] of [
    [baseDays, streams * baseDays],
    [Math.max(baseDays, 1), Math.max(baseDays, 1) * settings.keepDaily],
    [Math.max(baseDays, 7), Math.max(baseDays, 7) * (settings.keepWeekly - 1)],
  ]) {
    const count = Math.max(0, Math.ceil((untilDays - coveredDays) / everyDays));
    bases += count * Math.min(data, 2 * growthPerDay.bytes * everyDays + CHUNK_OVERHEAD.bytes);
    coveredDays += count * everyDays;
  }

  const repository = bases * compression.data + walOf(streams * baseDays) * compression.wal;
  const stream = walOf(baseDays);
  const reserve = BACKUP_DISK_RESERVE.bytes;
  return {
    dataNode: withTotal({ data, wal: settings.maxSlotWal.plus(MAX_WAL_SIZE).bytes, reserve }),
    backupNode: withTotal({
      repository,
      clusterSnapshots: CLUSTER_SNAPSHOTS_SIZE.bytes,
      stream,
      runCopy: data,
      rehearsalCopy: data + stream,
      reserve,
    }),
  };
}

function withTotal<Parts extends Record<string, number>>(parts: Parts): Parts & { total: number } {
  return { ...parts, total: Math.ceil(Object.values(parts).reduce((sum, bytes) => sum + bytes)) };
}

/** Returns the size at which market data levels off under `retention`, as a multiple of its daily growth. */
export const estimatePeakSizeToDailyGrowthRatio = (retention: Duration = Duration.days(30)): number =>
  PEAK_SIZE_TO_DAILY_GROWTH_RATIO - 30 + retention.seconds / DAY_SECONDS;
