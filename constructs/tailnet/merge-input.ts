/** The input of `mergeLocals`, for stacks that add entries to the tailnet policy without the `Tailnet` construct. */
import {
  toTerraformInterpolation,
  renderTargetHost,
  renderLivePolicyList,
  mergeLocalRef,
  MERGE_LOCAL_NAMES,
  platformPolicyRef,
} from "./expressions";
import type { PlatformPolicyToMerge } from "./merge-subject";
import type { RenderedPolicy } from "./policy";
import { renderContainsAddress, renderNodeAddressesByIpSet, type DestinationMatchInputs } from "./reach";

/** Terraform expressions that read the tailnet's current policy file. */
export interface LivePolicy {
  /** HCL expression of the live policy as JSON text. */
  readonly json: string;
  /** HCL expression of the live policy's original HuJSON text, including comments. */
  readonly hujson: string;
}

export interface MergeInput extends LivePolicy {
  readonly policy: RenderedPolicy;
  readonly ownedTags: readonly string[];
  /** The platform's tags whose devices are approved as exit nodes. @default none */
  readonly exitNodes?: readonly string[];
  /**
   * Tags of other systems, such as Consul and Vault, that appear as destinations in the platform's tailnet policy
   * tests.
   */
  readonly peerTags: readonly string[];
  /** Tailnet addresses of the nodes, used to detect the operator's rules for an IP range that contains a node. */
  readonly nodeAddresses: readonly string[];
}

const {
  nodes: _nodes,
  carriers: _carriers,
  operatorRules: _rules,
  lapsingRules: _lapsing,
  ...names
} = MERGE_LOCAL_NAMES;
/** Names of the locals that `mergeLocals` returns. */
export const POLICY_MERGE_RESULT_LOCAL_NAMES = names;

/** Values of the policy merge's Terraform locals. They refer to each other as `local.<name>`. */
export type MergeLocals = Readonly<Record<keyof typeof POLICY_MERGE_RESULT_LOCAL_NAMES, unknown>>;

/** Prefix of every tailnet's IPv6 range, used in place of the nodes' own IPv6 addresses. */
const TAILNET_IPV6 = "fd7a:115c:a1e0::";

/**
 * Converts a `MergeInput` to a `PlatformPolicyToMerge`, the platform's input to the tailnet policy merge. All ports of the
 * devices with the platform's tags count as used by the platform.
 */
export function toPlatformPolicyEntries({
  policy,
  ownedTags,
  exitNodes = [],
  peerTags,
}: MergeInput): PlatformPolicyToMerge {
  return {
    ...policy,
    tags: ownedTags,
    sharedTags: [],
    marker: "",
    unlistedGroups: [],
    clientTags: [],
    exitNodes,
    peers: peerTags,
    ports: (["tcp", "udp"] as const).map((proto) => ({ proto, low: 0, high: 65535 })),
    postgresPath: [],
  };
}

/**
 * Returns two Terraform locals: `ipSets`, the node addresses in each of the tailnet policy's IP sets, and `wideRules`,
 * the operator's rules that open any port of a node, as JSON strings.
 */
export function buildOpenPortCheckLocals({ nodeAddresses }: MergeInput): Pick<MergeLocals, "ipSets" | "wideRules"> {
  const reach: DestinationMatchInputs = {
    sections: mergeLocalRef("sections"),
    addresses: JSON.stringify([...nodeAddresses, TAILNET_IPV6]),
  };
  return {
    ipSets: toTerraformInterpolation(renderNodeAddressesByIpSet(reach)),
    wideRules: toTerraformInterpolation(`[for rule in concat(
      [for entry in ${renderLivePolicyList("acls")} : { text = jsonencode(entry), hosts = [for target in try(entry.dst, entry.ports, []) : ${renderTargetHost("target")}] }],
      [for entry in ${mergeLocalRef("liveGrants")} : { text = entry.text, hosts = try(jsondecode(entry.text).dst, []) }
        if !entry.ours && length(try(jsondecode(entry.text).ip, [])) > 0]
    ) : rule.text if anytrue([for target in rule.hosts :
      contains(concat(["*", "autogroup:tagged"], ${platformPolicyRef("tags")}), target)
      || anytrue([for address in ${reach.addresses} : ${renderContainsAddress("target", "address", mergeLocalRef("ipSets"), reach)}])
    ])]`),
  };
}

/** @deprecated Use {@link toPlatformPolicyEntries}. */
export { toPlatformPolicyEntries as subjectOf };
/** @deprecated Use {@link buildOpenPortCheckLocals}. */
export { buildOpenPortCheckLocals as anyPortLocals };
/** @deprecated Use {@link POLICY_MERGE_RESULT_LOCAL_NAMES}. */
export { POLICY_MERGE_RESULT_LOCAL_NAMES as MERGE };
