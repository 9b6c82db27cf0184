/** Bootstraps Nomad's ACL system with a management token that Terraform generates and never prints. */
import { Fn, type ITerraformDependable } from "cdktf";
import { secretUuid } from "../state/secret-uuid";
import { TerraformData } from "../state/terraform-data";
import { Construct } from "constructs";
import { ofGeneration } from "../../contracts/rotation";
import { Duration } from "../../contracts/units";
import { assertPlain } from "./bundle";

export interface AclBootstrapProps {
  /** HTTPS URL of Nomad's API, as reached from the operator's machine. */
  readonly address: string;
  readonly caCertPem: string;
  /**
   * Generation of the management token. On a bootstrapped cluster, `gvfx rotate management-token` installs the next
   * one.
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
const PATIENCE = Duration.minutes(2);

export class AclBootstrap extends Construct {
  /** Secret ID of the management token. Sensitive. */
  readonly managementToken: string;
  /** Completes once ACLs are bootstrapped and the management token is verified. */
  readonly done: ITerraformDependable;
  /** Terraform address of the bootstrap resource (`done`). */
  readonly address: string;

  constructor(scope: Construct, id: string, props: AclBootstrapProps) {
    super(scope, id);
    const { uuid, hex } = secretUuid(this, ofGeneration("secret", props.generation), { preventDestroy: props.protect });
    this.managementToken = uuid;

    assertPlain("the ACL bootstrap script", BOOTSTRAP);
    const bootstrap = new TerraformData(this, "bootstrap", {
      triggersReplace: { secret: Fn.nonsensitive(Fn.sha256(hex)) },
      provisioners: [
        {
          type: "local-exec",
          interpreter: ["/bin/sh", "-c"],
          // The script is passed in a variable, because Terraform prints the full command when it fails.
          command: 'eval "$SCRIPT"',
          // The environment is sensitive, so Terraform shows only the errors that the script itself prints.
          environment: {
            SCRIPT: BOOTSTRAP,
            ADDRESS: props.address,
            CA_CERT: props.caCertPem,
            SECRET: this.managementToken,
            PATIENCE: `${PATIENCE.seconds}`,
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
export const BOOTSTRAP = String.raw`
set -eu
umask 077
command -v curl >/dev/null 2>&1 || { echo 'curl is missing on this machine, so the ACLs of Nomad were not turned on; install curl and deploy again.'; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
printf '%s\n' "$CA_CERT" >"$work/ca.pem"

# Prints the status of an answer, and nothing when there was none. Standard input: curl's own settings.
status() { # PATH
  curl --silent --noproxy '*' --max-time 10 --cacert "$work/ca.pem" --output /dev/null --dump-header - --config - "$ADDRESS$1" 2>/dev/null |
    sed -n 's/^HTTP[^ ]* \([0-9][0-9][0-9]\).*/\1/p' | tail -n 1
}
known() { # whether the cluster knows the secret
  [ "$(printf 'header = "X-Nomad-Token: %s"\n' "$SECRET" | status /v1/acl/token/self)" = 200 ]
}
bootstrap() {
  printf 'request = "POST"\nheader = "Content-Type: application/json"\ndata = "{\\"BootstrapSecret\\":\\"%s\\"}"\n' "$SECRET" | status /v1/acl/bootstrap
}

deadline=$(($(date +%s) + PATIENCE))
pause=1
while :; do
  answer=$(bootstrap || true)
  case $answer in
    200) if known; then exit 0; fi ;;
    400)
      if known; then exit 0; fi
      echo "Nomad's ACLs were turned on before, with a secret other than the one in this state, so nothing here may configure the cluster."
      echo 'If the state was lost or restored, put the old one back. Otherwise ask a holder of a management token to give the cluster this secret, or:'
      echo '  1. On the leader (nomad server members), as root, write the reset index that "nomad acl bootstrap" names in its error into <data_dir>/server/acl-bootstrap-reset'
      echo '  2. Deploy foundation again'
      exit 1
      ;;
  esac
  if [ "$(date +%s)" -ge "$deadline" ]; then
    if [ -z "$answer" ]; then answer='none'; fi
    echo "Nomad's ACLs were not turned on: for $PATIENCE s the last response from $ADDRESS was $answer (none: no connection, or a certificate from another CA; 500: no leader)."
    echo 'Check that this machine can reach the address (the tailnet is up, a proxy is not in the way) and that two of the three servers run: journalctl -u nomad -n 50. Then deploy foundation again'
    exit 1
  fi
  sleep "$pause"
  if [ "$pause" -lt 8 ]; then pause=$((pause * 2)); fi
done
`;
