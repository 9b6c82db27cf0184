/** What is asked of Prometheus, under the names that the screen and the alerts share. */
import { allPairs, FEED_NAMES, FEED_RECORDS, mayBeEmpty } from "../../contracts/markets";
import { inPostgres, STORE_SWITCHES } from "../../contracts/app-store";
import type { Environment } from "../../environments/schema";

/** Answers of a gateway that were errors of the platform, as a part of all of them. */
export const ERROR_RATIO = `sum(rate(haproxy_frontend_http_responses_total{code="5xx"}[5m])) / sum(rate(haproxy_frontend_http_requests_total[5m]))`;
export const OUTAGES = "max by (finding) (gvfx_guardian_outage)";
export const WORKER_RUNS = `max by (node) (gvfx_worker_lease_phase{phase="active"})`;

/** A question to the app's Postgres, and what its columns are. Those that are no label are numbers. */
export interface Question {
  readonly name: string;
  readonly sql: string;
  readonly labels: readonly string[];
  readonly numbers: readonly string[];
}

/** Of candles, shortest first, as Postgres names them. */
const UNITS = { m: "minutes", h: "hours", d: "days", w: "weeks", M: "months" } as const;
type Unit = keyof typeof UNITS;
const ORDER = Object.keys(UNITS);

function shortest(intervals: readonly string[]): { readonly interval: string; readonly length: string } {
  const parts = intervals.map((interval) => ({
    interval,
    count: Number.parseInt(interval, 10),
    unit: interval.at(-1) as Unit,
  }));
  const [{ interval, count, unit }] = parts.sort(
    (a, b) => ORDER.indexOf(a.unit) - ORDER.indexOf(b.unit) || a.count - b.count,
  );
  return { interval, length: `${count} ${UNITS[unit]}` };
}

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** What nobody else measures: the app has no metrics of its feeds and orders. Each finds its rows by an index. */
export function questions({ markets, coverage, tuning }: Environment): Question[] {
  const pairs = (markets.bingxOverride ?? allPairs(markets)).filter((pair) => !mayBeEmpty(pair));
  const candles = shortest(coverage.intervals);
  const newest = FEED_NAMES.map((feed) => {
    const { table, time } = FEED_RECORDS[feed];
    // A candle is as young as its end.
    const only = feed === "candles" ? ` AND interval = ${literal(candles.interval)}` : "";
    const more = feed === "candles" ? ` + interval ${literal(candles.length)}` : "";
    return `SELECT ${literal(feed)} AS feed, pair, (SELECT max(${time})${more} FROM ${table} t WHERE t.pair = p.pair${only}) AS newest FROM pairs p`;
  });
  return [
    {
      name: "gvfx_postgres",
      // pg_stat_activity hides the backend type of other roles' sessions from an ordinary role.
      sql: "SELECT sum(numbackends) AS connections, (SELECT sum(pg_database_size(oid)) FROM pg_database) AS bytes FROM pg_stat_database",
      labels: [],
      numbers: ["connections", "bytes"],
    },
    ...(inPostgres(tuning.worker, STORE_SWITCHES.marketData)
      ? [
          {
            name: "gvfx_feed",
            sql:
              `WITH pairs AS (SELECT unnest(ARRAY[${pairs.map(literal).join(", ")}]) AS pair) SELECT feed, pair, greatest(0, ` +
              `extract(epoch FROM now() - newest)) AS age_seconds FROM (${newest.join(" UNION ALL ")}) rows WHERE newest IS NOT NULL`,
            labels: ["feed", "pair"],
            numbers: ["age_seconds"],
          },
        ]
      : []),
    ...(inPostgres(tuning.worker, STORE_SWITCHES.trading)
      ? [
          {
            name: "gvfx_orders",
            // "failed" is reported even at 0: a series that begins at 1 shows no increase.
            sql: "SELECT status, count(id) AS count FROM trade_executions FULL JOIN (VALUES ('failed')) AS known (status) USING (status) GROUP BY status",
            labels: ["status"],
            numbers: ["count"],
          },
        ]
      : []),
  ];
}

/** As postgres_exporter takes them. */
export function exporterQueries(env: Environment): object {
  const column = (usage: "LABEL" | "GAUGE") => (name: string) => ({ [name]: { usage, description: name } });
  return Object.fromEntries(
    questions(env).map(({ name, sql, labels, numbers }) => [
      name,
      { query: sql, metrics: [...labels.map(column("LABEL")), ...numbers.map(column("GAUGE"))] },
    ]),
  );
}
