/**
 * Groups flows into lanes: vertical lines beside the diagram's rows that connect callers to callees. Lanes never
 * overlap, so the diagram stays readable with any number of flows. Flows with the same callers share a lane.
 */
import type { NetworkFlow, FlowParticipant } from "../model/flows";

export interface FlowLane {
  readonly callers: readonly string[];
  readonly called: readonly string[];
  /** The lane's position, counted outward from the diagram's rows; 0 is the nearest. */
  readonly column: number;
  readonly title: string;
}

/**
 * Groups flows into lanes, and assigns each lane a column.
 * @param rows the diagram's rows, top to bottom. A flow whose caller or callee has no row is omitted.
 */
export function assignFlowsToLanes(rows: readonly FlowParticipant[], flows: readonly NetworkFlow[]): FlowLane[] {
  const row = new Map(rows.map((party, index) => [party.id, index]));
  const drawn = flows.filter((flow) => row.has(flow.from) && row.has(flow.to));
  const people = new Set(rows.filter((party) => party.kind === "people").map((party) => party.id));
  const groups = [
    ...groupFlows(
      drawn.filter((flow) => people.has(flow.from)),
      "from",
    ),
    ...groupFlows(
      drawn.filter((flow) => !people.has(flow.from)),
      "callers",
    ),
  ];
  const byRow = (ids: Iterable<string>): string[] => [...new Set(ids)].sort((a, b) => row.get(a)! - row.get(b)!);
  const joined = groups.map((group) => ({
    callers: byRow(group.map((flow) => flow.from)),
    called: byRow(group.map((flow) => flow.to)),
    title: formatLaneTooltip(group),
  }));
  return packLanesIntoColumns(joined, row);
}

/**
 * Groups flows into lanes (the diagram's vertical lines).
 * @param by "from" for one lane per caller; "callers" for one per set of callees that have identical callers
 */
function groupFlows(flows: readonly NetworkFlow[], by: "from" | "callers"): NetworkFlow[][] {
  const callersOf = (to: string): string =>
    flows
      .filter((flow) => flow.to === to)
      .map((flow) => flow.from)
      .sort()
      .join(" ");
  const groups = new Map<string, NetworkFlow[]>();
  for (const flow of flows) {
    const key = by === "from" ? flow.from : callersOf(flow.to);
    groups.set(key, [...(groups.get(key) ?? []), flow]);
  }
  return [...groups.values()];
}

function formatLaneTooltip(group: readonly NetworkFlow[]): string {
  return group
    .map(({ from, to, ports, what }) => `${from} → ${to}${ports.length ? ` ${ports.join(" ")}` : ""}: ${what}`)
    .join("\n");
}

/**
 * Assigns lanes to columns, with the shortest nearest to the rows. Lanes share a column if their row ranges do not
 * overlap.
 */
function packLanesIntoColumns(
  joined: readonly Omit<FlowLane, "column">[],
  row: ReadonlyMap<string, number>,
): FlowLane[] {
  const extent = ({ callers, called }: Omit<FlowLane, "column">): [number, number] => {
    const touched = [...callers, ...called].map((id) => row.get(id)!);
    return [Math.min(...touched), Math.max(...touched)];
  };
  const columns: [number, number][][] = [];
  return joined
    .map((lane) => ({ lane, extent: extent(lane) }))
    .sort((a, b) => a.extent[1] - a.extent[0] - (b.extent[1] - b.extent[0]) || a.extent[0] - b.extent[0])
    .map(({ lane, extent: [top, bottom] }) => {
      const free = columns.findIndex((taken) => taken.every(([from, to]) => bottom < from || top > to));
      const column = free === -1 ? columns.length : free;
      (columns[column] ??= []).push([top, bottom]);
      return { ...lane, column };
    });
}
