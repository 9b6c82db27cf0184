/** Computes the points at which flow lines meet the rows of the topology diagram. */
import type { FlowParticipant } from "../model/flows";
import type { FlowLineEnd, FlowLineGroup } from "./drawing";
import type { FlowLane } from "./lanes";

/** The left edge of a row, where flow lines attach. */
export interface RowAttachmentEdge {
  readonly x: number;
  readonly top: number;
  readonly bottom: number;
}

/** Space reserved for an arrowhead, in pixels. */
const ARROWHEAD_LENGTH = 4;

export function routeFlowLines(
  drawn: readonly FlowLane[],
  rows: readonly FlowParticipant[],
  anchors: ReadonlyMap<string, RowAttachmentEdge>,
  laneX: (column: number) => number,
): FlowLineGroup[] {
  const ends = new Map<FlowLane, FlowLineEnd[]>(drawn.map((lane) => [lane, []]));
  const middle = (id: string): number => (anchors.get(id)!.top + anchors.get(id)!.bottom) / 2;
  for (const { id } of rows) {
    const { x, top, bottom } = anchors.get(id)!;
    // On a row's edge, attach the lines that lead to higher rows above those that lead to lower rows, to reduce
    // crossings.
    const pull = (lane: FlowLane): number => {
      const others = [...lane.callers, ...lane.called].filter((other) => other !== id).map(middle);
      return others.reduce((sum, y) => sum + y, 0) / others.length - middle(id);
    };
    const meeting = drawn
      .filter((lane) => lane.callers.includes(id) || lane.called.includes(id))
      .sort((a, b) => pull(a) - pull(b));
    meeting.forEach((lane, index) => {
      const called = lane.called.includes(id);
      ends.get(lane)!.push({
        x: called ? x - ARROWHEAD_LENGTH : x,
        y: top + ((index + 1) / (meeting.length + 1)) * (bottom - top),
        called,
      });
    });
  }
  // Assign colors from the outermost lane inward, so that neighboring lanes differ.
  const fromOutside = [...drawn].sort((a, b) => b.column - a.column);
  return drawn.map((lane) => ({
    hue: fromOutside.indexOf(lane),
    title: lane.title,
    x: laneX(lane.column),
    ends: ends.get(lane)!,
  }));
}
