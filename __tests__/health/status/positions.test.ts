import { comparePositions } from "../../../runtime/shared/position-comparison";
import { formatPlatformStatus } from "../../../scripts/health/status/command";
import { books, long, order, reading } from "../../trading/support/readings";
import { status } from "./support/observed";

const REJECTED = reading(books(), [], { exchange: { error: "100419", rejected: "address" } });

test.each([
  ["equal books", reading(books([long(1)]), [long(1)]), 0, 0],
  ["an order in flight", reading(books([long(1)], [order(long(1), 900)])), 0, 0],
  ["a difference", reading(books(), [long(1)]), 1, 0],
  ["an unsettled order", reading(books([long(1)], [order(long(1), 600_000)]), [long(1)]), 1, 0],
  ["a rejected address", REJECTED, 1, 0],
  ["an unread exchange", reading(books(), [], { exchange: { error: "timeout" } }), 0, 1],
  ["unread books", reading(books(), [], { app: { error: "timeout" } }), 0, 1],
])(
  "status counts the problems and unchecked items of the app-to-exchange positions comparison, given %s",
  (_, seen, problems, unchecked) => {
    const result = status({}, { positions: comparePositions(seen) });
    expect([result.problems.length, result.unchecked.length]).toEqual([problems, unchecked]);
    expect(formatPlatformStatus(result).includes("Healthy.")).toBe(problems + unchecked === 0);
  },
);

test("status lists the positions comparison as not checked if the API times out, but not if the comparison is disabled", () => {
  expect(status({}, { positions: { error: "timeout" } }).unchecked).toHaveLength(1);
  expect(status({}, { positions: { skipped: "positions.compare is false" } }).unchecked).toEqual([]);
});

test("an open alert about trading positions is listed as exactly one problem, whether or not status finds the same problem itself", () => {
  const pages = {
    value: [{ id: "positions:address", severity: "critical", summary: "Rejected on server-2", conditions: {} }],
  };
  const count = (seen: typeof REJECTED) => status({}, { pages, positions: comparePositions(seen) }).problems.length;
  expect([count(REJECTED), count(reading())]).toEqual([1, 1]);
});
