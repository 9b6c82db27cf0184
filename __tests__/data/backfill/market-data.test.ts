import { withPairAliasesResolved, type MarketDataReader } from "../../../scripts/data/backfill/market-data";

test.each([
  [["Gold-USDT", "XAUTUSDT"], "Gold-USDT", "XAUTUSDT"],
  [["Gold-USDT", "XAUT-USDT"], "Gold-USDT", "XAUT-USDT"],
  [["Gold-USDT"], "Gold-USDT", "Gold-USDT"],
  [["Gold-USDT", "XAUTUSDT", "PAXGUSDT"], "PAXGUSDT", "PAXGUSDT"],
])(
  "with the configured pairs %j, reading market data for %s queries the rows stored under the pair %s",
  async (pairs, requested, stored) => {
    const double = { openTimes: jest.fn(), edges: jest.fn(), times: jest.fn() };
    const data = withPairAliasesResolved(double as unknown as MarketDataReader, pairs);
    await Promise.all([
      data.openTimes(requested, "1m", 5),
      data.edges(requested, "1m"),
      data.times("ticker", requested, 5),
    ]);
    expect(double.openTimes).toHaveBeenCalledWith(stored, "1m", 5);
    expect(double.edges).toHaveBeenCalledWith(stored, "1m");
    expect(double.times).toHaveBeenCalledWith("ticker", stored, 5);
  },
);
