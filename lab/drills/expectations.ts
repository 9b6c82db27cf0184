/** Checks one run of a drill case against the case's expectations for the platform's worker. */
import { formatDuration } from "../../scripts/command/format";
import type { CaseExpectations } from "./case";
import type { DrillCaseRun, ExpectationResult } from "./result";

export type RunMeasurements = Pick<DrillCaseRun, "measures" | "duplicates" | "recoveredMs"> & {
  /** Nomad's error message if it rejected the operator's request; otherwise undefined. */
  readonly refused: string | undefined;
  /** Upper bound on how long two of the platform's workers ran at once between the previous drill run and this run. */
  readonly overlapBeforeMs: number;
  /** Number of market data ingestion runs recorded by the last worker to hold the lease. */
  readonly lastWorkerRuns: number;
  /** Longest time during the fault in which no worker order reached the exchange. */
  readonly silentForMs: number;
};

export function evaluateExpectations(
  expected: CaseExpectations,
  {
    measures: { lease },
    duplicates,
    recoveredMs,
    refused,
    overlapBeforeMs,
    lastWorkerRuns,
    silentForMs,
  }: RunMeasurements,
): ExpectationResult[] {
  const allowed = expected.overlap?.milliseconds ?? 0;
  const { gap, bound } = expected;
  const at = (measuredMs: number, ofMs: number): Pick<ExpectationResult, "bound"> =>
    bound ? { bound: { id: bound, measuredMs, ofMs } } : {};
  // A drill case that pauses a node tests two guaranteed limits: "frozen", which limits how long two workers run at
  // once, and the case's `bound`, which limits worker downtime.
  const frozen: Pick<ExpectationResult, "bound"> =
    allowed > 0 ? { bound: { id: "frozen", measuredMs: lease.overlapAtMostMs, ofMs: allowed } } : {};
  return [
    // Check the upper bound on the worker overlap, because a worker may run for one tick interval after its last
    // heartbeat tick.
    {
      id: "two",
      what: allowed === 0 ? "no worker overlap" : `worker overlap below ${allowed} ms`,
      held: allowed === 0 ? lease.overlapAtMostMs === 0 : lease.overlapAtMostMs < allowed,
      found: `${formatDuration(lease.overlapMs, "precise")} observed, at most ${formatDuration(lease.overlapAtMostMs, "precise")}`,
      ...frozen,
    },
    {
      id: "two-at-exchange",
      what: allowed === 0 ? "no overlap at the exchange" : `overlap at the exchange below ${allowed} ms`,
      held: allowed === 0 ? lease.connectionOverlapMs === 0 : lease.connectionOverlapMs < allowed,
      found: formatDuration(lease.connectionOverlapMs, "precise"),
    },
    {
      id: "two-between",
      what: "no overlap between cases",
      held: overlapBeforeMs === 0,
      found: `${formatDuration(overlapBeforeMs, "precise")} since the previous case`,
    },
    {
      id: "order-twice",
      what: "no duplicate order",
      held: duplicates.orders === 0,
      found: `${duplicates.orders} of ${duplicates.ordersSent}`,
    },
    {
      id: "order-too-late",
      what: "no order from a superseded worker",
      held: duplicates.ordersInOverlap === 0,
      found: String(duplicates.ordersInOverlap),
    },
    {
      id: "orders-came",
      what: "orders were sent during the run",
      held: duplicates.ordersSent > 0,
      found: String(duplicates.ordersSent),
    },
    {
      id: "ingested-twice",
      what: "no concurrent ingestion run or duplicate row",
      held: duplicates.runs === 0 && duplicates.rows === 0,
      found: `${duplicates.runs} runs, ${duplicates.rows} rows`,
    },
    {
      id: "ingesting",
      what: "the worker that runs at the end has written ingestion runs",
      held: lastWorkerRuns > 0,
      found: `${lastWorkerRuns} runs`,
    },
    ...(gap
      ? [
          {
            id: "gap",
            what: `gap of at most ${gap}`,
            held: lease.longestGapMs <= gap.milliseconds,
            found: formatDuration(lease.longestGapMs, "precise"),
            ...at(lease.longestGapMs, gap.milliseconds),
          },
        ]
      : []),
    // Require a replacement worker as proof that the fault took effect. Otherwise an ineffective fault would pass with
    // a perfect result.
    ...(expected.undisturbed || expected.mayRunOn
      ? []
      : [
          {
            id: "reached",
            what: "the fault took effect: another worker started",
            held: lease.starts > 0,
            found: `${lease.starts} started`,
          },
        ]),
    ...(expected.silentFor
      ? [
          {
            id: "cut-off",
            what: `the partition took effect: no order from the worker for at least ${expected.silentFor}`,
            held: silentForMs >= expected.silentFor.milliseconds,
            found: formatDuration(silentForMs, "precise"),
          },
        ]
      : []),
    ...(expected.undisturbed
      ? [
          {
            id: "undisturbed",
            what: "the worker is not interrupted",
            held: lease.undisturbed,
            found: lease.undisturbed
              ? "undisturbed"
              : `${lease.starts} started, gap of ${formatDuration(lease.longestGapMs, "precise")}`,
          },
        ]
      : []),
    ...(expected.refused
      ? [
          {
            id: "refused",
            what: "Nomad rejects the request",
            held: refused !== undefined,
            found: refused ?? "accepted",
          },
        ]
      : []),
    {
      id: "well-again",
      what: "after the fault, a worker runs and the lab is healthy",
      held: recoveredMs !== null && lease.downForMs !== null,
      found:
        recoveredMs === null
          ? "not in time"
          : `after ${formatDuration(recoveredMs, "precise")}${lease.downForMs === null ? ", but no worker ran at the end" : ""}`,
    },
  ];
}
