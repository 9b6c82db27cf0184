/**
 * Terraform expressions that check the operator's own tailnet rules at plan time. Rules can only add access, so the
 * plan fails if one opens a platform port to a source that the platform does not allow. All other rules are preserved.
 */
import {
  bindHclVariable,
  toTerraformInterpolation,
  renderTargetHost,
  renderLivePolicyList,
  mergeLocalRef,
  renderLowercaseKeys,
  platformPolicyRef,
  renderPortRangesOverlap,
  renderPortRanges,
  type Locals,
} from "./expressions";
import { tailnetPolicy } from "./policy";
import { tailnetTags } from "./tags";
import type { TailnetEnvironment } from "./policy-types";
import { buildNodePortAllowlists, buildGrantsBeforeFirstDeploy } from "./ports";
import { renderContainsAddress, renderNodeAddressesByIpSet, type DestinationMatchInputs } from "./reach";

/** Prefix of every tailnet's IPv6 range, used in place of the IPv6 address of a node that has not joined yet. */
const TAILNET_IPV6 = "fd7a:115c:a1e0::";

const reach: DestinationMatchInputs = {
  sections: mergeLocalRef("sections"),
  addresses: `distinct(flatten(${mergeLocalRef("nodes")}[*].addresses))`,
};

const entryFieldValues = (...fields: readonly string[]): string =>
  `flatten([for key in ${JSON.stringify(fields)} : try([for item in entry[key] : trimspace(item)], [])])`;

/** HCL that normalizes the operator's ACLs and grants to `{text, sources, targets: [{host, ports}]}`. */
const OPERATOR_RULES = `concat(
  [for written in ${renderLivePolicyList("acls")} : ${bindHclVariable(
    "entry",
    renderLowercaseKeys("written"),
    `{
      text = jsonencode(written),
      sources = ${entryFieldValues("src", "users")},
      targets = [for target in ${entryFieldValues("dst", "ports")} : {
        host = ${renderTargetHost("target")},
        ports = ${renderPortRanges(`[format("%s:%s", try(coalesce(entry.proto), "*"), reverse(split(":", target))[0])]`)}
      }]
    }`,
  )}],
  [for grant in ${mergeLocalRef("liveGrants")} : ${bindHclVariable(
    "entry",
    renderLowercaseKeys("jsondecode(grant.text)"),
    `{
      text = grant.text,
      sources = ${entryFieldValues("src")},
      targets = [for target in ${entryFieldValues("dst")} : { host = target, ports = ${renderPortRanges(entryFieldValues("ip"))} }]
    }`,
  )} if !grant.ours]
)`;

/**
 * Returns HCL that expands a selector: a group to its members, an operator's tag to its devices' addresses, and a host
 * alias to its address. Any other selector expands to itself.
 */
const expandSelector = (name: string): string => `try(
  [for member in ${mergeLocalRef("merged")}.groups[${name}] : lower(member)],
  ${mergeLocalRef("carriers")}[${name}],
  [trimsuffix(try(${mergeLocalRef("sections")}.hosts[trimprefix(${name}, "host:")], lower(${name})), "/32")]
)`;

const REACHES_NODE = `contains(concat(["*", "autogroup:tagged"], node.tags), target.host)
  || anytrue([for address in node.addresses : ${renderContainsAddress("target.host", "address", mergeLocalRef("ipSets"), reach)}])`;

/**
 * HCL condition: every source in the operator's `rule` is one that the platform allows on `port`. A group without
 * members counts as allowed only if the platform allows it by name, because it may gain members or be synced from an
 * identity provider.
 */
const ADMITS_SOURCES = `alltrue([for source in rule.sources : contains(port.allowed, source)
  || ${bindHclVariable("names", expandSelector("source"), "length(names) > 0 && alltrue([for name in names : contains(port.allowed, name)])")}])`;

