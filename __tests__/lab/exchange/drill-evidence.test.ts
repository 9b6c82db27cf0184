/**
 * Tests the evidence that a drill collects from the exchange double: who was connected when, and the orders since a
 * given time.
 */
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { ConnectionLog } from "../../../lab/doubles/exchange/connections";
import { parseClientMessage } from "../../../lab/doubles/exchange/stream";

const tick = (instance: string, at: number) => ({ kind: "tick" as const, instance, job: "gvfx-worker", at });

test("a worker's heartbeat (tick) message is parsed if it has all its fields, and ignored if the job field is missing", () => {
  expect(parseClientMessage('{"reqType":"tick","instance":"a","job":"j","at":1.5}')).toEqual({
    kind: "tick",
    instance: "a",
    job: "j",
    at: 1.5,
  });
  expect(parseClientMessage('{"reqType":"tick","instance":"a","at":1.5}')).toBeUndefined();
});

describe("the exchange double's log of WebSocket connections", () => {
  test("a connection's heardAt field is the newest timestamp in its client's heartbeats, not the later time at which it closed", () => {
    const record = new ConnectionLog();
    record.recordOpen(1, 1_000);
    record.recordHeartbeat(1, tick("a", 1_500));
    record.recordHeartbeat(1, tick("a", 1_400));
    record.recordClose(1, 31_000);
    expect(record.activeSince(0)).toEqual([
      { instance: "a", job: "gvfx-worker", openedAt: 1_000, heardAt: 1_500, closedAt: 31_000 },
    ]);
  });

  test("activeSince omits connections that closed earlier, and keeps open ones", () => {
    const record = new ConnectionLog();
    record.recordOpen(1, 10);
    record.recordClose(1, 20);
    record.recordOpen(2, 15);
    expect(record.activeSince(21).map(({ openedAt }) => openedAt)).toEqual([15]);
    record.reset();
    expect(record.activeSince(0).map(({ openedAt }) => openedAt)).toEqual([15]);
  });

  test("the oldest connections are dropped when there are too many", () => {
    const record = new ConnectionLog();
    for (let i = 0; i < 5_010; i++) record.recordOpen(i, i);
    expect(record.activeSince(0)).toHaveLength(5_000);
  });
});

test("the exchange double lists orders since a time with their senders, and flags duplicates even of orders before that time", async () => {
  let now = 100;
  const exchange = new ExchangeDouble(
    () => [],
    () => now,
  );
  const place = (id: string, agent: string) =>
    exchange.handle(
      new Request(
        `http://exchange.test/openApi/swap/v2/trade/order?symbol=BTC-USDT&quantity=1&clientOrderId=${id}&timestamp=1&signature=s`,
        { method: "POST", headers: { "x-bx-apikey": "k", "user-agent": agent } },
      ),
      "10.0.0.1",
      0,
    );
  await place("a", "one");
  now = 200;
  await place("b", "one");
  await place("a", "two");
  const report = (await (
    await exchange.handle(new Request("http://exchange.test/lab/orders?since=150"), "", 0)
  ).json()) as { orders: unknown[]; duplicates: unknown[] };
  expect(report.orders).toMatchObject([
    { clientOrderId: "b", at: 200, agent: "one" },
    { clientOrderId: "a", at: 200, agent: "two" },
  ]);
  expect(report.duplicates).toMatchObject([{ clientOrderId: "a", count: 2 }]);
  expect(
    await (await exchange.handle(new Request("http://exchange.test/lab/connections?since=0"), "", 0)).json(),
  ).toMatchObject({ connections: [], record: [], now: 200 });
});
