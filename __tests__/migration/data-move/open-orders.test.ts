/** Stuck and open orders in a data move. The machines are in memory. */
import { ORDER_UNSETTLED_AFTER_MS } from "../../../contracts/positions";
import { Duration } from "../../../contracts/units";
import { performMove } from "../../../migration/data-move/procedure";
import type { LegacyOrder } from "../../../migration/data-move/clients";
import { MemoryJournal, options, problems } from "./support/run-move";
import { ClientsDouble, SETTINGS } from "./support/clients-double";
import { Operator } from "./support/operator";

const NAMES_TRADE_AND_RUNBOOK = /trade-9[^]*docs\/runbooks\/reconcile\.md/;

function withOrder(order: Partial<LegacyOrder>): ClientsDouble {
  const clients = new ClientsDouble();
  clients.faults.ordersStay = true;
  clients.order = { ...clients.order, ...order };
  return clients;
}

const count = ({ calls }: ClientsDouble, call: string): number => calls.filter((it) => it === call).length;
const move = (clients: ClientsDouble): Promise<void> =>
  performMove(
    options(clients, new MemoryJournal(clients), { settings: { ...SETTINGS, ordersWithin: Duration.minutes(10) } }),
  );

test.each([[[]], [["--dry-run"]]])(
  "the preflight refuses the move and names an order that has been pending too long, without halting trading (flags: %j)",
  async (flags) => {
    const clients = withOrder({ ageMs: ORDER_UNSETTLED_AFTER_MS });
    const { code, out, said } = await new Operator(clients).types("move", ...flags);
    expect(out + said).toMatch(NAMES_TRADE_AND_RUNBOOK);
    expect([code, count(clients, "api.setKillSwitch"), count(clients, "api.reconcile")]).toEqual([1, 0, 0]);
  },
);

test("the preflight passes with a recently placed pending order, and fails if the pending orders cannot be read", async () => {
  expect(await problems(() => undefined, {}, withOrder({ ageMs: ORDER_UNSETTLED_AFTER_MS - 1 }))).toEqual([]);
  expect(
    await problems((clients) =>
      Object.assign(clients.trades, { pendingOrders: () => Promise.reject(new Error("down")) }),
    ),
  ).toEqual(["legacy's pending orders: down"]);
});

test("an order that gets stuck after the preflight also stops the move before the halt", async () => {
  const clients = withOrder({});
  Object.assign(clients.app, {
    place: async () => void (clients.order = { ...clients.order, ageMs: ORDER_UNSETTLED_AFTER_MS }),
  });
  await expect(move(clients)).rejects.toThrow(NAMES_TRADE_AND_RUNBOOK);
  expect(count(clients, "api.setKillSwitch")).toBe(0);
});

test.each([
  ["unanswered", 0],
  ["unsent", 0],
  ["accepted", 11],
] as const)(
  "while the move waits ten minutes for an %s order to settle, it requests order reconciliation %i times and then fails",
  async (stage, times) => {
    const clients = withOrder({ stage });
    await expect(move(clients)).rejects.toThrow(/still open after 10m[^]*reconcile\.md[^]*trade-9/);
    expect([count(clients, "api.reconcile"), count(clients, "host.stop")]).toEqual([times, 0]);
  },
);

test("a trade whose order the app refused to send is not waited for", async () => {
  const clients = withOrder({ stage: "unsent", ageMs: 30_000 });
  await move(clients);
  expect([clients.state.evidence.verdict, count(clients, "api.reconcile")]).toEqual(["pass", 0]);
});
