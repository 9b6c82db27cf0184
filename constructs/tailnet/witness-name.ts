/**
 * Generates the hostname under which the witness joins the tailnet. Each machine gets a unique name, stored in a Vultr
 * tag, because the tailnet keeps a deleted machine's device and its address could be mistaken for the new machine's. If
 * the machine was deleted or never joined, the next plan generates a new name and a new auth key.
 */
import { TerraformLocal } from "cdktf";
import { Construct } from "constructs";
import { DataTailscaleDevices } from "../../bindings/tailscale/data-tailscale-devices";
import { DataVultrInstances } from "../../bindings/vultr/data-vultr-instances";
import type { Environment } from "../../environments/schema";

/**
 * Maximum length of the witness machine's hostname, excluding its timestamp suffix. The full hostname must fit the
 * limits of a Tailscale device name (63 characters) and of an auth key's description (50).
 */
const MAX_HOSTNAME_PREFIX_LENGTH = 35;

export class WitnessHostnameGenerator extends Construct {
  /** The hostname, as a Terraform expression that is known at plan time. */
  readonly value: string;
  /**
   * Description of the witness's single-use auth key. It changes with the hostname, so that a new machine gets a new
   * key.
   */
  readonly keyDescription: string;

  constructor(scope: Construct, id: string, environment: Pick<Environment, "name" | "witness">) {
    super(scope, id);
    const { witness } = environment;
    const prefix = witness.name.slice(0, MAX_HOSTNAME_PREFIX_LENGTH);
    const machines = new DataVultrInstances(this, "machines", {
      filter: [
        { name: "label", values: [witness.name] },
        { name: "tags", values: witnessMachineTags(environment.name) },
      ],
    });
    const devices = new DataTailscaleDevices(this, "devices");
    const instances = `data.vultr_instances.${machines.friendlyUniqueId}.instances`;
    const known = `concat([for tag in flatten(${instances}[*].tags) : tag if can(regex("^${prefix}-[0-9]{14}$", tag))], ["${witness.name}"])[0]`;
    const joined = `length(${instances}) > 0 && contains([for device in data.tailscale_devices.${devices.friendlyUniqueId}.devices : device.hostname], ${known})`;
    const name = new TerraformLocal(
      this,
      "name",
      `\${${joined} ? ${known} : "${prefix}-\${formatdate("YYYYMMDDhhmmss", plantimestamp())}"}`,
    );
    this.value = name.asString;
    const own = `local.${name.friendlyUniqueId}`;
    this.keyDescription = `\${${own} == "${witness.name}" ? "${fixedAuthKeyDescription(environment)}" : ${own}}`;
  }
}

/**
 * Returns the constant description of the witness machine's Tailscale auth key, used when its hostname is
 * `witness.name` instead of a generated one.
 */
export function fixedAuthKeyDescription({ name }: Pick<Environment, "name">): string {
  return `${name} witness`.slice(0, 50);
}

/** Returns the Vultr tags by which the platform identifies its witness instance. */
export function witnessMachineTags(environment: string): string[] {
  return [environment, "gvfx", "nomad-witness"];
}
