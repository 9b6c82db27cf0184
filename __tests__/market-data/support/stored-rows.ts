/** Compares the stored candles and funding rates with the exchange double's market, and not through the preload. */
import type { CandleSpan } from "../../../contracts/market-data-report";
import { exchangeSymbol } from "../../../lab/doubles/backend/pairs";
import { openTimeAt, type Interval } from "../../../lab/doubles/exchange/intervals";
import {
  candleAt,
  formatPrice,
  formatQuantity,
  fundingIntervalMs,
  fundingRateAt,
} from "../../../lab/doubles/exchange/market";
import { ENVIRONMENT, type Simulation } from "./simulation";

export interface Difference {
  readonly pair: string;
  /** A candle interval, or "funding". */
  readonly interval: string;
  readonly time: number;
  /** A shifted candle has the next one's opening price. A misplaced row is at a time at which the market has none. */
  readonly kind: "missing" | "wrong" | "shifted" | "misplaced";
}

export interface Comparison {
  readonly rows: number;
  readonly differences: readonly Difference[];
}

export const isWithin = ({ pair, interval, time }: Difference, spans: readonly CandleSpan[]): boolean =>
  spans.some((span) => span.pair === pair && span.interval === interval && span.from <= time && time < span.to);

export const formatDifference = ({ pair, interval, time, kind }: Difference): string =>
  `${pair} ${interval} ${new Date(time).toISOString()} ${kind}`;

function readRows(simulation: Simulation, time: string, rest: string): Map<number, number[]> {
  const lines = simulation.query(`SELECT extract(epoch FROM ${time}) * 1000, ${rest}`);
  return new Map(lines.map((line) => line.split("|").map(Number)).map(([at, ...values]) => [at, values]));
}

/**
 * Compares every candle from `from` on. One that closed after `closedBy` may still lack its last trades or be absent,
 * so only its opening price is compared.
 */
export function compareCandles(
  simulation: Simulation,
  { from, closedBy, now }: { from: number; closedBy: number; now: number },
): Comparison {
  const differences: Difference[] = [];
  const intervals = simulation.settings.BINGX_MARKET_DATA_INTERVALS?.split(",") ?? ENVIRONMENT.coverage.intervals;
  let rows = 0;
  for (const pair of simulation.pairs)
    for (const interval of intervals as readonly Interval[]) {
      const symbol = exchangeSymbol(pair);
      const series = `FROM bingx_candles WHERE pair = '${pair}' AND interval = '${interval}'`;
      const stored = readRows(simulation, "open_time", `open, high, low, close, volume ${series}`);
      const valuesAt = (time: number): number[] => {
        const { open, high, low, close, volume } = candleAt(symbol, time, interval, now);
        const prices = [open, high, low, close].map((price) => formatPrice(symbol, price));
        return [...prices, formatQuantity(volume)].map(Number);
      };
      const add = (time: number, kind: Difference["kind"]): number => differences.push({ pair, interval, time, kind });
      rows += stored.size;
      for (const [time, values] of stored) {
        const next = openTimeAt(interval, time, 1);
        const count = next <= closedBy ? values.length : 1;
        if (time > now || openTimeAt(interval, time) !== time) add(time, "misplaced");
        else if (valuesAt(time).some((value, at) => at < count && value !== values[at]))
          add(time, values[0] === valuesAt(next)[0] ? "shifted" : "wrong");
      }
      let time = openTimeAt(interval, from - 1, 1);
      for (; openTimeAt(interval, time, 1) <= closedBy; time = openTimeAt(interval, time, 1))
        if (!stored.has(time)) add(time, "missing");
    }
  return { rows, differences };
}

/** Compares every stored rate, and expects each settlement from the oldest stored one up to `settledBy`. */
export function compareFunding(simulation: Simulation, settledBy: number): Comparison {
  const differences: Difference[] = [];
  let rows = 0;
  for (const pair of simulation.pairs) {
    const symbol = exchangeSymbol(pair);
    const everyMs = fundingIntervalMs(symbol);
    const stored = readRows(simulation, "funding_time", `funding_rate FROM bingx_funding_rates WHERE pair = '${pair}'`);
    const add = (time: number, kind: Difference["kind"]): number =>
      differences.push({ pair, interval: "funding", time, kind });
    rows += stored.size;
    for (const [time, [rate]] of stored)
      if (time % everyMs !== 0) add(time, "misplaced");
      else if (rate !== Number(fundingRateAt(symbol, time).toFixed(8))) add(time, "wrong");
    const oldest = Math.min(settledBy - (settledBy % everyMs), ...stored.keys());
    for (let time = oldest; time <= settledBy; time += everyMs) if (!stored.has(time)) add(time, "missing");
  }
  return { rows, differences };
}
