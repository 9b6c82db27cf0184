/** The preview's model of the app nodes and the witness (the quorum-only server). */
import { hasExistingConsul, type Environment } from "../../../../environments/schema";

export interface NodeModel {
  readonly name: string;
  /** Tailnet address. Undefined if it is known only after the machine is created. */
  readonly address: string | undefined;
  readonly role: "app" | "witness";
  /** True for the data node, which stores the volumes. */
  readonly data: boolean;
  /** The agents and daemons that run on the node, apart from jobs. */
  readonly runs: string;
  readonly machine: string;
}

export function buildNodeModels(env: Environment): NodeModel[] {
  return [
    ...env.nodes.map((node) => ({
      name: node.name,
      address: node.tailnetAddress,
      role: "app" as const,
      data: node.name === env.dataPlane.node,
      runs: `Nomad server and client, ${describeConsulRole(env, node)}, Docker`,
      machine: "exists already",
    })),
    {
      name: env.witness.name,
      address: env.witness.tailnetAddress,
      role: "witness",
      data: false,
      runs: `Nomad server, ${describeConsulRole(env, env.witness)}; no jobs`,
      machine: env.vultr.enabled ? `Vultr ${env.vultr.plan} in ${env.vultr.region}` : "exists already",
    },
  ];
}

function describeConsulRole(
  env: Environment,
  node: { readonly name: string; readonly tailnetAddress?: string },
): string {
  if (!hasExistingConsul(env, node.name)) return "Consul agent";
  return `existing Consul ${env.consul.servers.some((server) => server === node.tailnetAddress) ? "server" : "agent"}`;
}
