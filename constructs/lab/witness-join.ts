/**
 * The lab's witness joins as the one at Vultr does: by foundation's key, which is good once. Vultr hands the key over
 * in user data; a container has none, so the engine brings it. A witness that is made anew is given another key.
 */
import { Fn, type ITerraformDependable, type LocalExecProvisioner } from "cdktf";
import { Construct } from "constructs";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { Tailnet, TailnetProps } from "../tailnet";
import { lastingKeyDescription } from "../tailnet/witness-name";
import { TerraformData } from "../state/terraform-data";
import { containerName } from "./names";

/** Where the machine waits for the key (lab/tailnet-node). */
const KEY = "/var/lib/tailscale/key";

export interface WitnessJoinProps {
  readonly environment: Environment;
  /** Id of the container. */
  readonly machineId: string;
  readonly tailnet: Tailnet;
}

export class WitnessJoin extends Construct {
  /** It is on the tailnet, at the environment's address. */
  readonly joined: ITerraformDependable;

  constructor(scope: Construct, id: string, { environment, machineId, tailnet }: WitnessJoinProps) {
    super(scope, id);
    const { name, tailnetAddress } = environment.witness;
    this.joined = new TerraformData(this, "key", {
      triggersReplace: { machine: machineId },
      // Terraform hides what a command with a secret says, so waiting is another one.
      provisioners: [
        inside(name, GIVE, { KEY: tailnet.witnessAuthKey }),
        inside(name, `address=${tailnetAddress}\n${WAIT}`),
      ],
      // The control server starts anew to give the witness its address: nothing else may be asking it.
      dependsOn: tailnet.nodes,
    });
  }
}

/** Another container gets another key, by another description. A lab that was interrupted may go on much later. */
export function labWitnessKey(
  environment: Environment,
  machineId: string,
): Pick<TailnetProps, "witnessKeyDescription" | "witnessKeyLife"> {
  const id = 12;
  return {
    witnessKeyDescription: `${lastingKeyDescription(environment).slice(0, 49 - id)} ${Fn.substr(machineId, 0, id)}`,
    witnessKeyLife: Duration.days(90),
  };
}

/** Runs a script in the machine; what KEY holds is its input. */
export function inside(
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

const GIVE = `umask 077; cat >${KEY}.new; mv ${KEY}.new ${KEY}`;

const WAIT = `for try in $(seq 300); do
  ! grep -qwF "$address" /proc/net/fib_trie || exit 0
  sleep 0.2
done
echo "The witness has not joined the lab's tailnet within a minute. Its own words: npm run gvfx -- lab logs witness"
exit 1`;