const WRONGLY_OPENED_PORTS = `flatten([for node in ${mergeLocalRef("nodes")} : [for target in rule.targets : [
  for port in [for port in node.ports : port if anytrue([for opened in target.ports : ${renderPortRangesOverlap("opened", "port")}])] : {
    node = node.name,
    port = port.low == port.high ? format("%s:%d", port.proto, port.low) : format("%s:%d-%d", port.proto, port.low, port.high)
  } if !${ADMITS_SOURCES}
] if ${REACHES_NODE}]])`;

const OVERLY_PERMISSIVE_RULES = `[for found in [for rule in ${mergeLocalRef("operatorRules")} : { text = rule.text, opened = ${WRONGLY_OPENED_PORTS} }] :
  format("%s opens %s on %s", found.text, join(" ", distinct(found.opened[*].port)), join(", ", distinct(found.opened[*].node)))
  if length(found.opened) > 0]`;

/**
 * HCL for the logins of the users who own the nodes that are still untagged. They are in lower case, and without the
 * trailing "@" that headscale adds to a login without a domain.
 */
const NODE_OWNER_LOGINS = `flatten(${mergeLocalRef("nodes")}[*].owners)`;

const RULES_AFFECTED_BY_TAGGING = `[for rule in concat(
  [for rule in ${mergeLocalRef("operatorRules")} : { text = rule.text, names = concat(rule.sources, [for target in rule.targets : target.host]) }],
  [for written in ${renderLivePolicyList("ssh")} : { text = jsonencode(written), names = ${bindHclVariable("entry", renderLowercaseKeys("written"), entryFieldValues("dst"))} }]
) : rule.text if length(${NODE_OWNER_LOGINS}) > 0 && anytrue([for selector in rule.names :
  contains(["autogroup:member", "autogroup:members", "autogroup:self", "autogroup:admin", "autogroup:owner"], selector)
  || anytrue([for name in ${expandSelector("selector")} : contains(${NODE_OWNER_LOGINS}, trimsuffix(name, "@"))])
])]`;

/**
 * Returns the locals that find the operator's rules which open a platform port, or which stop matching a node once it
 * is tagged.
 * @param devices HCL expression of all devices of the tailnet
 */
export function operatorRuleLocals(environment: TailnetEnvironment, devices: string): Locals {
  const { witness } = environment;
  const nodes = buildNodePortAllowlists(environment, tailnetPolicy(environment)).map(
    ({ name, address, tags, ports }) => {
      const matchesNode = address
        ? `contains(device.addresses, "${address}")`
        : `contains(${renderDeviceTags("device")}, "${tailnetTags(environment).witness}")`;
      const ofDevice = (value: string, known: readonly string[] = []): string =>
        toTerraformInterpolation(
          `distinct(flatten([${JSON.stringify(known)}, [for device in ${devices} : ${value} if ${matchesNode}]]))`,
        );
      const taggedByUs = name !== witness.name || witness.tailnetName !== undefined;
      return {
        name,
        ports,
        addresses: ofDevice("device.addresses", [...(address ? [address] : []), TAILNET_IPV6]),
        tags: ofDevice(renderDeviceTags("device"), tags),
        owners: taggedByUs
          ? ofDevice(
              `[for user in [device.user] : trimsuffix(lower(user), "@") if length(${renderDeviceTags("device")}) == 0]`,
            )
          : [],
      };
    },
  );
  return {
    nodes,
    // Map each tag that the platform does not use to its devices' addresses. The tags that the platform uses are
    // skipped, because Tailscale's policy tests already cover them.
    carriers:
      toTerraformInterpolation(`{for tag in distinct(flatten([for device in ${devices} : ${renderDeviceTags("device")}])) :
      tag => [for device in ${devices} : try([for address in device.addresses : address if length(split(".", address)) == 4][0], "")
        if contains(${renderDeviceTags("device")}, tag)]
      if !contains(concat(${platformPolicyRef("tags")}, ${platformPolicyRef("sharedTags")}, ${platformPolicyRef("peers")}), tag)}`),
    ipSets: toTerraformInterpolation(renderNodeAddressesByIpSet(reach)),
    operatorRules: toTerraformInterpolation(OPERATOR_RULES),
    wideRules: toTerraformInterpolation(OVERLY_PERMISSIVE_RULES),
    lapsingRules: toTerraformInterpolation(RULES_AFFECTED_BY_TAGGING),
  };
}

