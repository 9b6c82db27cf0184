/** The tailnet's part of the platform: policy, tags of the nodes, DNS, and the witness's way in. */
import {
  TerraformLocal,
  TerraformStack,
  Token,
  dependable,
  type ITerraformDependable,
  type TerraformResource,
} from "cdktf";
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
import { expression, local, LOCAL } from "./expressions";
import { mergeSubject, policyLocals } from "./merge";
import { lapsingRulesWarning, operatorRuleLocals, policyPreconditions, tagsOf } from "./operator-rules";
import {
  appNodeTags,
  deviceName,
  tailnetPolicy,
  witnessTags,
  type TailnetEnvironment,
  type TailnetPolicy,
} from "./policy";
import { policyErrors } from "./policy-errors";
import { createsWitnessKey } from "./requirements";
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

/** A machine that is on the tailnet before the first deploy. */
type ExistingDevice = Pick<AppNode, "name" | "tailnetName" | "tailnetAddress"> & {
  /** Where the environment describes it. */
  readonly setting: string;
  readonly tags: readonly string[];
};

/** Expects the tailscale provider in its stack. */
export class Tailnet extends Construct {
  /** The merged policy. Resources that carry one of its tags, or need one of its paths, depend on it. */
  readonly policy: ITerraformDependable;
  /** The nodes, and an existing witness, have their tags, and their keys do not expire. */
  readonly nodes: ITerraformDependable[];
  private readonly key?: TailnetKey;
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

    const policy = this.mergedPolicy(environment);
    this.policy = policy;
    this.nodes = existingDevices(environment).map((device) => this.tag(environment, device, rules, policy));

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

    if (!createsWitnessKey(environment)) return;
    this.key = new TailnetKey(this, "witness-key", {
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
    this.deviceChanges.push(this.key);
  }

  /** Single-use key with which the witness joins. A token: the value exists only at apply, and in the state. */
  get witnessAuthKey(): string {
    return this.requireKey().key;
  }

  /** Terraform address of the key, for resources that are replaced with it. */
  get witnessKey(): string {
    const key = this.requireKey();
    return `${key.terraformResourceType}.${key.friendlyUniqueId}`;
  }

  /** When the key was made, RFC 3339: a witness that joined earlier is not the one that was just made. */
  get witnessAuthKeyCreatedAt(): string {
    return this.requireKey().createdAt;
  }

  private requireKey(): TailnetKey {
    if (this.key) return this.key;
    throw new Error(
      "witness.tailnetName says that the witness is on the tailnet already, so there is no auth key for it to join with. " +
        "Fix: remove witness.tailnetName, or set vultr.enabled to false.",
    );
  }

  /** Holds back tags, split DNS and the witness's key: a tag or a nameserver can cut off what runs on a node today. */
  changeDevicesAfter(checks: readonly ITerraformDependable[]): void {
    for (const resource of this.deviceChanges)
      resource.dependsOn = [...(resource.dependsOn ?? []), ...checks.map(dependable)];
  }

  private mergedPolicy(environment: TailnetEnvironment): Acl {
    const live = new DataTailscaleAcl(this, "live-policy");
    const devices = new DataTailscaleDevices(this, "all-devices");
    const source = `data.tailscale_acl.${live.friendlyUniqueId}`;
    const locals = {
      ...policyLocals(mergeSubject(environment), { json: `${source}.json`, hujson: `${source}.hujson` }),
      ...operatorRuleLocals(environment, `data.tailscale_devices.${devices.friendlyUniqueId}.devices`),
    };
    for (const [name, value] of Object.entries(locals)) {
      const logicalId = LOCAL[name as keyof typeof LOCAL];
      new TerraformLocal(this, logicalId, value).overrideLogicalId(logicalId);
    }
    TerraformStack.of(this).addOverride("check.tailnet-rules-after-tagging.assert", lapsingRulesWarning(environment));

    // Keeps the policy as it was before the first deploy, in case the operator wants it back.
    const found = new TerraformData(this, "policy-as-found", {
      input: { hujson: live.hujson },
      lifecycle: { ignoreChanges: ["input"] },
    });

    return new Acl(this, "policy", {
      acl: expression(local("policy")),
      // Merged above, so nothing of the operator's is overwritten.
      overwriteExistingContent: true,
      // The reset would be to allow-all.
      resetAclOnDestroy: false,
      dependsOn: [found],
      lifecycle: { precondition: policyPreconditions(environment) },
    });
  }

  private tag(environment: TailnetEnvironment, node: ExistingDevice, rules: TailnetPolicy, policy: Acl): DeviceKey {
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
              `Correct ${node.setting}.tailnetAddress or ${node.setting}.tailnetName of the environment, or join the machine to the tailnet.`,
          },
        ],
      },
    });
    const device = `${found(`data.tailscale_devices.${devices.friendlyUniqueId}`, name)}[0]`;
    const deviceId = `\${${device}.node_id}`;
    const kept = `[for tag in ${tagsOf(device)} : tag if !contains(${JSON.stringify(rules.ownedTags)}, tag)]`;
    const wanted = `distinct(concat(${kept}, ${JSON.stringify(node.tags)}))`;
    const client = environment.tailnet.oauthClientTag;
    const tags = new DeviceTags(this, `tags-${node.name}`, {
      deviceId,
      // Tags that others put on the device stay, and so do the rights that others grant to those tags.
      tags: Token.asList(expression(wanted)),
      dependsOn: [policy],
      ...(client && { lifecycle: { precondition: [clientOwnsTags(client, node.name, tagsOf(device), wanted)] } }),
    });
    this.deviceChanges.push(tags);
    // Only a device that joined by a tagged key has no key expiry. An older node would drop out of the cluster when its key expires.
    return new DeviceKey(this, `key-${node.name}`, { deviceId, keyExpiryDisabled: true, dependsOn: [tags] });
  }
}

function existingDevices(environment: TailnetEnvironment): ExistingDevice[] {
  const { name, tailnetName, tailnetAddress } = environment.witness;
  return [
    ...environment.nodes.map((node) => ({ ...node, setting: "nodes[]", tags: appNodeTags(environment, node) })),
    ...(tailnetName && tailnetAddress
      ? [{ name, tailnetName, tailnetAddress, setting: "witness", tags: witnessTags(environment) }]
      : []),
  ];
}

/** The API sets all tags of a device at once, and an OAuth client may set only its own tag and those that it owns. */
function clientOwnsTags(
  client: string,
  name: string,
  present: string,
  wanted: string,
): { condition: string; errorMessage: string } {
  const owners = `${local("merged")}.tagOwners`;
  const unowned = `[for tag in ${wanted} : tag if tag != "${client}" && !try(contains(${owners}[tag], "${client}"), false)]`;
  return {
    condition: expression(`sort(${present}) == sort(${wanted}) || length(${unowned}) == 0`),
    errorMessage:
      `${name} already has ${expression(`join(", ", ${unowned})`)}, which the OAuth client's ${client} does not own. ` +
      `Tagging keeps a device's tags by setting them again, which this client may not do. ` +
      `Fix: in the admin console (Access controls), add "${client}" to the tagOwners of each, then deploy again.`,
  };
}

/** The devices of a data source that have this very name, as an expression. */
function found(source: string, name: string): string {
  return `[for device in ${source}.devices : device if device.name == "${name}"]`;
}
