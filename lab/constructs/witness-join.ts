/**
 * Joins the lab's witness (the third Nomad server) to the tailnet with a single-use auth key, as in production. Vultr
 * delivers the key in cloud-init user data; a container has no user data, so the key is written with `docker exec`. A
 * recreated witness gets a new key.
 */
import { Fn, type ITerraformDependable, type LocalExecProvisioner } from "cdktf";
import { Construct } from "constructs";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { WitnessMachineFactory } from "../../constructs/cluster/witness-machine";
import type { Tailnet, TailnetProps } from "../../constructs/tailnet";
import { fixedAuthKeyDescription } from "../../constructs/tailnet/witness-name";
import { TerraformData } from "../../constructs/state/terraform-data";
import type { LabLogin } from "./login";
import { containerName } from "./names";

/** Path from which the witness's container (see lab/tailnet-node) reads its Tailscale auth key. */
const AUTH_KEY_PATH = "/var/lib/tailscale/key";

/**
 * Returns a `WitnessMachineFactory` that joins the lab's witness container to the tailnet. Returns undefined if
 * `witness.tailnetName` is set, which means that the witness is already on the tailnet.
 */
export function labWitness(
  scope: Construct,
  environment: Environment,
  login: LabLogin,
): WitnessMachineFactory | undefined {
  const machineId = login.machines[environment.witness.name];
  if (environment.witness.tailnetName || !machineId) return undefined;
  return {
    key: labWitnessKey(environment, machineId),
    join: (tailnet) => ({
      prepare: () => new WitnessJoin(scope, "witness-join", { environment, tailnet, machineId }).joined,
    }),
  };
}

export interface WitnessJoinProps {
  readonly environment: Environment;
  /** ID of the witness's container. */
  readonly machineId: string;
  readonly tailnet: Tailnet;
}

export class WitnessJoin extends Construct {
  /** Completes once the witness is on the tailnet, at the address that the environment names. */
  readonly joined: ITerraformDependable;

  constructor(scope: Construct, id: string, { environment, machineId, tailnet }: WitnessJoinProps) {
    super(scope, id);
    const { name, tailnetAddress } = environment.witness;
    this.joined = new TerraformData(this, "key", {
      triggersReplace: { machine: machineId },
      // Wait for the witness to join in a second command, so that its output is visible. Terraform suppresses the
      // output of the command that receives the auth key.
      provisioners: [
        buildDockerExecProvisioner(name, WRITE_AUTH_KEY_SCRIPT, { KEY: tailnet.witnessAuthKey }),
        buildDockerExecProvisioner(name, `address=${tailnetAddress}\n${WAIT_FOR_JOIN_SCRIPT}`),
      ],
      // Wait until the nodes have their Tailscale tags. The headscale server restarts to assign the witness's address,
      // which would interrupt the tagging requests.
      dependsOn: tailnet.nodes,
    });
  }
}

/**
 * Returns the description and lifetime of the lab witness's auth key. The description contains the container ID, so a
 * new container gets a new key. The lifetime is long, because an interrupted lab may be resumed much later.
 */
export function labWitnessKey(
  environment: Environment,
  machineId: string,
): Pick<TailnetProps, "witnessKeyDescription" | "witnessKeyLife"> {
  const id = 12;
  return {
    witnessKeyDescription: `${fixedAuthKeyDescription(environment).slice(0, 49 - id)} ${Fn.substr(machineId, 0, id)}`,
    witnessKeyLife: Duration.days(90),
  };
}

/**
 * Returns a provisioner that runs a script inside a lab machine, and passes the environment variable KEY to the
 * script's standard input.
 */
export function buildDockerExecProvisioner(
  machine: string,
  script: string,
  environment: Readonly<Record<string, string>> = {},
): LocalExecProvisioner {
  return {
    type: "local-exec",
    interpreter: ["/bin/sh", "-c"],
    command: `printf '%s' "$KEY" | docker exec --interactive ${containerName(machine)} sh -ec "$SCRIPT"`,
    environment: { ...environment, SCRIPT: script },
  };
}

const WRITE_AUTH_KEY_SCRIPT = `umask 077; cat >${AUTH_KEY_PATH}.new; mv ${AUTH_KEY_PATH}.new ${AUTH_KEY_PATH}`;

const WAIT_FOR_JOIN_SCRIPT = `for try in $(seq 300); do
  ! grep -qwF "$address" /proc/net/fib_trie || exit 0
  sleep 0.2
done
echo "The witness has not joined the lab's tailnet within a minute. See its log: npm run gvfx -- lab logs witness"
exit 1`;
