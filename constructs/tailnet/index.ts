/**
 * The platform's tailnet resources: the policy, node tags, split DNS, and the auth key of the witness (the third Nomad
 * server).
 */
import { TerraformLocal, TerraformStack, Token, type ITerraformDependable, type TerraformResource } from "cdktf";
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
import { toTerraformInterpolation, mergeLocalRef, MERGE_LOCAL_NAMES } from "./expressions";
import { buildPlatformPolicyEntries, policyLocals } from "./merge";
import {
  buildRulesBrokenByTaggingWarning,
  operatorRuleLocals,
  policyPreconditions,
  renderDeviceTags,
} from "./operator-rules";
import { appNodeTags, deviceName, tailnetPolicy, witnessTags } from "./policy";
import type { TailnetEnvironment, TailnetPolicy } from "./policy-types";
import { policyErrors } from "./policy-errors";
import { createsWitnessKey } from "./requirements";
import { fixedAuthKeyDescription } from "./witness-name";
import { TerraformData } from "../state/terraform-data";

/**
 * Lifetime of the Tailscale auth key of the witness (the third Nomad server). The machine is created in the same apply
 * and joins within minutes. An hour allows for a slow boot, and an unused key expires soon.
 */
const WITNESS_KEY_LIFE = Duration.hours(1);

export interface TailnetProps {
  /** An environment that has a tailnet. Narrow the type with `hasTailnet`. */
  readonly environment: TailnetEnvironment;
  /**
   * Description of the Tailscale auth key of the witness (the third Nomad server). Changing it creates a new key.
   * @default a constant description
   */
  readonly witnessKeyDescription?: string;
  /** Lifetime of the Tailscale auth key of the witness (the third Nomad server). @default 1 hour */
  readonly witnessKeyLife?: Duration;
}

/** A machine that is on the tailnet before the first deploy. */
type ExistingDevice = Pick<AppNode, "name" | "tailnetName" | "tailnetAddress"> & {
  /** Name of the environment setting that describes the device, for error messages. */
  readonly setting: string;
  readonly tags: readonly string[];
};

/**
 * Manages the tailnet policy, node tags, split DNS, and the auth key of the witness (the third Nomad server). The stack
 * must have the Tailscale provider.
 */
export class Tailnet extends Construct {
  /** The merged policy. Resources that use one of its tags or need one of its grants depend on it. */
  readonly policy: ITerraformDependable;
  /** The policy, and the copy of the original policy that it depends on. */
  readonly policyResources: readonly TerraformResource[];
  /** Resources that complete once all nodes that are already on the tailnet are tagged and have key expiry disabled. */
  readonly nodes: ITerraformDependable[];
  private readonly key?: TailnetKey;

  constructor(
    scope: Construct,
    id: string,
    { environment, witnessKeyDescription, witnessKeyLife = WITNESS_KEY_LIFE }: TailnetProps,
  ) {
    super(scope, id);
    const rules = tailnetPolicy(environment);
    this.node.addValidation({ validate: () => policyErrors(rules) });

    const { policy, originalPolicy } = this.mergedPolicy(environment);
    this.policyResources = [originalPolicy, policy];
    this.policy = policy;
    this.nodes = existingDevices(environment).map((device) => this.tagDevice(environment, device, rules, policy));

    // headscale has no API for split DNS, which is set in its own configuration (dns.nameservers.split).
    if (!environment.tailnet.controlServer)
      // Tailscale queries these addresses only on port 53, where each node's Consul agent answers.
      new DnsSplitNameservers(this, "consul-dns", {
        domain: environment.consul.domain,
        nameservers: environment.nodes.map((node) => node.tailnetAddress),
        dependsOn: [policy],
      });

    if (!createsWitnessKey(environment)) return;
    this.key = new TailnetKey(this, "witness-key", {
      description: witnessKeyDescription ?? fixedAuthKeyDescription(environment),
      reusable: false,
      // The auth key is not ephemeral: the witness is a Raft voter, so its device must stay registered while it is
      // offline.
      ephemeral: false,
      preauthorized: true,
      tags: witnessTags(environment),
      expiry: witnessKeyLife.seconds,
      // Never recreate the auth key when it becomes invalid, which it does after one use: that would replace the
      // witness (the third Nomad server). A new machine gets a new key because the key's description changes.
      recreateIfInvalid: "never",
      dependsOn: [policy],
    });
  }

  /**
   * Single-use Tailscale auth key with which the witness joins. It is a Terraform token, whose value exists only during
   * apply and in the state.
   */
  get witnessAuthKey(): string {
    return this.requireKey().key;
  }

  /**
   * Terraform address of the Tailscale auth key of the witness (the third Nomad server), for resources that must be
   * replaced with the key.
   */
  get witnessKey(): string {
    const key = this.requireKey();
    return `${key.terraformResourceType}.${key.friendlyUniqueId}`;
  }

  /**
   * Creation time of the Tailscale auth key of the witness (the third Nomad server), in RFC 3339 format. A device that
   * joined earlier belongs to a previous witness machine.
   */
  get witnessAuthKeyCreatedAt(): string {
    return this.requireKey().createdAt;
  }

  private requireKey(): TailnetKey {
    if (this.key) return this.key;
    throw new Error(
      "witness.tailnetName marks the witness as an existing tailnet device, so no auth key exists for a new Vultr machine. " +
        "Fix: remove witness.tailnetName, or set vultr.enabled to false.",
    );
  }

