/** The witness, Nomad's third voter: a small Vultr instance that is reachable only over the tailnet. */
import { PrivateKey } from "@cdktf/provider-tls/lib/private-key";
import { Fn, TerraformOutput, TerraformStack, Token, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { DataVultrFirewallGroup } from "../../bindings/vultr/data-vultr-firewall-group";
import { DataVultrOs } from "../../bindings/vultr/data-vultr-os";
import { FirewallGroup } from "../../bindings/vultr/firewall-group";
import { FirewallRule } from "../../bindings/vultr/firewall-rule";
import { Instance } from "../../bindings/vultr/instance";
import { ReservedIp } from "../../bindings/vultr/reserved-ip";
import type { Environment } from "../../environments/schema";
import { assertNoTerraformTemplate } from "./bundle";
import { witnessMachineTags } from "../tailnet/witness-name";
import { cloudInit, TAILSCALE_PORT } from "./cloud-init";

/**
 * Vultr's IDs of the usual OS images. Any other image is looked up in every plan, which fails once Vultr delists it.
 */
const OS_IDS: Readonly<Record<string, number>> = { "Debian 12 x64 (bookworm)": 2136, "Debian 13 x64 (trixie)": 2625 };

export interface WitnessProps {
  readonly env: Environment;
  /** Single-use, preauthorized key with which the machine joins the tailnet; its tags become the machine's. */
  readonly tailnetAuthKey: string;
  /** Hostname under which the machine joins the tailnet. @default `witness.name` */
  readonly tailnetName?: string;
  /**
   * Terraform address of a resource that is valid for only one machine, such as the Tailscale auth key. It goes into
   * the machine's `replace_triggered_by`, so replacing that resource replaces the machine.
   * @default none
   */
  readonly madeWith?: string;
  /** Resources that must exist before the machine joins the tailnet, such as the tailnet policy. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export class Witness extends Construct {
  readonly instance: Instance;
  /** Public SSH host key, which is known before the machine is created. */
  readonly hostKey: string;

  /** @throws Error if the environment has `vultr.enabled` set to false */
  constructor(scope: Construct, id: string, { env, tailnetName, tailnetAuthKey, madeWith, dependsOn }: WitnessProps) {
    super(scope, id);
    const { vultr, witness } = env;
    if (!vultr.enabled)
      throw new Error(
        `the environment "${env.name}" has vultr.enabled = false (${vultr.reason}); do not create a Witness: the machine already exists`,
      );
    const description = `${env.name} witness`;

    const hostKey = new PrivateKey(this, "host-key", { algorithm: "ED25519" });
    this.hostKey = Fn.trimspace(hostKey.publicKeyOpenssh);

    const firewall = new FirewallGroup(this, "firewall", { description });
    // Vultr drops traffic that no rule allows. No TCP port is opened, because SSH and Nomad are reached over the
    // tailnet.
    const rules = [
      ["v4", "0.0.0.0"],
      ["v6", "::"],
    ].map(
      ([ipType, subnet]) =>
        new FirewallRule(this, `tailscale-${ipType}`, {
          firewallGroupId: firewall.id,
          protocol: "udp",
          ipType,
          subnet,
          subnetSize: 0,
          port: `${TAILSCALE_PORT}`,
          notes: "Tailscale between peers; without it they meet at a relay, which is slower",
        }),
    );
    // Count the firewall rules to detect any that were added manually, which neither the state nor a plan would show.
    new DataVultrFirewallGroup(this, "admitted", {
      filter: [{ name: "id", values: [firewall.id] }],
      dependsOn: rules,
      lifecycle: {
        postcondition: [
          {
            condition: `\${self.rule_count <= ${rules.length}}`,
            errorMessage:
              `Vultr's firewall group "${description}" has \${self.rule_count} rules, of which the platform created ${rules.length}. ` +
              `The others open ${witness.name} to the internet, but it must be reachable only over the tailnet. ` +
              `Remove them in Vultr's console (Network, Firewall), then deploy again.`,
          },
        ],
      },
    });

    const osId =
      OS_IDS[vultr.os] ??
      Token.asNumber(new DataVultrOs(this, "os", { filter: [{ name: "name", values: [vultr.os] }] }).id);
    const userData = cloudInit({
      hostname: witness.name,
      user: witness.ssh.user,
      sshPort: witness.ssh.port,
      authorizedKeys: vultr.sshAuthorizedKeys,
      versions: env.versions,
      controlServer: env.tailnet.enabled ? env.tailnet.controlServer : undefined,
      hostPrivateKeyJson: Fn.jsonencode(hostKey.privateKeyOpenssh),
      hostPublicKeyJson: Fn.jsonencode(this.hostKey),
      tailnetNameJson: Fn.jsonencode(tailnetName ?? witness.name),
      tailnetAuthKeyJson: Fn.jsonencode(tailnetAuthKey),
    });
    assertNoTerraformTemplate("the witness's user data", userData);

    // The witness's public IP address may be on the exchange API key's allowlist, so it is reserved and survives
    // replacement of the machine.
    const address = new ReservedIp(this, "public-address", {
      region: vultr.region,
      ipType: "v4",
      label: description,
      lifecycle: { preventDestroy: env.protect },
    });
    new TerraformOutput(this, "public-address-output", {
      value: address.subnet,
      description: "Reserved public address of the witness, for egress.addresses",
    }).overrideLogicalId("witness-public-address");

    this.instance = new Instance(this, "instance", {
      plan: vultr.plan,
      region: vultr.region,
      osId,
      hostname: witness.name,
      label: witness.name,
      tags: [...witnessMachineTags(env.name), ...(tailnetName ? [tailnetName] : [])],
      firewallGroupId: firewall.id,
      reservedIpId: address.id,
      userData,
      enableIpv6: true,
      activationEmail: false,
      backups: "disabled",
      dependsOn,
      // No `prevent_destroy`: the other Nomad servers have the same data, and a failed witness must be replaceable.
      lifecycle: {
        // Ignore the changes that would replace or erase the machine. `user_data` changes with every Nomad or Consul
        // version, but applies only to the first boot. A machine that was created without a reserved IP keeps its
        // address, and only its replacement gets the reserved one. A new OS image would erase the disk.
        ignoreChanges: ["user_data", "reserved_ip_id", "os_id"],
        ...(madeWith ? { replaceTriggeredBy: [madeWith] } : {}),
      },
    });
    if (env.egress?.exitNodes?.includes("witness")) this.warnUnlessAllowlisted(address, env.egress.addresses);
  }

  /**
   * Warns if the witness machine's reserved IP is not in `egress.addresses`, the addresses that the exchange
   * allowlists. It is not an error, because the IP is unknown before the deploy that reserves it.
   */
  private warnUnlessAllowlisted({ subnet }: ReservedIp, known: readonly string[]): void {
    TerraformStack.of(this).addOverride("check.witness-public-address.assert", {
      condition: Fn.contains([...known], subnet),
      error_message:
        `The witness's reserved address ${subnet} is not in egress.addresses, so the exchange would refuse app requests sent from that address. ` +
        `Fix: add it to the API key's IP allowlist at the exchange, then to egress.addresses.`,
    });
  }
}
