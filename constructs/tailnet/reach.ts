/**
 * Terraform expressions that test whether the destination of an operator's rule contains a node. A destination is an
 * address, a CIDR, a range "a-b", a host alias, or an IP set, which may contain any of these and other sets.
 */
/** Inputs for matching a rule's destination against the nodes. */
export interface DestinationMatchInputs {
  /** HCL expression of the live policy's sections, keyed by lower-case name. */
  readonly sections: string;
  /** HCL expression of the nodes' addresses. */
  readonly addresses: string;
}

/** Nesting depth to which IP sets are resolved, since HCL has no recursion. Tailscale itself rejects cycles. */
const MAX_IP_SET_DEPTH = 5;

/** Returns HCL that converts an IPv4 address to a number. */
const ipv4ToNumber = (address: string): string =>
  `sum([for i, octet in split(".", ${address}) : octet * pow(256, 3 - i)])`;

/** Returns HCL that tests whether a destination contains an address. `sets` is the result of {@link renderNodeAddressesByIpSet}. */
export function renderContainsAddress(
  target: string,
  address: string,
  sets: string,
  { sections }: DestinationMatchInputs,
): string {
  return `anytrue([for range in [try(${sections}.hosts[trimprefix(${target}, "host:")], ${target})] : try(
    contains(${sets}[range], ${address}),
    cidrhost(format("%s/%s", ${address}, split("/", range)[1]), 0) == cidrhost(range, 0),
    ${ipv4ToNumber(`split("-", range)[0]`)} <= ${ipv4ToNumber(address)} && ${ipv4ToNumber(address)} <= ${ipv4ToNumber(`split("-", range)[1]`)},
    range == ${address}
  )])`;
}

/**
 * Returns HCL that maps each IP set to the node addresses in it. Members are evaluated in order: the last one that
 * contains an address adds or removes it.
 */
export function renderNodeAddressesByIpSet(reach: DestinationMatchInputs): string {
  const target = `trimprefix(trimprefix(member, "add "), "remove ")`;
  const next = (sets: string): string => `{for name, members in try(${reach.sections}.ipsets, {}) : name => [
    for address in ${reach.addresses} : address
    if !try(reverse([for member in members : startswith(member, "remove ") if ${renderContainsAddress(target, "address", sets, reach)}])[0], true)
  ]}`;
  // If the result still changes at MAX_IP_SET_DEPTH, the IP sets are nested too deeply to resolve, so assume that every
  // set contains all nodes.
  const settled = `{for name, held in sets${MAX_IP_SET_DEPTH} : name => [
    for address in ${reach.addresses} : address if contains(held, address) || jsonencode(sets${MAX_IP_SET_DEPTH}) != jsonencode(sets${MAX_IP_SET_DEPTH - 1})
  ]}`;
  const levels = Array.from({ length: MAX_IP_SET_DEPTH }, (_, level) => level);
  const nested = levels.reduceRight(
    (inner, level) => `[for sets${level + 1} in [${next(`sets${level}`)}] : ${inner}]`,
    settled,
  );
  return `flatten([for sets0 in [{}] : ${nested}])[0]`;
}
