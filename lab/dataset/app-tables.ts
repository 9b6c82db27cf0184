/** Generated market data in the app's own tables, so that an import builds the indexes of the app's schema. */
import { serializeFields, type DatasetValue } from "./notation";
import type { SeededRandom } from "./random";
import { DATASET_TRADING_PAIRS, addSystemFields, type DatasetTable } from "./tables";

const FIRST_TIME_MS = Date.parse("2020-01-01T00:00:00Z");
const MINUTE_MS = 60_000;

type RowGenerator = (
  random: SeededRandom,
  index: number,
  time: (offsetMs?: number) => string,
) => Record<string, DatasetValue>;

/** Defines a table of generated market data. @param stepMs time between two rows of one trading pair */
function defineTable(name: string, number: number, share: number, stepMs: number, row: RowGenerator): DatasetTable {
  return {
    name,
    number,
    share,
    minDocuments: DATASET_TRADING_PAIRS.length,
    document(random, index, { id, creationTime }) {
      const start = FIRST_TIME_MS + Math.floor(index / DATASET_TRADING_PAIRS.length) * stepMs;
      const time = (offsetMs = 0): string => new Date(start + offsetMs).toISOString();
      const common = {
        pair: DATASET_TRADING_PAIRS[index % DATASET_TRADING_PAIRS.length],
        source: "bingx",
        created_at: time(),
        updated_at: time(),
      };
      return addSystemFields(serializeFields({ ...common, ...row(random, index, time) }), id, creationTime);
    },
  };
}

const randomPrice = (random: SeededRandom): number => (200_000 + random.below(100_000)) / 100;

export const APP_TABLES: readonly DatasetTable[] = [
  defineTable("bingx_candles", 10_101, 0.6, MINUTE_MS, (random, _index, time) => {
    const [low, open, close, high] = Array.from({ length: 4 }, () => randomPrice(random)).sort((a, b) => a - b);
    const volume = random.below(1_000_000) / 1_000;
    return { interval: "1m", open_time: time(), close_time: time(MINUTE_MS), low, open, close, high, volume };
  }),
  defineTable("bingx_trades", 10_102, 0.4, 1_000, (random, index, time) => ({
    trade_id: String(1_000_000_000 + index),
    price: randomPrice(random),
    quantity: random.below(10_000) / 1_000,
    side: random.below(2) === 0 ? "buy" : "sell",
    executed_at: time(),
  })),
];
