/**
 * The ports that the platform uses on each node, and the sources that may reach them. The operator's rules are checked
 * against these.
 */
import { listServicePorts } from "../../contracts/fixed-ports";
import { CLUSTER_PORTS } from "../../contracts/services";
import { legacyPorts } from "./access-grants";
import { tailnetMachines } from "./parties";
import { tailnetTags } from "./tags";
import { witnessTags } from "./policy";
import type { AccessGrant, TailnetEnvironment, TailnetPolicy } from "./policy-types";
import { isAddress, nodeAddresses, unique } from "./selectors";

export interface PortRange {
  readonly proto: string;
  readonly low: number;
  readonly high: number;
}

/** A node with the platform ports that the operator's rules must not open to other sources. */
export interface NodePortAllowlist {
  readonly name: string;
  /** The node's tailnet address. Empty for the witness (the third Nomad server) until Vultr has created it. */
  readonly address: string;
  /** The platform's tags that can match the node. */
  readonly tags: readonly string[];
  /** Disjoint port ranges, each with all sources that the platform allows: tags, groups, logins and addresses. */
  readonly ports: readonly (PortRange & { readonly allowed: readonly string[] })[];
}

const PROTOCOLS = ["tcp", "udp"];
const PROTOCOL_NUMBERS: Readonly<Record<string, string>> = { "6": "tcp", "17": "udp" };

/**
 * Parses an entry of a grant's `ip`, such as "tcp:80-90", "443" or "*", into TCP and UDP ranges. Unparsable ports count
 * as all ports.
 */
export function portRanges(entry: string): PortRange[] {
  const [, proto, ports] = /^(?:([^:]*):)?(.*)$/.exec(entry.trim().toLowerCase())!;
  const protocols = PROTOCOLS.filter((it) => [undefined, "*", it].includes(PROTOCOL_NUMBERS[proto] ?? proto));
  return ports.split(",").flatMap((range) => {
    const [, low = "0", high = low] = /^(\d+)(?:-(\d+))?$/.exec(range.trim()) ?? ["", "0", "65535"];
    return protocols.map((it) => ({ proto: it, low: Number(low), high: Number(high) }));
  });
}

export function overlaps(a: PortRange, b: PortRange): boolean {
  return a.proto === b.proto && a.low <= b.high && b.low <= a.high;
}

/**
 * Returns the ports of all tailnet grants to the platform's tags. The app's ports on the legacy host are included even
 * after that host is retired. The ports of `services` are not: the merge would delete a grant that the operator wrote
 * for such a port earlier, with its other ports, instead of reporting it.
 */
export function platformPorts(environment: TailnetEnvironment, { grants }: TailnetPolicy): PortRange[] {
  const services = listServicePorts(environment).map((port) => `tcp:${port}`);
  const entries = grants.flatMap(({ via, ip }) => (via ? [] : ip)).filter((entry) => !services.includes(entry));
  return unique([...entries, ...legacyPorts(environment).operators.map((port) => `tcp:${port}`)]).flatMap(portRanges);
}

/** Returns each node with its platform ports and the sources that may reach them. */
export function buildNodePortAllowlists(environment: TailnetEnvironment, policy: TailnetPolicy): NodePortAllowlist[] {
  const { nodes, witness } = environment;
  const { server, client, app, db } = tailnetTags(environment);
  const machines = tailnetMachines(environment);
  const namesOf = (src: string): string[] => [
    src,
    ...(policy.groups[src] ?? []).map((login) => login.toLowerCase()),
    ...machines.filter(({ known }) => known.includes(src)).map(({ address }) => address),
  ];
  return [
    // Both app nodes are checked with the `db` tag, because the data plane can move to either.
    ...nodes.map(({ name, tailnetAddress }) => ({
      name,
      address: tailnetAddress,
      tags: unique([server, client, app, db]),
    })),
    { name: witness.name, address: witness.tailnetAddress ?? "", tags: witnessTags(environment) },
  ].map((node) => {
    const opened = policy.grants
      .filter(({ dst }) => dst.some((it) => it === node.address || node.tags.includes(it)))
      .flatMap(({ src, ip }) => ip.flatMap(portRanges).map((range) => ({ ...range, allowed: src.flatMap(namesOf) })));
    // Also guard Consul's HTTP port, and allow no sources: a Consul client agent serves it only to the tasks on its own
    // node.
    const agent = { proto: "tcp", low: CLUSTER_PORTS.consulHttp, high: CLUSTER_PORTS.consulHttp, allowed: [] };
    return { ...node, ports: splitIntoDisjointRanges([...opened, agent]) };
  });
}

function splitIntoDisjointRanges(ranges: NodePortAllowlist["ports"]): NodePortAllowlist["ports"] {
  return PROTOCOLS.flatMap((proto) => {
    const own = ranges.filter((range) => range.proto === proto);
    const edges = unique(own.flatMap(({ low, high }) => [low, high + 1])).sort((a, b) => a - b);
    return edges.slice(0, -1).flatMap((low, i) => {
      const piece = { proto, low, high: edges[i + 1] - 1 };
      const covering = own.filter((range) => overlaps(range, piece));
      return covering.length > 0 ? [{ ...piece, allowed: unique(covering.flatMap(({ allowed }) => allowed)) }] : [];
    });
  });
}

/**
 * Returns temporary tailnet grants that keep SSH, Nomad and Consul reachable if the operator restricts an overly broad
 * rule before the first deploy. They use only logins and addresses, since the platform's tags and groups do not exist
 * yet.
 */
export function buildGrantsBeforeFirstDeploy(
  environment: TailnetEnvironment,
  { grants }: TailnetPolicy,
): Omit<AccessGrant, "purpose">[] {
  const { operatorGroup, operators } = environment.tailnet;
  const { server } = tailnetTags(environment);
  const untagged = (selectors: readonly string[]): string[] =>
    unique(
      selectors.flatMap((it) => {
        if (it === server) return nodeAddresses(environment);
        if (it === operatorGroup) return operators;
        return isAddress(it) ? [it] : [];
      }),
    );
  return grants
    .map(({ src, dst, ip }) => ({ src: untagged(src), dst: untagged(dst), ip }))
    .filter(({ src, dst }) => src.length > 0 && dst.length > 0);
}