  private mergedPolicy(environment: TailnetEnvironment): { policy: Acl; originalPolicy: TerraformData } {
    const live = new DataTailscaleAcl(this, "live-policy");
    const devices = new DataTailscaleDevices(this, "all-devices");
    const source = `data.tailscale_acl.${live.friendlyUniqueId}`;
    const locals = {
      ...policyLocals(buildPlatformPolicyEntries(environment), { json: `${source}.json`, hujson: `${source}.hujson` }),
      ...operatorRuleLocals(environment, `data.tailscale_devices.${devices.friendlyUniqueId}.devices`),
    };
    for (const [name, value] of Object.entries(locals)) {
      const logicalId = MERGE_LOCAL_NAMES[name as keyof typeof MERGE_LOCAL_NAMES];
      new TerraformLocal(this, logicalId, value).overrideLogicalId(logicalId);
    }
    TerraformStack.of(this).addOverride(
      "check.tailnet-rules-after-tagging.assert",
      buildRulesBrokenByTaggingWarning(environment),
    );

    // Stores the policy from before the first deploy in the state, so that the operator can restore it.
    const originalPolicy = new TerraformData(this, "policy-as-found", {
      input: { hujson: live.hujson },
      lifecycle: { ignoreChanges: ["input"] },
    });

    const policy = new Acl(this, "policy", {
      acl: toTerraformInterpolation(mergeLocalRef("policy")),
      // Overwriting the live tailnet policy is safe, because the new policy already includes the operator's entries.
      overwriteExistingContent: true,
      // Keep the tailnet policy on destroy, because a reset would restore Tailscale's allow-all policy.
      resetAclOnDestroy: false,
      dependsOn: [originalPolicy],
      lifecycle: { precondition: policyPreconditions(environment) },
    });
    return { policy, originalPolicy };
  }

  private tagDevice(
    environment: TailnetEnvironment,
    node: ExistingDevice,
    rules: TailnetPolicy,
    policy: Acl,
  ): DeviceKey {
    const name = deviceName(environment, node);
    // Read the device at plan time. If this data source depended on the policy, the device id would be unknown, and
    // Terraform would remove and reapply its tags. Use `namePrefix`, which the provider applies itself, because
    // headscale's API cannot filter by name.
    const devices = new DataTailscaleDevices(this, `device-${node.name}`, {
      namePrefix: name,
      lifecycle: {
        postcondition: [
          {
            condition: `\${anytrue([for device in ${devicesNamed("self", name)} : contains(device.addresses, "${node.tailnetAddress}")])}`,
            errorMessage:
              `The tailnet has no device ${name} with the address ${node.tailnetAddress}, ` +
              `but \${jsonencode({ for device in self.devices : device.name => device.addresses })}. ` +
              `Certificates, DNS and the agents' addresses would name a machine that is not ${node.name}. ` +
              `Correct ${node.setting}.tailnetAddress or ${node.setting}.tailnetName of the environment, or join the machine to the tailnet.`,
          },
        ],
      },
    });
    const device = `${devicesNamed(`data.tailscale_devices.${devices.friendlyUniqueId}`, name)}[0]`;
    const deviceId = `\${${device}.node_id}`;
    const kept = `[for tag in ${renderDeviceTags(device)} : tag if !contains(${JSON.stringify(rules.ownedTags)}, tag)]`;
    const wanted = `distinct(concat(${kept}, ${JSON.stringify(node.tags)}))`;
    const client = environment.tailnet.oauthClientTag;
    // Tags are a provider resource, because a provisioner could not restore lost tags.
    const tags = new DeviceTags(this, `tags-${node.name}`, {
      deviceId,
      // Keep the device's other tags, so that it keeps the access that the operator's rules grant to them.
      tags: Token.asList(toTerraformInterpolation(wanted)),
      dependsOn: [policy],
      ...(client && {
        lifecycle: { precondition: [clientOwnsTags(client, node.name, renderDeviceTags(device), wanted)] },
      }),
    });
    // Key expiry is off by default only for a device that joined with a tagged key. An existing node would drop out of
    // the cluster when its key expired.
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

/**
 * Returns a precondition that the Tailscale OAuth client may set all of a device's tags. The API sets all tags at once,
 * and a client may set only its own tag and the tags that its tag owns.
 */
function clientOwnsTags(
  client: string,
  name: string,
  present: string,
  wanted: string,
): { condition: string; errorMessage: string } {
  const owners = `${mergeLocalRef("merged")}.tagOwners`;
  const unowned = `[for tag in ${wanted} : tag if tag != "${client}" && !try(contains(${owners}[tag], "${client}"), false)]`;
  return {
    condition: toTerraformInterpolation(`sort(${present}) == sort(${wanted}) || length(${unowned}) == 0`),
    errorMessage:
      `${name} already has ${toTerraformInterpolation(`join(", ", ${unowned})`)}, which the OAuth client's ${client} does not own. ` +
      `Adding a tag sets all of the device's tags again, and the client may set only tags that it owns. ` +
      `Fix: in the admin console (Access controls), add "${client}" to the tagOwners of each, then deploy again.`,
  };
}

/** Returns HCL for the devices in a data source that have exactly this name. */
function devicesNamed(source: string, name: string): string {
  return `[for device in ${source}.devices : device if device.name == "${name}"]`;
}
