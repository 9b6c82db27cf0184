/** Bootstraps Nomad's ACL system with a management token that Terraform generates and never prints. */
import { Fn, type ITerraformDependable } from "cdktf";
import { secretUuid } from "../state/secret-uuid";
import { TerraformData } from "../state/terraform-data";
import { Construct } from "constructs";
import { addGenerationSuffix } from "../../contracts/rotation";
import { Duration } from "../../contracts/units";
import { loadShellScript } from "../shell-script";
import { assertNoTerraformTemplate } from "./bundle";

export interface AclBootstrapProps {
  /** HTTPS URL of Nomad's API, as reached from the operator's machine. */
  readonly address: string;
  readonly caCertPem: string;
  /**
   * Version number of the management token, which each rotation increments. On a bootstrapped cluster, `gvfx rotate
   * management-token` installs the next version.
   */
  readonly generation: number;
  /** Sets `prevent_destroy` on the management token, which restores access when every other token is lost. */
  readonly protect: boolean;
  /** Resources that complete once the cluster has a leader. */
  readonly dependsOn: ITerraformDependable[];
}

/**
 * How long the bootstrap request is retried. A new server resets its first TLS connection and responds "no leader" for
 * a while (measured: the second attempt succeeds).
 */
const BOOTSTRAP_RETRY_TIMEOUT = Duration.minutes(2);

export class AclBootstrap extends Construct {
  /** Secret ID of the management token. Sensitive. */
  readonly managementToken: string;
  /** Completes once ACLs are bootstrapped and the management token is verified. */
  readonly done: ITerraformDependable;
  /** Terraform address of the resource that bootstraps Nomad's ACLs. */
  readonly address: string;

  constructor(scope: Construct, id: string, props: AclBootstrapProps) {
    super(scope, id);
    const { uuid, hex } = secretUuid(this, addGenerationSuffix("secret", props.generation), {
      preventDestroy: props.protect,
    });
    this.managementToken = uuid;

    assertNoTerraformTemplate("the ACL bootstrap script", ACL_BOOTSTRAP_SCRIPT);
    const bootstrap = new TerraformData(this, "bootstrap", {
      triggersReplace: { secret: Fn.nonsensitive(Fn.sha256(hex)) },
      provisioners: [
        {
          type: "local-exec",
          interpreter: ["/bin/sh", "-c"],
          // The script is passed in a variable, because Terraform prints the full command when it fails.
          command: 'eval "$SCRIPT"',
          // Some of these variables are sensitive, so Terraform suppresses the provisioner's live output. It shows only
          // what the script printed if the script fails.
          environment: {
            SCRIPT: ACL_BOOTSTRAP_SCRIPT,
            ADDRESS: props.address,
            CA_CERT: props.caCertPem,
            SECRET: this.managementToken,
            PATIENCE: `${BOOTSTRAP_RETRY_TIMEOUT.seconds}`,
          },
        },
      ],
      dependsOn: props.dependsOn,
    });
    this.done = bootstrap;
    this.address = `${TerraformData.tfResourceType}.${bootstrap.friendlyUniqueId}`;
  }
}

/**
 * Shell script that bootstraps Nomad's ACLs from the operator's machine. It passes secrets to curl on standard input,
 * which other processes cannot see, and discards response bodies, because Terraform prints the output of a failed run.
 */
export const ACL_BOOTSTRAP_SCRIPT = loadShellScript("constructs/cluster/acl-bootstrap.sh");
