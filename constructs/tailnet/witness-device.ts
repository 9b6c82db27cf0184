/** The witness as the tailnet sees it, once it has joined. */
import { ref, Token, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { DataTailscaleDevice } from "../../bindings/tailscale/data-tailscale-device";
import { Duration } from "../../contracts/units";
import { TerraformData } from "../state/terraform-data";

/** A new machine boots, updates its package lists, installs Tailscale and joins: some minutes. Past this, its console says what went wrong. */
const JOIN_DEADLINE = Duration.minutes(15);

export interface WitnessDeviceProps {
  /** Name under which the machine joins (`tailscale up --hostname`). */
  readonly hostname: string;
  /** When the key that it joins with was made, RFC 3339 (Tailnet.witnessAuthKeyCreatedAt). */
  readonly joinedAfter: string;
  /** Id of the machine. Its address is read again only when this id changes. */
  readonly machineId: string;
  /** The machine itself: nothing is asked before it exists. */
  readonly dependsOn: ITerraformDependable[];
}

/** Waits until the witness has joined, and knows its address. */
export class WitnessDevice extends Construct {
  /** IPv4 address on the tailnet; a token. */
  readonly address: string;

  constructor(scope: Construct, id: string, { hostname, joinedAfter, machineId, dependsOn }: WitnessDeviceProps) {
    super(scope, id);
    const device = new DataTailscaleDevice(this, "device", {
      hostname,
      waitFor: JOIN_DEADLINE.toString(),
      dependsOn,
      lifecycle: {
        postcondition: [
          {
            // Tailscale keeps the device of a removed machine, beside a new one of the same name.
            condition: `\${timecmp(self.created, ${joinedAfter}) >= 0}`,
            errorMessage:
              `The tailnet's device ${hostname} (\${join(" and ", self.addresses)}) joined on \${self.created}, ` +
              `before the current witness's auth key was created: it is a stale device, and certificates would name its address. ` +
              `Remove it in the admin console (Machines), then deploy again.`,
          },
        ],
      },
    });
    const address = `[for address in data.tailscale_device.${device.friendlyUniqueId}.addresses : address if can(cidrnetmask("\${address}/32"))][0]`;
    // While a change of the machine is planned, its address is unknown to Terraform, which would replace every certificate that names the address.
    const record = new TerraformData(this, "address", {
      input: { address: `\${${address}}` },
      triggersReplace: { machine: machineId },
      lifecycle: {
        ignoreChanges: ["input"],
        postcondition: [
          {
            condition: `\${self.output.address == ${address}}`,
            errorMessage:
              `The witness ${hostname} has the tailnet address \${${address}}, but certificates and agents use ` +
              `\${self.output.address}. Deploy with -replace for this address, to regenerate them; servers restart one at a time, which keeps the quorum.`,
          },
        ],
      },
    });
    // A token: assertPlain admits it in a script, and refuses other text that looks like an expression.
    this.address = Token.asString(ref(`terraform_data.${record.friendlyUniqueId}.output.address`));
  }
}
