/** The preload's reading of the positions, with answers in the shapes of BingX's documents. */
import { POSITIONS_PATH, POSITIONS_TIMEOUT_MS } from "../../contracts/positions";
import { createPositionsReader, servePositions } from "../../runtime/app-preload/positions";
import { books, long, short } from "../trading/support/readings";
import { finish, useFakeClock } from "./support/app-double";

const ENV = { BINGX_API_KEY: "the-key", BINGX_SECRET_KEY: "the-secret", BINGX_BASE_URL: "http://127.0.0.1:1" };

function setUp(answer: (url: URL) => Response | object, app = books()) {
  const requests: URL[] = [];
  const read = createPositionsReader(
    ENV,
    async (url) => {
      requests.push(url as URL);
      const body = answer(url as URL);
      return body instanceof Response ? body : Response.json(body);
    },
    async () => app,
  );
  return { requests, read, readExchange: async () => ((await read()) as { exchange: object }).exchange };
}

test("with an empty exchange secret key, the positions reader queries neither the exchange nor the database", async () => {
  const fail = () => Promise.reject(new Error("called"));
  expect(await createPositionsReader({ BINGX_API_KEY: "k", BINGX_SECRET_KEY: "" }, fail, fail)()).toEqual({
    hasKey: false,
  });
});

test("position sizes are positive even if the exchange reports them as negative, and positions of size zero are omitted", async () => {
  const data = [
    ["LONG", "0.20"],
    ["SHORT", "-3"],
    ["BOTH", "-4"],
    ["BOTH", "5"],
    ["LONG", "0.0000"],
  ].map(([positionSide, positionAmt]) => ({ symbol: "BTC-USDT", positionSide, positionAmt }));
  expect(await setUp(() => ({ code: 0, data })).readExchange()).toEqual({
    positions: [long(0.2), short(3), short(4), long(5)],
    isOneWay: false,
  });
});

test.each([
  { code: 0 },
  { code: 0, data: null },
  { code: 0, data: {} },
  { code: 0, data: [{ symbol: "BTC-USDT", positionSide: "LONG" }] },
  { code: 0, data: [{ symbol: "BTC-USDT", positionSide: "UP", positionAmt: "1" }] },
  { code: 100500, msg: "System busy", data: [] },
  new Response("<html>", { status: 502 }),
])("the exchange's response %j is reported as an error, not as an account without positions", async (answer) => {
  expect(await setUp(() => answer).readExchange()).toEqual({ error: expect.any(String) });
});

test.each([
  [{ code: 100413 }, "key"],
  [{ code: 100001 }, "key"],
  [new Response("", { status: 401 }), "key"],
  [{ code: 100419 }, "address"],
  [{ code: 100421 }, "clock"],
  [{ code: 109400, msg: "timestamp is invalid" }, "clock"],
])("the exchange's response %j is reported as a rejection of the %s", async (answer, rejected) => {
  expect(await setUp(() => answer).readExchange()).toMatchObject({ rejected });
});

test("an error that quotes the request contains neither the key nor the signature", async () => {
  const { requests, read } = setUp(({ search }) => ({ code: 100001, msg: `the-key the-secret ${search}` }));
  const text = JSON.stringify(await read());
  expect(text).toContain("recvWindow");
  for (const secret of ["the-key", "the-secret", requests[0].searchParams.get("signature")!.slice(0, 16)])
    expect(text).not.toContain(secret);
});

test("concurrent position reads share one request to the exchange, and no more are sent after the exchange bans the client", async () => {
  const { requests, read, readExchange } = setUp(() => ({ code: 100410 }));
  await Promise.all([read(), read(), read()]);
  expect(await readExchange()).toEqual({ error: expect.stringContaining("banned") });
  expect(requests).toHaveLength(1);
});