/** Returns HCL for a device's list of tags. The provider may report null for an untagged device. */
export function renderDeviceTags(device: string): string {
  return `try([for tag in ${device}.tags : tag], [])`;
}

const indentedLines = (rules: string): string => toTerraformInterpolation(`join("\\n", formatlist("  %s", ${rules}))`);

/**
 * Returns error message lines that suggest grants to replace an allow-all rule without disconnecting running services.
 */
function replacementRules(environment: TailnetEnvironment): string[] {
  const grants = [
    { src: ["autogroup:member"], dst: ["autogroup:self"], ip: ["*"] },
    ...buildGrantsBeforeFirstDeploy(environment, tailnetPolicy(environment)),
  ];
  return [
    'In place of allow-all, these "grants" keep each user\'s own devices, and SSH, Nomad and Consul on the nodes, reachable:',
    ...grants.map((grant) => `  ${JSON.stringify(grant)},`),
    "Add a grant for every other machine that is shared, and for autogroup:internet if you use exit nodes. Then deploy again.",
    "Once foundation is deployed, its own grants replace those above that name addresses: remove them then.",
  ];
}

/**
 * Returns the Terraform preconditions that the live tailnet policy must meet before the platform's entries are merged
 * in.
 */
export function policyPreconditions(environment: TailnetEnvironment): { condition: string; errorMessage: string }[] {
  return [
    {
      condition: toTerraformInterpolation(
        `can(${mergeLocalRef("sections")}.acls) || can(${mergeLocalRef("sections")}.grants)`,
      ),
      errorMessage: [
        'The tailnet\'s policy has neither a "grants" nor an "acls" section, which means that every device may reach every other.',
        "The platform's grants would end that, and cut every connection that other users rely on.",
        "Fix: in the admin console (Access controls), add a grant for each connection that must stay open.",
        ...replacementRules(environment),
      ].join("\n"),
    },
    {
      condition: toTerraformInterpolation(`length(${mergeLocalRef("wideRules")}) == 0`),
      errorMessage: [
        "The tailnet's policy has rules that open the platform's ports to sources that the platform does not admit:",
        indentedLines(mergeLocalRef("wideRules")),
        "Rules only add access, so the platform's own grants cannot close these ports.",
        "Fix: in the admin console (Access controls), take the listed ports or the nodes out of each rule. " +
          "Rules for other ports may stay. To admit a person, list them in tailnet.operators or tailnet.userGroupMembers.",
        ...replacementRules(environment),
      ].join("\n"),
    },
  ];
}

/**
 * Returns a `check` assertion that warns of the operator's rules which stop matching a node once it is tagged. It is
 * only a warning, because the platform does not depend on those rules.
 */
export function buildRulesBrokenByTaggingWarning(environment: TailnetEnvironment): {
  condition: string;
  error_message: string;
} {
  const { tailnet, nodes } = environment;
  return {
    condition: toTerraformInterpolation(`length(${mergeLocalRef("lapsingRules")}) == 0`),
    error_message: [
      `Tagging removes the user identity of ${toTerraformInterpolation(`join(", ", [for node in ${mergeLocalRef("nodes")} : node.name if length(node.owners) > 0])`)}. ` +
        "These rules stay and still apply to the user's other devices, but no longer match those machines by user, as source or destination:",
      indentedLines(mergeLocalRef("lapsingRules")),
      "The platform grants SSH, Nomad, Consul and the app itself. Anything else to or from the nodes needs a rule that names their address or tag.",
      "Fix: add a grant to the tailnet policy for each other service that must stay reachable, for example:",
      `  ${JSON.stringify({ src: [tailnet.operators[0]], dst: [nodes[0].tailnetAddress], ip: ["tcp:8080"] })}`,
      `Tailscale SSH needs an "ssh" rule for ${tailnetTags(environment).server}; OpenSSH does not.`,
    ].join("\n"),
  };
}
