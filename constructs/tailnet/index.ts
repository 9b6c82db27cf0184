/** The tailnet's part of the platform: policy, tags of the nodes, DNS, and the witness's way in. */
import { TerraformLocal, Token, dependable, type ITerraformDependable, type TerraformResource } from "cdktf";
import { Construct } from "constructs";
import { Acl } from "../../bindings/tailscale/acl";
import { DataTailscaleAcl } from "../../bindings/tailscale/data-tailscale-acl";
import { DataTailscaleDevices } from "../../bindings/tailscale/data-tailscale-devices";
import { DeviceKey } from "../../bindings/tailscale/device-key";
import { DeviceTags } from "../../bindings/tailscale/device-tags";
import { DnsSplitNameservers } from "../../bindings/tailscale/dns-split-nameservers";
import { TailnetKey } from "../../bindings/tailscale/tailnet-key";
import { Duration } from "../../contracts/units";
import type { AppNode } from "../../environments/schema";
import { MERGE, mergeLocals } from "./merge";
import {
  appNodeTags,
  deviceName,
  renderedPolicy,
  tailnetPolicy,
  witnessTags,
  type TailnetEnvironment,
  type TailnetPolicy,
} from "./policy";
import { policyErrors } from "./policy-errors";
import { lastingKeyDescription } from "./witness-name";
import { TerraformData } from "../state/terraform-data";

/** The machine is made in the same apply and joins within minutes; an hour covers a slow one, and a key left over is worthless soon after. */
const WITNESS_KEY_LIFE = Duration.hours(1);

export interface TailnetProps {
  /** `hasTailnet` narrows an environment to one that has a tailnet. */
  readonly environment: TailnetEnvironment;
  /** Another description makes another key. @default one that never changes */
  readonly witnessKeyDescription?: string;
  /** @default an hour */
  readonly witnessKeyLife?: Duration;
}

/** Expects the tailscale provider in its stack. */
export class Tailnet extends Construct {
  /** The merged policy. Resources that carry one of its tags, or need one of its paths, depend on it. */
  readonly policy: ITerraformDependable;
  /** The nodes have their tags, and their keys do not expire. */
  readonly nodes: ITerraformDependable[];
  /** Single-use key with which the witness joins. A token: the value exists only at apply, and in the state. */
  readonly witnessAuthKey: string;
  /** Terraform address of the key, for resources that are replaced with it. */
  readonly witnessKey: string;
  /** When the key was made, RFC 3339: a witness that joined earlier is not the one that was just made. */
  readonly witnessAuthKeyCreatedAt: string;
  /** Everything but the policy, which only adds access. */
  private readonly deviceChanges: TerraformResource[] = [];

  constructor(
    scope: Construct,
    id: string,
    { environment, witnessKeyDescription, witnessKeyLife = WITNESS_KEY_LIFE }: TailnetProps,
  ) {
    super(scope, id);
    const rules = tailnetPolicy(environment);
    this.node.addValidation({ validate: () => policyErrors(rules) });

    const policy = this.mergedPolicy(environment, rules);
    this.nodes = environment.nodes.map((node) => this.tag(environment, node, rules, policy));

    // headscale has split DNS in its own configuration (dns.nameservers.split), and no API for it.
    if (!environment.tailnet.controlServer)
      // Tailscale asks these addresses on port 53 only. Each node redirects that port to its Consul agent.
      this.deviceChanges.push(
        new DnsSplitNameservers(this, "consul-dns", {
          domain: environment.consul.domain,
          nameservers: environment.nodes.map((node) => node.tailnetAddress),
          dependsOn: [policy],
        }),
      );

    const key = new TailnetKey(this, "witness-key", {
      description: witnessKeyDescription ?? lastingKeyDescription(environment),
      reusable: false,
      // The witness is a voter: it stays known to the tailnet while it is off.
      ephemeral: false,
      preauthorized: true,
      tags: witnessTags(environment),
      expiry: witnessKeyLife.seconds,
      // A used key counts as invalid: a new one would replace the witness that used it. The description gives a new machine a new key.
      recreateIfInvalid: "never",
      dependsOn: [policy],
    });
    this.deviceChanges.push(key);
    this.policy = policy;
    this.witnessKey = `${key.terraformResourceType}.${key.friendlyUniqueId}`;
    this.witnessAuthKey = key.key;
    this.witnessAuthKeyCreatedAt = key.createdAt;
  }

  /** Holds back tags, split DNS and the witness's key: a tag or a nameserver can cut off what runs on a node today. */
  changeDevicesAfter(checks: readonly ITerraformDependable[]): void {
    for (const resource of this.deviceChanges)
      resource.dependsOn = [...(resource.dependsOn ?? []), ...checks.map(dependable)];
  }