test("the positions route requires the API token, and other routes still reach the app's handler", async () => {
  const handle = servePositions(
    () => new Response("app"),
    async () => ({ hasKey: false }),
    "token",
  );
  const get = async (path: string, authorization: string) =>
    (await handle(new Request(`http://api${path}`, { headers: { authorization } }), { timeout() {} })).text();
  expect(await get(POSITIONS_PATH, "Bearer token")).toBe('{"hasKey":false}');
  expect(await get(POSITIONS_PATH, "Bearer other")).toContain("Unauthorized");
  expect(await get("/trades", "")).toBe("app");
});

test("with a secret key but no API key, the positions reader queries neither the exchange nor the database", async () => {
  const fail = () => Promise.reject(new Error("called"));
  expect(await createPositionsReader({ BINGX_SECRET_KEY: "s" }, fail, fail)()).toEqual({ hasKey: false });
});

test.each([[null], [{ positionSide: "LONG", positionAmt: "1" }]])(
  "the malformed position %j in the exchange's response is reported as an unknown-format error",
  async (row) => {
    expect(await setUp(() => ({ code: 0, data: [row] })).readExchange()).toEqual({
      error: "the exchange's positions have an unknown format",
    });
  },
);

test("a response without a positions list and an unreachable exchange are reported as plain errors, not as rejected credentials", async () => {
  expect(await setUp(() => ({ code: 0 })).readExchange()).toEqual({
    error: expect.stringContaining("contains no list"),
  });
  const { readExchange } = setUp(() => {
    throw new Error("no timestamp");
  });
  expect(await readExchange()).toEqual({ error: "the exchange is unreachable: no timestamp" });
});

describe("the positions reader, on a fake clock", () => {
  useFakeClock(1_000_000);

  test.each([
    [[long(1), long(2, "ETH-USDT")], false, 1, false],
    [[long(1), short(2)], true, 2, false],
    [[long(1), short(2)], false, 2, true],
  ])(
    "the account's position mode is requested only if the app is both long and short in a symbol (%j, hedge mode: %s)",
    async (positions, dualSidePosition, count, isOneWay) => {
      const answer = ({ pathname }: URL) => ({ code: 0, data: pathname.endsWith("/dual") ? { dualSidePosition } : [] });
      const { requests, readExchange } = setUp(answer, books(positions));
      expect(await finish(readExchange())).toEqual({ positions: [], isOneWay });
      expect(requests.map(({ searchParams }) => searchParams.get("recvWindow"))).toEqual(Array(count).fill("5000"));
    },
  );

  const [first, second, failure] = [books([long(1)]), books(), new Error("Postgres is down")];
  test.each([
    [
      [first, second],
      [first, second],
    ],
    [[failure, second], { error: failure.message }],
    [[first, failure], { error: failure.message }],
  ])(
    "reads the app's positions before and after the exchange's, and reports an error if either read fails: %j",
    async (answers, app) => {
      const left = [...answers];
      const read = createPositionsReader(
        { ...ENV, BINGX_RECV_WINDOW: "900" },
        async (url) => Response.json({ code: 0, data: String(url).includes("recvWindow=900&") && [] }),
        async () => (left[0] instanceof Error ? Promise.reject(left.shift()) : (left.shift() as typeof first)),
      );
      expect(await finish(read())).toEqual({
        hasKey: true,
        at: 1_000_000,
        app,
        exchange: { positions: [], isOneWay: false },
      });
    },
  );
});

test("without a configured token the positions route is open, serves only GET, and extends Bun's idle timeout", async () => {
  const handle = servePositions(
    () => new Response("app"),
    async () => ({ hasKey: false }),
  );
  const server = { timeout: jest.fn() };
  const send = async (method: string) =>
    (await handle(new Request(`http://api${POSITIONS_PATH}`, { method }), server)).text();
  expect([await send("GET"), await send("POST")]).toEqual(['{"hasKey":false}', "app"]);
  expect(server.timeout.mock.calls).toEqual([[expect.any(Request), POSITIONS_TIMEOUT_MS / 1_000]]);
});
