/** Assigns a job's allocations to the node columns of the topology diagram. */
import { CLUSTER_PORTS } from "../../../../contracts/services";
import type { PlatformModel } from "../model";
import { NON_JOB_PARTICIPANT_IDS, type FlowParticipant } from "../model/flows";
import type { JobModel, PortModel } from "../model/jobs";
import type { NodeColumn } from "./columns";

/**
 * A box that represents a job's allocations. It sits in one node's column, or spans several ("floating") if the node is
 * not fixed.
 */
export interface AllocationBox {
  readonly from: NodeColumn;
  readonly to: NodeColumn;
  readonly floating: boolean;
  readonly lines: readonly string[];
}

/** Label that lists Nomad's API, RPC and gossip ports. */
export const NOMAD_PORTS_LABEL = `${CLUSTER_PORTS.nomadHttp} ${CLUSTER_PORTS.nomadRpc} ${CLUSTER_PORTS.nomadSerf}`;

export function placeAllocationBoxes(
  model: PlatformModel,
  party: FlowParticipant,
  columns: readonly NodeColumn[],
): AllocationBox[] {
  if (party.id === NON_JOB_PARTICIPANT_IDS.nomad)
    return columns
      .filter((column) => !column.below)
      .map((column) => ({ from: column, to: column, floating: false, lines: [NOMAD_PORTS_LABEL] }));
  const job = model.jobs.find(({ id }) => id === party.id)!;
  const eligible = columns.filter((column) => job.nodes.includes(column.node));
  const lines = [
    ...(job.kind === "periodic" || job.kind === "sysbatch" ? [job.copies] : []),
    ...(job.ports.length ? [portsText(job.ports)] : []),
    ...(job.volume ? ["with its volume"] : []),
  ];
  const each = job.count / eligible.length;
  if (!Number.isInteger(each))
    return [
      {
        from: eligible[0],
        to: eligible[eligible.length - 1],
        floating: true,
        lines: [describeUnfixedPlacement(job), ...lines],
      },
    ];
  return eligible.map((column) => ({
    from: column,
    to: column,
    floating: false,
    lines: each > 1 ? [`${each} replicas`, ...lines] : lines,
  }));
}

function describeUnfixedPlacement({ count, nodes }: JobModel): string {
  const where = nodes.length === 2 ? "on either node" : "on any of these nodes";
  return count === 1 ? `one, ${where}` : `${count} replicas on these nodes`;
}

function portsText(ports: readonly PortModel[]): string {
  const fixed = ports.flatMap(({ node }) => (node === undefined ? [] : [String(node)]));
  const chosen = ports.flatMap(({ node, to }) => (node === undefined ? [`any port → ${to}`] : []));
  return [...fixed, ...chosen].join(" ");
}
