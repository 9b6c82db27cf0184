/** Creates the machine of the witness (the third Nomad server) and joins it to the tailnet. */
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import type { Tailnet, TailnetProps } from "../tailnet";
import { hasTailnet } from "../tailnet/policy";
import { WitnessDevice } from "../tailnet/witness-device";
import { WitnessHostnameGenerator } from "../tailnet/witness-name";
import { ConsulTrust } from "./consul-trust";
import type { AppClusterNode, ClusterNode, ProvisionedWitness, WitnessClusterNode } from "./node";
import { Witness } from "./witness";

/**
 * Provides the machine of the witness (the third Nomad server) before it joins the tailnet: a Vultr instance, or a
 * sandbox's machine.
 */
export interface WitnessMachineFactory {
  /** Settings of the single-use auth key with which the witness joins the tailnet. */
  readonly key: Pick<TailnetProps, "witnessKeyDescription" | "witnessKeyLife">;
  join(tailnet: Tailnet): {
    /** The witness machine's tailnet address and SSH host key. @default the values in the environment file */
    readonly made?: ProvisionedWitness;
    /** Returns the resource that must complete before Nomad and Consul are installed on the witness. */
    prepare(nodes: readonly ClusterNode[]): ITerraformDependable;
  };
}

/** Returns a `WitnessMachineFactory` that creates the witness on Vultr, or undefined if the environment does not use Vultr. */
export function vultrWitness(scope: Construct, environment: Environment): WitnessMachineFactory | undefined {
  if (!hasTailnet(environment) || !environment.vultr.enabled) return undefined;
  const device = new WitnessHostnameGenerator(scope, "witness-name", environment);
  return {
    key: { witnessKeyDescription: device.keyDescription },
    join(tailnet) {
      const made = new WitnessMachine(scope, "witness", { environment, tailnet, device });
      return { made, prepare: (nodes) => made.trustConsul(nodes) };
    },
  };
}

export interface WitnessMachineProps {
  readonly environment: Environment;
  readonly tailnet: Tailnet;
  /** Hostname under which the witness joins the tailnet. */
  readonly device: Pick<WitnessHostnameGenerator, "value">;
}

export class WitnessMachine extends Construct implements ProvisionedWitness {
  /** The witness's tailnet IPv4 address, as a Terraform token that resolves once it has joined. */
  readonly address: string;
  readonly hostKey: string;
  private readonly witness: Witness;
  private readonly device: WitnessDevice;

  constructor(
    scope: Construct,
    id: string,
    private readonly props: WitnessMachineProps,
  ) {
    super(scope, id);
    const { environment, tailnet, device } = props;
    this.witness = new Witness(this, "machine", {
      env: environment,
      tailnetName: device.value,
      tailnetAuthKey: tailnet.witnessAuthKey,
      madeWith: tailnet.witnessKey,
      dependsOn: [tailnet.policy],
    });
    this.hostKey = this.witness.hostKey;
    this.device = new WitnessDevice(this, "device", {
      hostname: device.value,
      joinedAfter: tailnet.witnessAuthKeyCreatedAt,
      machineId: this.witness.instance.id,
      dependsOn: [this.witness.instance],
    });
    this.address = this.device.address;
  }

  /** Copies Consul's gossip key and CA certificate from an app node to the witness. */
  trustConsul(nodes: readonly ClusterNode[]): ITerraformDependable {
    return new ConsulTrust(this, "consul-trust", {
      env: this.props.environment,
      from: nodes.filter((node): node is AppClusterNode => node.role === "app"),
      to: nodes.find((node): node is WitnessClusterNode => node.role === "witness")!,
      machineId: this.witness.instance.id,
      dependsOn: [this.witness.instance],
    }).delivered;
  }
}
