/** The third voter: a small machine at Vultr that only the tailnet reaches. */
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
import { assertPlain } from "./bundle";
import { witnessMachineTags } from "../tailnet/witness-name";
import { cloudInit, TAILSCALE_PORT } from "./cloud-init";

export interface WitnessProps {
  readonly env: Environment;
  /** Single-use, preauthorized key with which the machine joins the tailnet; its tags become the machine's. */
  readonly tailnetAuthKey: string;
  /** Name under which it joins. @default the witness's own */
  readonly tailnetName?: string;
  /** Terraform address of a resource that only one machine can use: replacing it replaces the machine. @default nothing */
  readonly madeWith?: string;
  /** What the machine needs before it can join: the tailnet's policy. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export class Witness extends Construct {
  readonly instance: Instance;
  /** Public SSH host key; known before the machine is made. */
  readonly hostKey: string;

  /** @throws Error when the environment does not ask Vultr for the machine */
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
    // Vultr drops what no rule admits. No TCP at all: SSH and Nomad are reached over the tailnet.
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
    // A rule added by hand is in no state, and no plan shows it. So the rules are counted.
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

    const os = new DataVultrOs(this, "os", { filter: [{ name: "name", values: [vultr.os] }] });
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
    assertPlain("the witness's user data", userData);

    // The exchange may know the API key by this address, so it outlives the machine.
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
      osId: Token.asNumber(os.id),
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
      // Not protected: the other two servers hold the same data, and a machine that never joined is replaced.
      lifecycle: {
        // For the first boot only; the bundle brings later changes. Vultr replaces the machine when user data changes, and every new version would change it.
        // A machine of an earlier release keeps running on its own address; its successor gets the reserved one.
        ignoreChanges: ["user_data", "reserved_ip_id"],
        ...(madeWith ? { replaceTriggeredBy: [madeWith] } : {}),
      },
    });
    if (env.egress?.exitNodes?.includes("witness")) this.warnUnlessKnown(address, env.egress.addresses);
  }

  /** A warning, not an error: the address is not known before the deploy that reserves it. */
  private warnUnlessKnown({ subnet }: ReservedIp, known: readonly string[]): void {
    TerraformStack.of(this).addOverride("check.witness-public-address.assert", {
      condition: Fn.contains([...known], subnet),
      error_message:
        `The witness's reserved address ${subnet} is not in egress.addresses, so the exchange would refuse the app through a new witness. ` +
        `Fix: add it to the API key at the exchange, then to egress.addresses.`,
    });
  }
}