  private mergedPolicy(environment: TailnetEnvironment, rules: TailnetPolicy): Acl {
    const live = new DataTailscaleAcl(this, "live-policy");
    const source = `data.tailscale_acl.${live.friendlyUniqueId}`;
    const addresses = [
      ...environment.nodes.map((node) => node.tailnetAddress),
      ...(environment.witness.tailnetAddress ? [environment.witness.tailnetAddress] : []),
    ];
    const locals = mergeLocals({
      json: `${source}.json`,
      hujson: `${source}.hujson`,
      // Tailscale tests a tag by itself. headscale tests the devices that carry it, and before the first deploy there are none.
      policy: { ...renderedPolicy(rules), ...(environment.tailnet.controlServer ? { tests: [] } : {}) },
      ownedTags: rules.ownedTags,
      exitNodes: rules.exitNodes,
      peerTags: [environment.tailnet.consulTag, environment.tailnet.vaultTag],
      nodeAddresses: addresses,
    });
    for (const [name, value] of Object.entries(locals)) {
      const logicalId = MERGE[name as keyof typeof MERGE];
      new TerraformLocal(this, logicalId, value).overrideLogicalId(logicalId);
    }

    // Keeps the policy as it was before the first deploy, in case the operator wants it back.
    const found = new TerraformData(this, "policy-as-found", {
      input: { hujson: live.hujson },
      lifecycle: { ignoreChanges: ["input"] },
    });

    return new Acl(this, "policy", {
      acl: `\${local.${MERGE.policy}}`,
      // Merged above, so nothing of the operator's is overwritten.
      overwriteExistingContent: true,
      // The reset would be to allow-all.
      resetAclOnDestroy: false,
      dependsOn: [found],
      lifecycle: {
        precondition: [
          {
            condition: `\${can(local.${MERGE.sections}.acls) || can(local.${MERGE.sections}.grants)}`,
            errorMessage: IMPLICIT_ALLOW_ALL,
          },
          { condition: `\${length(local.${MERGE.wideRules}) == 0}`, errorMessage: WIDE_RULES },
        ],
      },
    });
  }

  private tag(environment: TailnetEnvironment, node: AppNode, rules: TailnetPolicy, policy: Acl): DeviceKey {
    const name = deviceName(environment, node);
    // Read at plan: if it waited for the policy, the device would be unknown, and its tags would be taken off and put on again.
    // The provider itself filters by prefix: headscale knows no filter by name.
    const devices = new DataTailscaleDevices(this, `device-${node.name}`, {
      namePrefix: name,
      lifecycle: {
        postcondition: [
          {
            condition: `\${anytrue([for device in ${found("self", name)} : contains(device.addresses, "${node.tailnetAddress}")])}`,
            errorMessage:
              `The tailnet has no device ${name} with the address ${node.tailnetAddress}, ` +
              `but \${jsonencode({ for device in self.devices : device.name => device.addresses })}. ` +
              `Certificates, DNS and the agents' addresses would name a machine that is not ${node.name}. ` +
              `Correct nodes[].tailnetAddress or nodes[].tailnetName of the environment, or join the machine to the tailnet.`,
          },
        ],
      },
    });
    const device = `${found(`data.tailscale_devices.${devices.friendlyUniqueId}`, name)}[0]`;
    const deviceId = `\${${device}.node_id}`;
    const owned = JSON.stringify(rules.ownedTags);
    const tags = new DeviceTags(this, `tags-${node.name}`, {
      deviceId,
      // Tags that others put on the device stay, and so do the rights that others grant to those tags.
      tags: Token.asList(
        `\${concat([for tag in ${device}.tags : tag if !contains(${owned}, tag)], ${JSON.stringify(appNodeTags(environment, node))})}`,
      ),
      dependsOn: [policy],
    });
    this.deviceChanges.push(tags);
    // Only a device that joined by a tagged key has no key expiry. An older node would drop out of the cluster when its key expires.
    return new DeviceKey(this, `key-${node.name}`, { deviceId, keyExpiryDisabled: true, dependsOn: [tags] });
  }
}

/** The devices of a data source that have this very name, as an expression. */
function found(source: string, name: string): string {
  return `[for device in ${source}.devices : device if device.name == "${name}"]`;
}

const IMPLICIT_ALLOW_ALL = [
  'The tailnet\'s policy has neither a "grants" nor an "acls" section, which to Tailscale means that every device may reach every other.',
  "The platform's grants would end that, and cut every connection that other users rely on.",
  'In the admin console (Access controls), write down what those users need as grants; if it is nothing, add "grants": []. Then deploy again.',
].join(" ");

const WIDE_RULES = [
  "The tailnet's policy has rules, outside the platform's own, that open its nodes:",
  `\${join(" ", local.${MERGE.wideRules})}`,
  "A rule can only add access. These open Postgres, Convex, Nomad and SSH to everybody whom they name, against the platform's own grants.",
  "In the admin console (Access controls), narrow each to the groups, tags or addresses that it is meant for, " +
    "or move what it grants about the platform's tags into the environment. Then deploy again.",
  'For the default rule from "*" to "*", that is often {"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]} and one grant for each machine that is shared.',
].join("\n");
