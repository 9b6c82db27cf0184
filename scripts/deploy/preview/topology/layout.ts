/**
 * Lays out the topology diagram: rows are callers and callees, columns are nodes, and lanes (vertical lines) are flows.
 */
import type { PlatformModel } from "../model";
import type { FlowParticipant } from "../model/flows";
import { layOutNodeColumns } from "./columns";
import { placeAllocationBoxes } from "./allocations";
import type { TopologyDrawing } from "./drawing";
import { assignFlowsToLanes } from "./lanes";
import { describeReachability } from "./notes";
import { DiagramBuilder } from "./diagram-builder";
import { routeFlowLines } from "./wires";

/** Dimensions of a diagram layout, in pixels. */
export interface LayoutDimensions {
  readonly width: number;
  /** Distance between lanes. */
  readonly lane: number;
  /** Width of the name column. If 0, each job's name is drawn above its allocations. */
  readonly names: number;
  /** Width of the witness's column. If 0, the witness is drawn below the app nodes. */
  readonly witness: number;
  /** Vertical distance between flow lines where they meet a row. */
  readonly wire: number;
}

export const WIDE_LAYOUT: LayoutDimensions = { width: 1120, lane: 16, names: 200, witness: 170, wire: 8 };
/** Layout for phones. It fits the page's width, so that the diagram is not scaled down. */
export const NARROW_LAYOUT: LayoutDimensions = { width: 358, lane: 7, names: 0, witness: 0, wire: 6 };

/** Width reserved for arrows between the lanes and the rows, in pixels. */
const ARROW_AREA_WIDTH = 18;

export function layOutTopology(model: PlatformModel, measures: LayoutDimensions): TopologyDrawing {
  const rows = sortRows(model);
  const drawn = assignFlowsToLanes(rows, model.flows);
  const gutter = (Math.max(-1, ...drawn.map((lane) => lane.column)) + 1) * measures.lane + ARROW_AREA_WIDTH;
  const columns = layOutNodeColumns(model, measures, gutter + (measures.names ? measures.names + 16 : 0));
  const sheet = new DiagramBuilder(measures, gutter, columns);
  const room = (id: string): number =>
    (drawn.filter((lane) => lane.callers.includes(id) || lane.called.includes(id)).length + 1) * measures.wire;

  for (const party of rows.filter(({ kind }) => kind === "people"))
    sheet.addExternalRow(party, describeReachability(model, party), room(party.id));
  sheet.beginNodeColumns();
  for (const party of rows.filter(({ kind }) => kind === "job" || kind === "cluster"))
    sheet.addClusterRow(party, placeAllocationBoxes(model, party, columns), room(party.id));
  sheet.endNodeColumns();
  for (const party of rows.filter(({ kind }) => kind === "outside"))
    sheet.addExternalRow(party, describeReachability(model, party), room(party.id));

  const { height, boxes, labels, anchors } = sheet;
  return {
    width: measures.width,
    height,
    boxes,
    labels,
    wires: routeFlowLines(drawn, rows, anchors, (column) => gutter - ARROW_AREA_WIDTH + 2 - column * measures.lane),
  };
}

/** Returns the rows from top to bottom: people, jobs, the cluster, then external systems. */
function sortRows({ parties }: PlatformModel): FlowParticipant[] {
  const rank = { people: 0, job: 1, cluster: 2, outside: 3 };
  return [...parties].sort((a, b) => rank[a.kind] - rank[b.kind]);
}
