/** A lab node's SSH host key. A recreated container gets a new one, as a reinstalled machine does. */
import { PrivateKey } from "@cdktf/provider-tls/lib/private-key";
import { Fn } from "cdktf";
import { Construct } from "constructs";
import { TerraformData } from "../../constructs/state/terraform-data";
import { buildDockerExecProvisioner } from "./witness-join";

export interface HostKeyProps {
  /** Name of the machine. */
  readonly name: string;
  readonly containerId: string;
}

const INSTALL_HOST_KEY_SCRIPT = "cat >/etc/ssh/ssh_host_ecdsa_key; systemctl restart ssh";

export class HostKey extends Construct {
  readonly publicKey: string;

  constructor(scope: Construct, id: string, { name, containerId }: HostKeyProps) {
    super(scope, id);
    // Track the container's ID in a separate resource. If the key's replace_triggered_by named the container itself,
    // recreating a container that was deleted outside Terraform would not replace the key.
    const machine = new TerraformData(this, "machine", { triggersReplace: { containerId } });
    const key = new PrivateKey(this, "key", {
      algorithm: "ECDSA",
      ecdsaCurve: "P256",
      lifecycle: { replaceTriggeredBy: [`${machine.terraformResourceType}.${machine.friendlyUniqueId}`] },
    });
    this.publicKey = Fn.trimspace(key.publicKeyOpenssh);
    new TerraformData(this, "install", {
      triggersReplace: { containerId, key: this.publicKey },
      provisioners: [buildDockerExecProvisioner(name, INSTALL_HOST_KEY_SCRIPT, { KEY: key.privateKeyOpenssh })],
    });
  }
}
