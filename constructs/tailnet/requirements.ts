/** The device tags and OAuth scopes that a deploy requires. */
import { appNodeTags, witnessTags } from "./policy";
import { tailnetTags } from "./tags";
import { isLegacyHostTagged } from "./tags";
import type { TailnetEnvironment } from "./policy-types";

/** The tailnet tags that one device must have, and who applies them. */
export interface DeviceTagRequirement {
  readonly name: string;
  readonly address: string;
  readonly tags: readonly string[];
  /** Who applies the tags: the foundation stack during the deploy, or the operator before it. */
  readonly taggedBy: "foundation" | "operator";
}

/**
 * Returns the tags that each existing device must have. Machines that the policy names by address need none, and are
 * omitted.
 */
export function requiredTags(environment: TailnetEnvironment): DeviceTagRequirement[] {
  const { consul, legacy, nodes, tailnet, vault, witness } = environment;
  const byOperator = (name: string, addresses: readonly string[], tag: string | undefined): DeviceTagRequirement[] =>
    tag === undefined ? [] : addresses.map((address) => ({ name, address, tags: [tag], taggedBy: "operator" }));
  const onNode = (address: string): boolean => [...nodes, witness].some((node) => node.tailnetAddress === address);
  return [
    ...nodes.map((node): DeviceTagRequirement => ({
      name: node.name,
      address: node.tailnetAddress,
      tags: appNodeTags(environment, node),
      taggedBy: "foundation",
    })),
    ...(witness.tailnetAddress
      ? [
          {
            name: witness.name,
            address: witness.tailnetAddress,
            tags: witnessTags(environment),
            taggedBy: witness.tailnetName ? "foundation" : "operator",
          } as const,
        ]
      : []),
    ...byOperator(
      "consul",
      consul.servers.filter((address) => !onNode(address)),
      tailnet.consulTag,
    ),
    ...byOperator("vault", vault?.servers ?? [], tailnet.vaultTag),
    ...(isLegacyHostTagged(environment) && !legacy.retired
      ? byOperator("legacy", [legacy.host.tailnetAddress], tailnetTags(environment).legacy)
      : []),
  ];
}

/**
 * Returns whether the foundation stack creates a Tailscale auth key, which it does only if the witness (the third Nomad
 * server) is not yet on the tailnet.
 */
export function createsWitnessKey({ witness }: Pick<TailnetEnvironment, "witness">): boolean {
  return witness.tailnetName === undefined;
}

/** Returns the write scopes that a Tailscale OAuth client needs to deploy the foundation stack. */
export function requiredScopes(environment: TailnetEnvironment): string[] {
  return [
    "policy_file",
    "devices:core",
    ...(createsWitnessKey(environment) ? ["auth_keys"] : []),
    ...(environment.tailnet.controlServer ? [] : ["dns"]),
  ];
}
