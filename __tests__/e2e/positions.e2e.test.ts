/**
 * The app's real backend trades live on the exchange's double. Each fault ends in equal books, or in one page that
 * docs/runbooks/reconcile.md resolves. The RL service and Convex are doubles too.
 * Run it with `GVFX_APP_SOURCE=CHECKOUT npm run test:positions`.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { DEFAULT_ACCOUNT_BEHAVIOR } from "../../lab/doubles/exchange/account-switches";
import { LAB_EXCHANGE_KEY } from "../../lab/doubles/exchange/lab-key";
import type { Order } from "../../lab/doubles/exchange/orders";
import {
  formatPositionSize,
  toExchangeSymbol,
  type PositionComparison,
} from "../../runtime/shared/position-comparison";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream } from "./support/backups";
import { awaitHealthy, gvfx, interruptCommands, runCli } from "./support/lab-cli";
import {
  requestApp,
  requestConsul,
  environment,
  eventually,
  inMachine,
  labMissing,
  namespace,
  running,
  setJobStopped,
} from "./support/lab-fixture";
import { liftRiskLimits, readOrders } from "./support/order-attempts";
import { callApi, close, enter, readNewestTrade, readTrade, SIZE, startLiveRuns } from "./support/positions-agent";
import {
  configureAccount,
  countWrites,
  findInOutputs,
  readAccount,
  sendToExchange,
} from "./support/positions-exchange";
import { awaitAlert, readAlerts, type ReceivedAlert } from "./support/received-alerts";
import { Reconciliation } from "./support/runbook-reconcile";
import { check, log, step } from "./support/sequence";

/** The documented limit from a fault to its page. */
const WITHIN_S = 300;
/** Longer than the guardian takes to confirm a difference, or to repeat a page in its next reading. */
const OBSERVE_MS = 95_000;
/** Cases that overlap each have their own pair. */
const PAIRS = ["XAUTUSDT", "PAXGUSDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "BNB-USDT", "ALGO-USDT"] as const;
const [XAUT, PAXG, ETH, SOL, XRP, BNB, ALGO] = PAIRS;
const NEW_KEY = { apiKey: "second-api-key-of-the-double", secretKey: "second-secret-key-of-the-double" };
const ORDINARY = { ...DEFAULT_ACCOUNT_BEHAVIOR, lenient: true };
const source = readAppCheckoutSettings(process.env);

const isFault = ({ kind, severity }: ReceivedAlert) => kind === "positions" && severity !== "info";
const isResolution = ({ kind, summary }: ReceivedAlert) => kind === "positions" && summary.startsWith("Resolved");
const readFaults = async (since: Date) => (await readAlerts(since)).filter(isFault);
const readStatus = async () => JSON.parse((await runCli("status --json", { accept: [0, 1, 3] })).output);
const readComparison = async (): Promise<PositionComparison> =>
  JSON.parse((await runCli("trading status --json")).output).positions;
const readLastOrder = async (pair: string): Promise<Order> =>
  (await readOrders()).findLast(({ symbol }) => symbol === toExchangeSymbol(pair))!;
const fillOf = ({ quantity, price }: Order) => ({ FILLED_SIZE: quantity, FILL_PRICE: price });
const CLOSED = { REMAINING_SIZE: 0, REALIZED_PNL: -1.5 };

async function expectEqualBooks(): Promise<void> {
  const [{ positions, unsettled, errors }, account] = [await readComparison(), await readAccount()];
  expect({ unsettled, errors }).toEqual({ unsettled: [], errors: {} });
  expect(positions).toHaveLength(account.positions.length);
  for (const { symbol, side, size } of account.positions)
    expect(positions).toContainEqual({ symbol, side, app: size, exchange: size, verdict: "equal" });
}

/** Waits for the page that names each pair's fault, and asserts that it is critical and in time. */
async function expectPaged(since: Date, pairs: readonly string[]): Promise<void> {
  for (const symbol of pairs.map(toExchangeSymbol)) {
    const isAbout = (alert: ReceivedAlert) => isFault(alert) && alert.summary.includes(symbol);
    const page = (await awaitAlert(since, WITHIN_S, isAbout)).find(isAbout);
    log(`  ${symbol} paged after ${page?.afterSeconds} s: ${page?.summary}`);
    expect(page).toMatchObject({ severity: "critical", summary: expect.stringContaining("runbooks/reconcile.md") });
    expect(page!.afterSeconds).toBeLessThanOrEqual(WITHIN_S);
  }
  expect((await readStatus()).pages).toMatchObject({
    value: expect.arrayContaining([expect.objectContaining({ id: "positions:books" })]),
  });
}

/** Waits for the resolution, and asserts that the pages before it were no more than one for each of the pairs. */
async function expectResolved(since: Date, pairs: readonly string[]): Promise<void> {
  const repairedAfterS = (Date.now() - since.getTime()) / 1_000;
  expect((await awaitAlert(since, repairedAfterS + 90, isResolution)).filter(isResolution)).toHaveLength(1);
  await expectEqualBooks();
  const named = (await readFaults(since)).map(({ summary }) => summary.match(/\b[A-Z]+-USDT/g) ?? []);
  expect(pairs.map(toExchangeSymbol)).toEqual(expect.arrayContaining(named.flat()));
  // A later page repeats the earlier faults, but must add one.
  const repeated = named.filter((symbols, index) => symbols.every((it) => named.slice(0, index).flat().includes(it)));
  expect(repeated).toEqual([]);
}

/** Starts an order whose reply stays outstanding, and returns once the exchange has received it. */
async function startOrder(send: () => Promise<unknown>): Promise<void> {
  const before = await countWrites();
  void send().catch(() => undefined);
  await eventually(30, async () => expect(await countWrites()).toBeGreaterThan(before));
}

/**
 * A check during which the app sends a number of orders. Any other write would be the platform's, or a duplicate.
 * Afterwards, no output may contain a secret key or a signature.
 */
function checkWithOrders(title: string, minutes: number, orders: number, body: () => Promise<void>): void {
  check(title, minutes, async () => {
    await configureAccount(ORDINARY);
    const before = await countWrites();
    await body();
    expect((await countWrites()) - before).toBe(orders);
    const { signatures } = await readAccount();
    expect(signatures.length).toBeGreaterThan(0);
    const secrets = [LAB_EXCHANGE_KEY.secretKey, NEW_KEY.secretKey, "&signature=", ...signatures];
    expect(await findInOutputs(secrets)).toEqual([]);
  });
}

describeUnless(labMissing() ?? (source ? undefined : "GVFX_APP_SOURCE is not set"), "the app's positions", () => {
  afterAll(interruptCommands);

  step(
    "setup: after a deploy with traffic routed to Nomad, the trading agent runs in live mode and its positions match the exchange's",
    40,
    async () => {
      await gvfx("lab up");
      // The worker would backfill years of candles.
      await sendToExchange("PUT", `candle-history?from=${Date.now() - 3_600_000}`);
      await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" });
      await configureAccount(ORDINARY);
      await eventually(60, async () => expect(await callApi("GET", "/ops/trading/risk")).toHaveProperty("policy"));
      await liftRiskLimits();
      await startLiveRuns(PAIRS);
      await expectEqualBooks();
    },
  );

  checkWithOrders("ordinary: fifty entries and a close page nothing", 10, 51, async () => {
    const since = new Date();
    // An order is in flight during most of the guardian's readings.
    await configureAccount({ replyDelayMs: 1_500 });
    for (let count = 0; count < 50; count++) {
      const pair = [XAUT, SOL, XRP][count % 3];
      expect(await enter(pair, pair === XRP ? "short" : "long")).toMatchObject({ status: "filled" });
    }
    expect(await close(await readNewestTrade(XAUT))).toMatchObject({ position_size: 0 });
    await pause(OBSERVE_MS);
    await expectEqualBooks();
    expect(await readFaults(since)).toEqual([]);
    // The search for secrets reads logs and metrics that do contain the positions' symbols.
    expect(await findInOutputs(["SOL-USDT"])).toEqual(
      expect.arrayContaining([expect.stringContaining("/alloc/logs/"), "metrics"]),
    );
  });

  checkWithOrders("faults: a lost reply, a close at the exchange, a rounded id and a killed API", 15, 10, async () => {
    const [closedByHand, closedBeforeKill, givenUp] = [await enter(SOL), await enter(ETH), await enter(XAUT)];
    const since = new Date();
    const { positions } = await readAccount();
    await configureAccount({
      positions: positions.map((it) => (it.symbol === SOL ? { ...it, size: it.size - SIZE } : it)),
    });
    await configureAccount({ loseReplies: 1 });
    const lost = await enter(XRP, "short");
    expect(lost.status).toBe("rejected");

    await configureAccount({ lenient: false });
    const rounded = await enter(BNB);
    expect(rounded.status).toBe("partial");
    expect(rounded.executions[0].exchange_order_id).not.toBe((await readLastOrder(BNB)).orderId);
    await expect(close(rounded)).rejects.toThrow();
    expect(await readLastOrder(BNB)).toMatchObject({ status: "REFUSED", reduceOnly: true });

    await configureAccount({ lenient: true, replyDelayMs: 60_000 });
    await startOrder(() => enter(PAXG));
    await startOrder(() => close(closedBeforeKill));
    await startOrder(() => close(givenUp));
    // As after three lookups that failed.
    await requestApp(`UPDATE trade_executions SET attempt_count = 3 WHERE trade_id = '${givenUp.id}'`);
    await configureAccount({ dropOrders: 1 });
    await startOrder(() => enter(ALGO));
    const replicas = await running(JOBS.api);
    await Promise.all(replicas.map(({ NodeName, ID }) => inMachine(NodeName, "docker", "kill", `api-${ID}`)));
    await configureAccount(ORDINARY);
    const results = await Promise.all([PAXG, ETH, ALGO].map(async (pair) => (await readLastOrder(pair)).status));
    expect(results).toEqual(["FILLED", "FILLED", "DROPPED"]);

    // The worker does this every five minutes. It settles the entry, but leaves the closed trade open.
    await eventually(120, async () => void (await callApi("POST", "/ops/trading/reconcile")));
    await awaitHealthy();
    expect(await readNewestTrade(PAXG)).toMatchObject({ status: "filled", position_size: SIZE });
    expect(await readTrade(closedBeforeKill.id)).toMatchObject({ position_size: SIZE, closed_at: null });
    const dropped = await readNewestTrade(ALGO);
    const paged = [SOL, XRP, ETH, BNB, ALGO, XAUT];
    await expectPaged(since, paged);

    const runbook = await Reconciliation.open();
    const { status, trades } = await runbook.check();
    for (const { id } of [rounded, dropped, givenUp]) expect(status).toContain(id);
    for (const { id } of [closedByHand, closedBeforeKill, lost, rounded, dropped]) expect(trades).toContain(id);
    await runbook.halt();
    const repairs = [
      ["an unsettled entry", "a rounded order id", { TRADE_ID: rounded.id, FILLED_SIZE: SIZE, FILL_PRICE: 1 }],
      ["an unsettled order", "never arrived", { TRADE_ID: dropped.id }],
      ["a rejected trade", "the reply was lost", { TRADE_ID: lost.id, ...fillOf(await readLastOrder(XRP)) }],
      ["an open trade", "a close by hand", { TRADE_ID: closedByHand.id, ...CLOSED }],
      ["an open trade", "the API died", { TRADE_ID: closedBeforeKill.id, ...CLOSED }],
      ["an unsettled close", "the lookups are used up", { TRADE_ID: givenUp.id, ...CLOSED }],
    ] as const;
    // The wrong repair, or an impossible size, changes nothing.
    expect(await runbook.repair("an unsettled order", "never arrived", { TRADE_ID: closedByHand.id })).toBe(0);
    expect(await runbook.repair("an open trade", "a stop", { TRADE_ID: rounded.id, ...CLOSED })).toBe(0);
    expect(await runbook.repair(repairs[0][0], repairs[0][1], { ...repairs[0][2], FILLED_SIZE: 2 * SIZE })).toBe(0);
    for (const [appHas, cause, figures] of repairs)
      expect(await runbook.repair(appHas, cause, figures)).toBeGreaterThan(0);
    await runbook.verifyAndResume();
    await expectResolved(since, paged);
  });

  checkWithOrders("restore: to before an entry and a close", 25, 4, async () => {
    const closed = await enter(ETH);
    await awaitStream();
    const recoveryPoint = new Date().toISOString();
    await enter(BNB, "short");
    await close(closed);
    await awaitStream();
    const restoredAt = new Date();
    await gvfx(`data restore --in-place --time ${recoveryPoint} --confirm ${environment.name}`);
    await gvfx("data restore --start");
    const since = new Date();
    expect(await readFaults(restoredAt)).toEqual([]);
    expect(await gvfx("trading resume", { accept: [1] })).toContain("--accept-unmatched-positions");
    expect(await gvfx("trading status", { accept: [0, 1, 3] })).toContain("TRADING IS HALTED");
    const resumed = await gvfx("trading resume --accept-unmatched-positions");
    expect(resumed).toMatch(/BNB-USDT short is 1 at the exchange and 0 in the app[^]*Warning: trading resumes/);
    expect(resumed).toMatch(/ETH-USDT long is 0 at the exchange and 1 in the app/);
    await expectPaged(since, [BNB, ETH]);

    const runbook = await Reconciliation.open();
    const { status, trades } = await runbook.check();
    expect(status).toMatch(/^ +BNB-USDT +short +0 +1 +DIFFERS/m);
    expect(trades).toContain(closed.id);
    await runbook.halt();
    const order = await readLastOrder(BNB);
    const entry = { ORDER_ID: order.orderId, SYMBOL: order.symbol, SIDE: "short", ...fillOf(order) };
    expect(await runbook.repair("no trade", "a restore to before the entry", entry)).toBe(1);
    expect(await runbook.repair("no trade", "a restore to before the entry", entry)).toBe(0);
    const figures = { TRADE_ID: closed.id, ...CLOSED };
    expect(await runbook.repair("an open trade", "a restore to before the close", figures)).toBe(1);
    await runbook.verifyAndResume();
    await expectResolved(since, [BNB, ETH]);
    // The app can manage the trade that the operator added.
    expect(await close(await readNewestTrade(BNB))).toMatchObject({ side: "short", position_size: 0 });
  });

  checkWithOrders("revoked key: pages by name without an order, until the key is replaced", 15, 1, async () => {
    const since = new Date();
    await configureAccount({ revoked: true });
    const page = (await awaitAlert(since, WITHIN_S, isFault)).find(isFault);
    log(`  paged after ${page?.afterSeconds} s: ${page?.summary}`);
    expect(page).toMatchObject({ severity: "critical", summary: expect.stringContaining("rejects the API key") });
    const { rejected, positions } = await readComparison();
    expect([rejected, ...new Set(positions.map(({ verdict }) => verdict))]).toEqual(["key", "unread"]);

    const folder = mkdtempSync(join(tmpdir(), "gvfx-key-"));
    try {
      await sendToExchange("POST", "keys", NEW_KEY);
      writeFileSync(join(folder, "key"), `BINGX_API_KEY=${NEW_KEY.apiKey}\nBINGX_SECRET_KEY=${NEW_KEY.secretKey}\n`);
      await (await Reconciliation.open()).replaceKey(join(folder, "key"));
    } finally {
      rmSync(folder, { recursive: true });
      // The double revokes all keys or none.
      await configureAccount({ revoked: false });
    }
    expect((await awaitAlert(new Date(), 90, isResolution)).filter(isResolution)).toHaveLength(1);
    expect(await readFaults(since)).toHaveLength(1);
    expect(await enter(SOL)).toMatchObject({ status: "filled" });
    await expectEqualBooks();
  });

  checkWithOrders("outage: the page gives the last known positions", 12, 0, async () => {
    const { positions } = await readAccount();
    expect(positions).not.toEqual([]);
    // Lets the guardian read the account after the last order.
    await pause(35_000);
    const since = new Date();
    const isOutage = ({ severity, causes }: ReceivedAlert) => severity === "critical" && causes !== undefined;
    await setJobStopped(JOBS.postgres, true);
    try {
      const page = (await awaitAlert(since, WITHIN_S, isOutage)).find(isOutage);
      log(`  paged after ${page?.afterSeconds} s: ${page?.summary}`);
      expect(page?.summary).toContain("can be closed only at the exchange");
      for (const { symbol, side, size } of positions)
        expect(page?.summary).toContain(`${symbol} ${side} ${formatPositionSize(size)}`);
    } finally {
      await setJobStopped(JOBS.postgres, false);
    }
    await eventually(180, expectEqualBooks);
    expect(await readFaults(since)).toEqual([]);
  });
});
