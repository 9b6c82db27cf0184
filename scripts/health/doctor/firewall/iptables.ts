/** Parses the filter table of `iptables-save`, where ufw keeps its rules too. */
import { isInRange } from "../../../../contracts/ip-range";
import {
  listPacketConntrackStates,
  hasTailscaleForwardMark,
  matchesInterface,
  negateMatcher,
  simulateJumpToDockerChain,
  TAILSCALE_FORWARD_MARK,
  UNSUPPORTED_CONDITION_MATCHER,
  type FirewallAction,
  type BaseChain,
  type PacketMatcher,
  type NetfilterRule,
} from "./rules";

export function parseIptables(lines: readonly string[]): BaseChain[] {
  const policies = new Map<string, string>();
  const chains = new Map<string, NetfilterRule[]>();
  for (const line of lines) {
    const words = line.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [""];
    if (line.startsWith(":")) {
      policies.set(words[0].slice(1), words[1]);
      chains.set(words[0].slice(1), []);
    } else if (words[0] === "-A") chains.get(words[1])?.push(parseRule(words.slice(2)));
  }
  const manager = chains.get("ufw-before-input")?.length ? "ufw" : chains.has("INPUT_ZONES") ? "firewalld" : "iptables";
  return (["input", "forward"] as const).flatMap((hook): BaseChain[] => {
    const name = hook.toUpperCase();
    const rules = chains.get(name);
    return rules
      ? [{ manager, hook, name, policy: policies.get(name) === "DROP" ? "drop" : "accept", rules, chains }]
      : [];
  });
}

function parseRule(words: readonly string[]): NetfilterRule {
  const matches: PacketMatcher[] = [];
  for (const [i, word] of words.entries()) {
    const value = words[i + 1] ?? "";
    if (word === "-j") return simulateJumpToDockerChain(value) ?? { matches, action: parseTarget(value) };
    if (word === "-g") return { matches, action: { goto: value } };
    if (!word.startsWith("-") || IGNORED_OPTIONS.includes(word)) continue;
    const match = parseMatch(word, value);
    matches.push(words[i - 1] === "!" ? negateMatcher(match) : match);
  }
  return { matches, action: "continue" };
}

/**
 * Converts an iptables target to an action. A non-terminating target, such as LOG or MARK, is treated as a jump to an
 * empty chain, so it has no effect.
 */
function parseTarget(target: string): FirewallAction {
  if (target === "ACCEPT") return "accept";
  if (target === "DROP" || target === "REJECT") return "drop";
  return target === "RETURN" ? "return" : { jump: target };
}

const IGNORED_OPTIONS = ["-m", "--comment", "--limit", "--limit-burst", "--set"];

function parseMatch(option: string, value: string): PacketMatcher {
  const values = value.toLowerCase().split(",");
  switch (option) {
    case "-i":
      return ({ inInterface }) => matchesInterface(inInterface, value);
    case "-o":
      return ({ outInterface = "" }) => matchesInterface(outInterface, value);
    case "-s":
      return ({ source }) => isInRange(source, value);
    case "-d":
      return ({ destination }) => isInRange(destination, value);
    case "-p":
      return ({ protocol }) => value === protocol || value === "all";
    case "--dport":
    case "--dports":
      return ({ port }) =>
        values.map((range) => range.split(":").map(Number)).some(([from, to = from]) => from <= port && port <= to);
    case "--sport":
    case "--sports":
      // Clients use ephemeral source ports (32768 and above), so a source port condition on lower ports never matches.
      // For higher ports the result is unknown.
      return value.split(/[,:]/).every((port) => Number(port) < 32_768) ? () => false : UNSUPPORTED_CONDITION_MATCHER;
    case "--state":
    case "--ctstate":
      return (packet) => listPacketConntrackStates(packet).some((state) => values.includes(state));
    case "--mark":
      return Number(value.split("/")[0]) === TAILSCALE_FORWARD_MARK
        ? hasTailscaleForwardMark
        : UNSUPPORTED_CONDITION_MATCHER;
    case "--dst-type":
      return ({ outInterface }) => values.includes(outInterface === undefined ? "local" : "unicast");
    default:
      return UNSUPPORTED_CONDITION_MATCHER;
  }
}
