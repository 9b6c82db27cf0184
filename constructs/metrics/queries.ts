/** PromQL expressions shared by the metrics page and the alerts, and the SQL queries of the Postgres exporter. */
import { ingestedPairs, FEED_NAMES, FEED_DEFINITIONS, isUnstreamedPair } from "../../contracts/markets";
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { quoteSqlLiteral } from "../../contracts/sql";
import type { Environment } from "../../environments/schema";

/** PromQL for the fraction of gateway requests that returned a 5xx status in the last five minutes. */
export const ERROR_RATIO = `sum(rate(haproxy_frontend_http_responses_total{code="5xx"}[5m])) / sum(rate(haproxy_frontend_http_requests_total[5m]))`;
/** PromQL for the outages that the guardian reports, with one series per kind of outage (the `finding` label). */
export const OUTAGES_QUERY = "max by (finding) (gvfx_guardian_outage)";
/** PromQL that is 1 for the node whose worker is active, meaning that it holds the Consul lock (lease). */
export const ACTIVE_WORKER_QUERY = `max by (node) (gvfx_worker_lease_phase{phase="active"})`;

/**
 * A SQL query that the exporter runs on the app's database. Each result column is either a label or a gauge
 * (`numbers`).
 */
export interface ExporterSqlQuery {
  readonly name: string;
  readonly sql: string;
  readonly labels: readonly string[];
  readonly numbers: readonly string[];
}

/** Postgres interval units for the suffixes of candle intervals, shortest first. */
const INTERVAL_UNITS = { m: "minutes", h: "hours", d: "days", w: "weeks", M: "months" } as const;
type IntervalUnit = keyof typeof INTERVAL_UNITS;
const UNIT_ORDER = Object.keys(INTERVAL_UNITS);

function shortestInterval(intervals: readonly string[]): { readonly interval: string; readonly length: string } {
  const parts = intervals.map((interval) => ({
    interval,
    count: Number.parseInt(interval, 10),
    unit: interval.at(-1) as IntervalUnit,
  }));
  const [{ interval, count, unit }] = parts.sort(
    (a, b) => UNIT_ORDER.indexOf(a.unit) - UNIT_ORDER.indexOf(b.unit) || a.count - b.count,
  );
  return { interval, length: `${count} ${INTERVAL_UNITS[unit]}` };
}

/**
 * Returns the exporter's queries for database, feed and order metrics, which the app does not expose itself. Each query
 * uses an index.
 */
export function listExporterSqlQueries({ markets, coverage, tuning }: Environment): ExporterSqlQuery[] {
  const pairs = ingestedPairs(markets).filter((pair) => !isUnstreamedPair(pair));
  const candles = shortestInterval(coverage.intervals);
  const newest = FEED_NAMES.map((feed) => {
    const { table, time } = FEED_DEFINITIONS[feed];
    // A candle's age is measured from the end of its interval.
    const only = feed === "candles" ? ` AND interval = ${quoteSqlLiteral(candles.interval)}` : "";
    const more = feed === "candles" ? ` + interval ${quoteSqlLiteral(candles.length)}` : "";
    return `SELECT ${quoteSqlLiteral(feed)} AS feed, pair, (SELECT max(${time})${more} FROM ${table} t WHERE t.pair = p.pair${only}) AS newest FROM pairs p`;
  });
  return [
    {
      name: "gvfx_postgres",
      // Count connections in pg_stat_database, because pg_stat_activity hides the backend type of other roles' sessions
      // from an ordinary role.
      sql: "SELECT sum(numbackends) AS connections, (SELECT sum(pg_database_size(oid)) FROM pg_database) AS bytes FROM pg_stat_database",
      labels: [],
      numbers: ["connections", "bytes"],
    },
    ...(isStoredInPostgres(tuning.worker, POSTGRES_STORAGE_FLAGS.marketData)
      ? [
          {
            name: "gvfx_feed",
            sql:
              `WITH pairs AS (SELECT unnest(ARRAY[${pairs.map(quoteSqlLiteral).join(", ")}]) AS pair) SELECT feed, pair, greatest(0, ` +
              `extract(epoch FROM now() - newest)) AS age_seconds FROM (${newest.join(" UNION ALL ")}) rows WHERE newest IS NOT NULL`,
            labels: ["feed", "pair"],
            numbers: ["age_seconds"],
          },
        ]
      : []),
    ...(isStoredInPostgres(tuning.api, POSTGRES_STORAGE_FLAGS.trading)
      ? [
          {
            name: "gvfx_orders",
            // Always report a count of failed orders, even 0. If the series first appeared with the value 1, Prometheus
            // would see no increase and miss the first failure.
            sql: "SELECT status, count(id) AS count FROM trade_executions FULL JOIN (VALUES ('failed')) AS known (status) USING (status) GROUP BY status",
            labels: ["status"],
            numbers: ["count"],
          },
        ]
      : []),
  ];
}

/** Returns the queries in the format of postgres_exporter's query file. */
export function exporterQueries(env: Environment): object {
  const column = (usage: "LABEL" | "GAUGE") => (name: string) => ({ [name]: { usage, description: name } });
  return Object.fromEntries(
    listExporterSqlQueries(env).map(({ name, sql, labels, numbers }) => [
      name,
      { query: sql, metrics: [...labels.map(column("LABEL")), ...numbers.map(column("GAUGE"))] },
    ]),
  );
}

/**
 * PromQL for the usage of each disk, except read-only images such as snaps, which are always full. Nomad reports no
 * file system type, so a disk counts as an image if it is completely full and is also a loop device, an optical drive,
 * or under 1 GiB (a cloud-init drive). Excluding every full disk would hide a full ZFS dataset.
 */
export const DISK_USED_PERCENT =
  "nomad_client_host_disk_used_percent unless (nomad_client_host_disk_used == nomad_client_host_disk_size and " +
  '(nomad_client_host_disk_size{disk=~"/dev/(loop|sr)[0-9].*"} or nomad_client_host_disk_size < 2^30))';
