/** Looks up the tailnet device of the witness (the third Nomad server) after it has joined. */
import { ref, Token, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { DataTailscaleDevice } from "../../bindings/tailscale/data-tailscale-device";
import { Duration } from "../../contracts/units";
import { TerraformData } from "../state/terraform-data";

/**
 * How long to wait for the witness to join. Booting, updating package lists and installing Tailscale take a few
 * minutes. After a timeout, the machine's console shows the cause.
 */
const JOIN_DEADLINE = Duration.minutes(15);

export interface WitnessDeviceProps {
  /** Name under which the machine joins (`tailscale up --hostname`). */
  readonly hostname: string;
  /** Creation time of the machine's auth key, in RFC 3339 format (Tailnet.witnessAuthKeyCreatedAt). */
  readonly joinedAfter: string;
  /** ID of the machine. Its address is read again only when this ID changes. */
  readonly machineId: string;
  /** The machine's resource. The device is looked up only after it exists. */
  readonly dependsOn: ITerraformDependable[];
}

/** Waits until the witness has joined the tailnet, and exposes its address. */
export class WitnessDevice extends Construct {
  /** The witness's tailnet IPv4 address, as a Terraform token. */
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
            // Reject a stale device: Tailscale keeps a removed machine's device alongside a new one with the same name.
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
    // Store the address in the state. Otherwise it would be unknown whenever a change to the machine is planned, and
    // Terraform would replace every certificate that contains it.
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
    // Expose the address as a cdktf token instead of a literal `${…}`, which `assertNoTerraformTemplate` would reject in a node's
    // script.
    this.address = Token.asString(ref(`terraform_data.${record.friendlyUniqueId}.output.address`));
  }
}
