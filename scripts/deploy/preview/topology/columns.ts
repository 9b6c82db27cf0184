/** Lays out the nodes as columns of the topology diagram. */
import type { PlatformModel } from "../model";
import type { NodeModel } from "../model/nodes";
import { NOMAD_PORTS_LABEL } from "./allocations";
import type { LayoutDimensions } from "./layout";

export interface NodeColumn {
  /** Id of the box that frames the column. */
  readonly id: string;
  readonly node: string;
  readonly name: string;
  readonly lines: readonly string[];
  readonly x: number;
  readonly width: number;
  readonly witness: boolean;
  /** True if the node is drawn as a box below the columns, as the witness is in the narrow layout. */
  readonly below: boolean;
}

const GAP = 10;

/** @param left x coordinate of the first column, in pixels */
export function layOutNodeColumns(
  { nodes }: PlatformModel,
  { width, witness }: LayoutDimensions,
  left: number,
): NodeColumn[] {
  const apps = nodes.filter((node) => node.role === "app");
  const witnesses = nodes.filter((node) => node.role === "witness");
  const room = width - left - 1 - (witness ? witnesses.length * (witness + GAP) : 0);
  const each = (room - GAP * (apps.length - 1)) / apps.length;
  const appColumns = apps.map((node, index) => nodeColumn(node, left + index * (each + GAP), each, false));
  const witnessColumns = witnesses.map((node, index) =>
    witness
      ? nodeColumn(node, left + room + GAP + index * (witness + GAP), witness, false)
      : nodeColumn(node, left, width - left - 1, true),
  );
  return [...appColumns, ...witnessColumns];
}

function nodeColumn(node: NodeModel, x: number, width: number, below: boolean): NodeColumn {
  const role = node.role === "witness" ? "votes, runs no job" : node.data ? "jobs and data" : "jobs";
  const lines = [node.address ?? "known after apply", role, ...(below ? [`Nomad server ${NOMAD_PORTS_LABEL}`] : [])];
  return {
    id: `node ${node.name}`,
    node: node.name,
    name: node.name,
    lines,
    x,
    width,
    witness: node.role === "witness",
    below,
  };
}
