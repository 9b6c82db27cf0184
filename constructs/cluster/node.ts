/** The cluster's three nodes: their roles, addresses and SSH settings. */
import type { Port } from "../../contracts/units";
import type { AppNode, Environment } from "../../environments/schema";

/** SSH settings with which the operator's machine connects to a node. */
export interface NodeSsh {
  readonly user: string;
  readonly host: string;
  readonly port: Port;
  /** Pinned public host key, `ssh-ed25519 AAAA…`. The connection is refused if the node presents another key. */
  readonly hostKey: string;
}

interface Node {
  readonly name: string;
  /** Tailnet address: a literal, or a Terraform expression for a machine that Vultr creates. */
  readonly address: string;
  readonly ssh: NodeSsh;
}

/** A node whose Nomad agent is both server and client. */
export interface AppClusterNode extends Node {
  readonly role: "app";
  readonly spec: AppNode;
  /** Whether the node has the volumes of the stateful jobs. */
  readonly holdsData: boolean;
}

/** A node whose Nomad agent is only a server: it votes, but runs no jobs. */
export interface WitnessClusterNode extends Node {
  readonly role: "witness";
}

export type ClusterNode = AppClusterNode | WitnessClusterNode;

/** Attributes of the witness (the third Nomad server's machine) that are known only after Vultr has created it. */
export interface ProvisionedWitness {
  readonly address: string;
  readonly hostKey: string;
}

/**
 * Returns the cluster's nodes, app nodes first.
 * @param made address and host key of the witness that this stack creates; omitted if the environment names an existing
 * machine
 * @param createdHostKeys host keys by node name, for machines that another stack creates
 * @throws Error if the witness has no address, or a node has no host key
 */
export function clusterNodes(
  env: Environment,
  made?: ProvisionedWitness,
  createdHostKeys: Readonly<Record<string, string>> = {},
): readonly ClusterNode[] {
  const address = made?.address ?? env.witness.tailnetAddress;
  const hostKey = made?.hostKey ?? env.witness.ssh.hostKey ?? createdHostKeys[env.witness.name];
  if (address === undefined || hostKey === undefined) {
    throw new Error(
      `the witness "${env.witness.name}" has no ${address === undefined ? "tailnet address" : "host key"}: ` +
        `the cluster would have only two servers, and lose quorum if one fails; ` +
        `pass the Witness construct's outputs, or name an existing machine in the environment (witness.tailnetAddress, ` +
        `witness.ssh.hostKey)`,
    );
  }
  return [
    ...env.nodes.map((spec): AppClusterNode => ({
      role: "app",
      name: spec.name,
      address: spec.tailnetAddress,
      ssh: {
        user: spec.ssh.user,
        host: spec.ssh.host ?? spec.tailnetAddress,
        port: spec.ssh.port,
        hostKey: requireHostKey(spec, createdHostKeys),
      },
      spec,
      holdsData: spec.name === env.dataPlane.node,
    })),
    {
      role: "witness",
      name: env.witness.name,
      address,
      ssh: { user: env.witness.ssh.user, host: env.witness.ssh.host ?? address, port: env.witness.ssh.port, hostKey },
    },
  ];
}

function requireHostKey({ name, ssh }: AppNode, createdHostKeys: Readonly<Record<string, string>>): string {
  const key = ssh.hostKey ?? createdHostKeys[name];
  if (key === undefined)
    throw new Error(
      `${name} has no SSH host key, so any machine that answers at ${ssh.host ?? "its address"} would be given the cluster's keys; ` +
        `set ssh.hostKey to the node's /etc/ssh/ssh_host_ecdsa_key.pub`,
    );
  return key;
}

/**
 * Sorts nodes into the order of a rolling restart. The witness is first: it runs no jobs, so a bad change fails there
 * harmlessly. The data node is last, because it cannot be replaced.
 */
export function rolloutOrder(nodes: readonly ClusterNode[]): readonly ClusterNode[] {
  const rank = (node: ClusterNode): number => (node.role === "witness" ? 0 : node.holdsData ? 2 : 1);
  return [...nodes].sort((a, b) => rank(a) - rank(b));
}
