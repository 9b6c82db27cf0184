/**
 * Prepares the cluster's three machines before Nomad is installed: sets up the tailnet, and creates the witness (the
 * third Nomad server).
 */
import type { ITerraformDependable, TerraformResource } from "cdktf";
import type { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { Tailnet } from "../tailnet";
import { hasTailnet } from "../tailnet/policy";
import { clusterNodes, type ClusterNode } from "./node";
import { vultrWitness, type WitnessMachineFactory } from "./witness-machine";

/** Machines that another stack creates. */
export interface CreatedMachines {
  /** Public host keys by machine name. */
  readonly hostKeys: Readonly<Record<string, string>>;
  /** OpenSSH private key that every machine accepts. Sensitive. */
  readonly sshPrivateKey: string;
  /** Joins the witness to the tailnet. @default it is already a member */
  readonly witness?: WitnessMachineFactory;
}

export interface MachinesProps {
  readonly environment: Environment;
  /**
   * Returns the machines that another stack creates, as references for use in the stack of `scope`.
   * @default the environment's host keys and the operator's SSH agent
   */
  readonly importMachines?: (scope: Construct) => CreatedMachines;
}

export interface Machines {
  readonly nodes: readonly ClusterNode[];
  /** The nodes whose machines exist before the deploy. */
  readonly existing: readonly ClusterNode[];
  /** The resources of the tailnet policy, if there is a tailnet. */
  readonly policy?: readonly TerraformResource[];
  /** Private SSH key for all nodes. If undefined, the operator's SSH agent is used. */
  readonly sshPrivateKey?: string;
  /** Resources that complete once every machine is on the tailnet. */
  readonly ready: ITerraformDependable[];
}

/**
 * Declares the tailnet and the machine of the witness (the third Nomad server). The constructs go directly in `scope`,
 * because a parent construct would change their Terraform addresses.
 */
export function prepareMachines(scope: Construct, { environment, importMachines }: MachinesProps): Machines {
  const created = importMachines?.(scope);
  const source = vultrWitness(scope, environment) ?? created?.witness;
  const tailnet = hasTailnet(environment) ? new Tailnet(scope, "tailnet", { environment, ...source?.key }) : undefined;
  const newWitness = tailnet && source?.join(tailnet);
  const nodes = clusterNodes(environment, newWitness?.made, created?.hostKeys);

  const existing = nodes.filter(({ role }) => role === "app" || !newWitness);
  const ready = [
    ...(tailnet ? [tailnet.policy, ...tailnet.nodes] : []),
    ...(newWitness ? [newWitness.prepare(nodes)] : []),
  ];
  return { nodes, existing, policy: tailnet?.policyResources, sshPrivateKey: created?.sshPrivateKey, ready };
}
