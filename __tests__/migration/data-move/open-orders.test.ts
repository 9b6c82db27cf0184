/** Stuck and open orders in a data move. The machines are in memory. */
import { UNSETTLED_AFTER_MS } from "../../../contracts/positions";
import { Duration } from "../../../contracts/units";
import { performMove } from "../../../scripts/migration/data-move/procedure";
import type { LegacyOrder } from "../../../scripts/migration/data-move/world";
import { MemoryJournal, options, problems } from "./drive";
import { FakeWorld, SETTINGS } from "./fake-world";
import { Operator } from "./operator";

const NAMES_TRADE_AND_RUNBOOK = /trade-9[^]*docs\/runbooks\/reconcile\.md/;

function withOrder(order: Partial<LegacyOrder>): FakeWorld {
  const world = new FakeWorld();
  world.faults.ordersStay = true;
  world.order = { ...world.order, ...order };
  return world;
}

const count = ({ calls }: FakeWorld, call: string): number => calls.filter((it) => it === call).length;
const move = (world: FakeWorld): Promise<void> =>
  performMove(
    options(world, new MemoryJournal(world), { settings: { ...SETTINGS, ordersWithin: Duration.minutes(10) } }),
  );

test.each([[[]], [["--dry-run"]]])("the preflight names a stuck order, and nothing halts: %j", async (flags) => {
  const world = withOrder({ ageMs: UNSETTLED_AFTER_MS });
  const { code, out, said } = await new Operator(world).types("move", ...flags);
  expect(out + said).toMatch(NAMES_TRADE_AND_RUNBOOK);
  expect([code, count(world, "api.setKillSwitch"), count(world, "api.reconcile")]).toEqual([1, 0, 0]);
});

test("an order in flight passes the preflight, and orders that cannot be read do not", async () => {
  expect(await problems(() => undefined, {}, withOrder({ ageMs: UNSETTLED_AFTER_MS - 1 }))).toEqual([]);
  expect(
    await problems((world) => Object.assign(world.trades, { pendingOrders: () => Promise.reject(new Error("down")) })),
  ).toEqual(["legacy's pending orders: down"]);
});

test("an order that gets stuck after the preflight also stops the move before the halt", async () => {
  const world = withOrder({});
  Object.assign(world.app, { place: async () => void (world.order = { ...world.order, ageMs: UNSETTLED_AFTER_MS }) });
  await expect(move(world)).rejects.toThrow(NAMES_TRADE_AND_RUNBOOK);
  expect(count(world, "api.setKillSwitch")).toBe(0);
});

test.each([
  ["unanswered", 0],
  ["unsent", 0],
  ["accepted", 11],
] as const)("a wait of ten minutes for an %s order reconciles %i times", async (stage, times) => {
  const world = withOrder({ stage });
  await expect(move(world)).rejects.toThrow(/still open after 10m[^]*reconcile\.md[^]*trade-9/);
  expect([count(world, "api.reconcile"), count(world, "host.stop")]).toEqual([times, 0]);
});

test("a trade whose order the app refused to send is not waited for", async () => {
  const world = withOrder({ stage: "unsent", ageMs: 30_000 });
  await move(world);
  expect([world.state.evidence.verdict, count(world, "api.reconcile")]).toEqual(["pass", 0]);
});
