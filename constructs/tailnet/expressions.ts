/**
 * Builders of Terraform expressions that read a tailnet policy file, and the names of the locals that store the
 * results.
 */

/** Names of the Terraform locals for the tailnet policy merge. They are the same in every stack. */
export const MERGE_LOCAL_NAMES = {
  ours: "tailnet_ours",
  live: "tailnet_live",
  sections: "tailnet_sections",
  liveGrants: "tailnet_live_grants",
  liveTests: "tailnet_live_tests",
  grants: "tailnet_grants",
  tests: "tailnet_tests",
  /** Users, groups and tags whose devices Tailscale approves as exit nodes automatically (`autoApprovers.exitNode`). */
  exitNodes: "tailnet_exit_nodes",
  merged: "tailnet_merged",
  /** The policy text that is sent to Tailscale. */
  policy: "tailnet_policy",
  /** The three Nomad servers, with the current addresses, tags and owner of their tailnet devices. */
  nodes: "tailnet_nodes",
  /** Maps each Tailscale tag that the platform does not use to the IPv4 addresses of the devices with that tag. */
  carriers: "tailnet_carriers",
  /** The nodes' addresses that each IP set of the tailnet policy contains. */
  ipSets: "tailnet_ip_sets",
  /** The operator's ACLs and grants, normalized to one structure. */
  operatorRules: "tailnet_operator_rules",
  /** The operator's rules that open a platform port to a disallowed source, each as a line of text. */
  wideRules: "tailnet_wide_rules",
  /**
   * The operator's tailnet rules that match a node through the user who owns it, and so stop matching once the node is
   * tagged. Each is a JSON string.
   */
  lapsingRules: "tailnet_lapsing_rules",
} as const;

/** Values of Terraform locals, by their key in {@link MERGE_LOCAL_NAMES}. */
export type Locals = Partial<Record<keyof typeof MERGE_LOCAL_NAMES, unknown>>;

/** Wraps HCL in a single-line Terraform interpolation. */
export const toTerraformInterpolation = (text: string): string => "${" + text.replaceAll(/\s*\n\s*/g, " ").trim() + "}";
/** Returns the HCL reference to one of the locals in {@link MERGE_LOCAL_NAMES}. */
export const mergeLocalRef = (name: keyof typeof MERGE_LOCAL_NAMES): string => `local.${MERGE_LOCAL_NAMES[name]}`;
/** Returns the HCL reference to a field of the Terraform local that holds the platform's tailnet policy entries. */
export const platformPolicyRef = (field: string): string => `${mergeLocalRef("ours")}.${field}`;

/**
 * Returns HCL that converts an object's keys to lower case. Tailscale ignores the case of keys, and older policies
 * capitalize them.
 */
export const renderLowercaseKeys = (object: string): string => `{for key, value in ${object} : lower(key) => value}`;
/** Returns HCL for a list section of the live policy, or an empty list if it is absent. */
export const renderLivePolicyList = (section: string): string =>
  `try([for entry in ${mergeLocalRef("sections")}.${section} : entry], [])`;
/** Returns HCL for a map section of the live policy, or an empty map if it is absent. */
export const renderLivePolicyMap = (section: string): string =>
  `try({for key, value in ${mergeLocalRef("sections")}.${section} : key => value}, {})`;

/** Returns HCL that evaluates `body` with `name` bound to `value`, since HCL has no `let`. */
export const bindHclVariable = (name: string, value: string, body: string): string =>
  `[for ${name} in [${value}] : ${body}][0]`;

/** Returns HCL that extracts the host from "host:ports", removing the brackets of an IPv6 address. */
export const renderTargetHost = (target: string): string =>
  `trim(try(regex("^(.*):[^:]*$", ${target})[0], ${target}), "[] ")`;

/**
 * Returns HCL that parses entries such as "tcp:80-90", "443" or "*" into `{proto, low, high}`. Unparsable ports count
 * as all ports.
 */
export const renderPortRanges = (entries: string): string => `flatten([
  for parts in [for item in ${entries} : regex("^(?:([^:]*):)?(.*)$", lower(trimspace(item)))] : [
    for proto in ["tcp", "udp"] : [
      for span in split(",", parts[1]) : {
        proto = proto,
        low = try(parseint(trimspace(split("-", span)[0]), 10), 0),
        high = try(parseint(trimspace(reverse(split("-", span))[0]), 10), 65535)
      }
    ] if contains(["*", proto, { tcp = "6", udp = "17" }[proto]], coalesce(parts[0], "*"))
  ]
])`;

/** Returns HCL that tests whether two port ranges overlap. */
export const renderPortRangesOverlap = (a: string, b: string): string =>
  `(${a}.proto == ${b}.proto && ${a}.low <= ${b}.high && ${b}.low <= ${a}.high)`;
