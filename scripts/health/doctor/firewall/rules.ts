/**
 * Simulates a connection's first packet, or its reply, through netfilter chains. A rule condition that cannot be
 * evaluated is tried as both matching and not matching.
 */

export interface SimulatedPacket {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  readonly source: string;
  readonly destination: string;
  readonly inInterface: string;
  /** The outgoing network interface. Set only for a packet that the node forwards. */
  readonly outInterface?: string;
  /**
   * Set for a container's forwarded packet: "published" if the connection is to a published port, "outbound" if the
   * container opened it.
   */
  readonly container?: "published" | "outbound";
  /** Whether the packet is the reply to a connection's first packet. */
  readonly isReply?: boolean;
}

/** Tests a packet against one condition of a rule. Returns undefined if the result is unknown. */
export type PacketMatcher = (packet: SimulatedPacket) => boolean | undefined;
type PacketVerdict = "accept" | "drop" | "return" | "continue";
export type FirewallAction = PacketVerdict | { readonly jump: string } | { readonly goto: string };

export interface NetfilterRule {
  readonly matches: readonly PacketMatcher[];
  readonly action: FirewallAction;
}

/** A netfilter base chain. A packet must be accepted by every base chain that is attached to the same hook. */
export interface BaseChain {
  readonly manager: "ufw" | "firewalld" | "nftables" | "iptables";
  readonly hook: "input" | "forward";
  /** The chain's name in the firewall tool's commands, such as `inet filter input`. */
  readonly name: string;
  readonly policy: "accept" | "drop";
  readonly rules: readonly NetfilterRule[];
  /** All chains in the same table, by name. */
  readonly chains: ReadonlyMap<string, readonly NetfilterRule[]>;
}

/** Returns whether a base chain accepts a packet, or undefined if that depends on an unsupported match. */
export function chainAcceptsPacket(
  { hook, policy, rules, chains }: BaseChain,
  packet: SimulatedPacket,
): boolean | undefined {
  if ((hook === "forward") !== (packet.outInterface !== undefined)) return true;
  const verdicts = new Set(
    [...possibleVerdicts(rules, chains, packet)].map((end) => (end === "return" ? policy : end)),
  );
  return verdicts.size === 1 ? verdicts.has("accept") : undefined;
}

/**
 * Returns every verdict that the rules can give a packet. The recursion ends because the kernel rejects loops between
 * chains.
 */
function possibleVerdicts(
  rules: readonly NetfilterRule[],
  chains: BaseChain["chains"],
  packet: SimulatedPacket,
): Set<PacketVerdict> {
  const ends = new Set<PacketVerdict>();
  const enter = (chain: string): PacketVerdict[] => [...possibleVerdicts(chains.get(chain) ?? [], chains, packet)];
  for (const { matches, action } of rules) {
    const results = matches.map((match) => match(packet));
    if (results.includes(false)) continue;
    const verdicts =
      typeof action === "string"
        ? [action]
        : "goto" in action
          ? enter(action.goto)
          : enter(action.jump).map((end) => (end === "return" ? "continue" : end));
    for (const verdict of verdicts) if (verdict !== "continue") ends.add(verdict);
    if (!results.includes(undefined) && !verdicts.includes("continue")) return ends;
  }
  return ends.add("return");
}

export const UNSUPPORTED_CONDITION_MATCHER: PacketMatcher = () => undefined;

export function negateMatcher(match: PacketMatcher): PacketMatcher {
  return (packet) => {
    const result = match(packet);
    return result === undefined ? undefined : !result;
  };
}

/**
 * Returns whether an interface name matches a pattern. A prefix pattern ends with `+` in iptables and `*` in nftables.
 */
export function matchesInterface(name: string, pattern: string): boolean {
  return /[+*]$/.test(pattern) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

export function listPacketConntrackStates({ container, isReply }: SimulatedPacket): string[] {
  return [isReply ? "established" : "new", ...(container === "published" ? ["dnat"] : [])];
}

/** The firewall mark that Tailscale sets on packets forwarded from tailscale0. Its rules accept marked packets. */
export const TAILSCALE_FORWARD_MARK = 0x4_0000;
export const hasTailscaleForwardMark: PacketMatcher = ({ inInterface, outInterface }) =>
  outInterface !== undefined && inInterface === "tailscale0";

/**
 * Returns a rule that models a jump to one of Docker's own chains, or undefined for any other chain. Docker adds rules
 * for each new bridge and published port, so its current rules do not show what it will accept after a deploy.
 */
export function simulateJumpToDockerChain(chain: string): NetfilterRule | undefined {
  if (chain === "DOCKER" || chain === "DOCKER-FORWARD")
    return { matches: [({ container }) => container !== undefined], action: "accept" };
  // Ignore the DOCKER-ISOLATION-STAGE-1 chain, which blocks forwarding between bridges. Docker versions that have this
  // chain relay such traffic through docker-proxy instead.
  return chain === "DOCKER-ISOLATION-STAGE-1" ? { matches: [], action: "continue" } : undefined;
}
