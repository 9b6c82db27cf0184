/** Combines the witness's Vultr instance with its tailnet device. */
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import type { Tailnet } from "../tailnet";
import { WitnessDevice } from "../tailnet/witness-device";
import type { WitnessName } from "../tailnet/witness-name";
import { ConsulTrust } from "./consul-trust";
import type { AppClusterNode, ClusterNode, MadeWitness, WitnessClusterNode } from "./node";
import { Witness } from "./witness";

export interface WitnessMachineProps {
  readonly environment: Environment;
  readonly tailnet: Tailnet;
  /** Hostname under which the witness joins the tailnet. */
  readonly device: Pick<WitnessName, "value">;
}

export class WitnessMachine extends Construct implements MadeWitness {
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
