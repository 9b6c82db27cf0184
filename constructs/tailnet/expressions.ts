/** Terraform expressions that read a policy file, and the names of the locals that hold it. */

/** Names of the locals, the same in every stack. */
export const LOCAL = {
  ours: "tailnet_ours",
  live: "tailnet_live",
  sections: "tailnet_sections",
  liveGrants: "tailnet_live_grants",
  liveTests: "tailnet_live_tests",
  grants: "tailnet_grants",
  tests: "tailnet_tests",
  /** Whose devices are approved as exit nodes by themselves. */
  exitNodes: "tailnet_exit_nodes",
  merged: "tailnet_merged",
  /** The text to post. */
  policy: "tailnet_policy",
  /** The three nodes, with the addresses, tags and owner that their devices have now. */
  nodes: "tailnet_nodes",
  /** IPv4 addresses of the devices that carry each of the operator's own tags. */
  carriers: "tailnet_carriers",
  /** Which of the nodes' addresses each IP set holds. */
  ipSets: "tailnet_ip_sets",
  /** The operator's ACLs and grants in one shape. */
  operatorRules: "tailnet_operator_rules",
  /** Those that open a port of the platform, each as a line of text. */
  wideRules: "tailnet_wide_rules",
  /** Those that name a node by its user, as JSON texts. */
  lapsingRules: "tailnet_lapsing_rules",
} as const;

/** Locals by their key in {@link LOCAL}. */
export type Locals = Partial<Record<keyof typeof LOCAL, unknown>>;

export const expression = (text: string): string => "${" + text.replaceAll(/\s*\n\s*/g, " ").trim() + "}";
export const local = (name: keyof typeof LOCAL): string => `local.${LOCAL[name]}`;
export const ours = (field: string): string => `${local("ours")}.${field}`;

/** Tailscale reads keys without regard to case, and older policies capitalize them. */
export const lowerKeys = (object: string): string => `{for key, value in ${object} : lower(key) => value}`;
export const listSection = (section: string): string =>
  `try([for entry in ${local("sections")}.${section} : entry], [])`;
export const mapSection = (section: string): string =>
  `try({for key, value in ${local("sections")}.${section} : key => value}, {})`;

/** `body` with `name` bound to `value`; HCL has no `let`. */
export const bind = (name: string, value: string, body: string): string => `[for ${name} in [${value}] : ${body}][0]`;

/** Host of "host:ports"; IPv6 addresses are in brackets. */
export const hostOf = (target: string): string => `trim(try(regex("^(.*):[^:]*$", ${target})[0], ${target}), "[] ")`;

/** A list of entries such as "tcp:80-90", "443" or "*" as `{proto, low, high}`. What cannot be read counts as every port. */
export const portRanges = (entries: string): string => `flatten([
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

export const overlaps = (a: string, b: string): string =>
  `(${a}.proto == ${b}.proto && ${a}.low <= ${b}.high && ${b}.low <= ${a}.high)`;
