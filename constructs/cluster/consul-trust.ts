/**
 * Copies the existing Consul cluster's gossip key and CA certificate to a new machine. Both are files on the existing
 * nodes, and neither may appear in user data, a plan or the state.
 */
import { TerraformData } from "../state/terraform-data";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";
import { assertNoTerraformTemplate } from "./bundle";
import type { AppClusterNode, WitnessClusterNode } from "./node";

export interface ConsulTrustProps {
  readonly env: Environment;
  /**
   * Nodes that have Consul's gossip key and CA certificate. The files are read from the first node that provides them.
   */
  readonly from: readonly AppClusterNode[];
  readonly to: WitnessClusterNode;
  /** ID of the target machine. When it changes, the gossip key and CA certificate are copied again. */
  readonly machineId: string;
  /** Resources that complete once the target machine has joined the tailnet. */
  readonly dependsOn: ITerraformDependable[];
}

/** Copies Consul's gossip key and CA certificate from an existing node to a new machine over SSH. */
export class ConsulTrust extends Construct {
  /** Completes once the gossip key and CA certificate are on the target machine. */
  readonly delivered: ITerraformDependable;

  constructor(scope: Construct, id: string, { env, from, to, machineId, dependsOn }: ConsulTrustProps) {
    super(scope, id);
    const files = [env.consul.gossipKeyFile, ...(env.consul.address.startsWith("https:") ? [env.consul.caFile] : [])];
    assertNoTerraformTemplate("the script that copies Consul's files", COPY_CONSUL_TRUST_SCRIPT);
    this.delivered = new TerraformData(this, "delivery", {
      triggersReplace: { machine: machineId, files: files.join(" ") },
      provisioners: [
        {
          type: "local-exec",
          interpreter: ["/bin/sh", "-c"],
          // The script is passed in a variable, because Terraform prints the command before running it.
          command: 'eval "$SCRIPT"',
          environment: {
            SCRIPT: COPY_CONSUL_TRUST_SCRIPT,
            FROM: from.map(formatSshEndpoint).join("\n"),
            TO: formatSshEndpoint(to),
            KNOWN_HOSTS: [...from, to].map((node) => `${node.name} ${node.ssh.hostKey}`).join("\n"),
            FILES: files.join("\n"),
          },
        },
      ],
      dependsOn,
    });
  }
}

const formatSshEndpoint = ({ name, ssh }: AppClusterNode | WitnessClusterNode): string =>
  `${name} ${ssh.port} ${ssh.user}@${ssh.host}`;

/**
 * Shell script that copies Consul's gossip key and CA certificate between nodes. Terraform's SSH communicator cannot do
 * so without storing them in the state, so the script uses the system's ssh with the same pinned host keys. The content
 * exists only in a pipe and a shell variable.
 */
export const COPY_CONSUL_TRUST_SCRIPT = loadShellScript("constructs/cluster/consul-trust.sh");
