/** Parses `nft --json list ruleset` (libnftables-json(5)), where firewalld keeps its rules too. */
import { z } from "zod";
import { isInRange } from "../../../../contracts/ip-range";
import { isRecord } from "../../../command/json";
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
  type SimulatedPacket,
  type NetfilterRule,
} from "./rules";

const tableMemberSchema = z.object({ family: z.string(), table: z.string() });
const collectionSchema = tableMemberSchema.extend({ name: z.string(), elem: z.array(z.unknown()).default([]) });
const rulesetSchema = z.object({
  nftables: z.array(
    z.object({
      chain: tableMemberSchema
        .extend({ name: z.string(), hook: z.string().optional(), policy: z.string().optional() })
        .optional(),
      rule: tableMemberSchema
        .extend({ chain: z.string(), expr: z.array(z.record(z.string(), z.unknown())) })
        .optional(),
      set: collectionSchema.optional(),
      map: collectionSchema.optional(),
    }),
  ),
});

/** Returns the elements of an anonymous or named set or map. Any other value is treated as a set of one. */
type SetElementResolver = (value: unknown) => readonly unknown[];

/** Returns the IPv4 input and forward base chains, or undefined if the JSON is not an nftables ruleset. */
export function parseNftables(json: unknown): BaseChain[] | undefined {
  const entries = rulesetSchema.safeParse(json).data?.nftables;
  return entries?.flatMap(({ chain }): BaseChain[] => {
    if (!chain || !["ip", "inet"].includes(chain.family)) return [];
    const { family, table, name, hook, policy } = chain;
    // Skip Docker's own table, which accepts traffic to every port that Docker publishes.
    if ((hook !== "input" && hook !== "forward") || table === "docker-bridges") return [];
    const sameTable = (other: z.output<typeof tableMemberSchema> | undefined): boolean =>
      other?.family === family && other.table === table;
    const elements: SetElementResolver = (value) => {
      if (typeof value === "string" && value.startsWith("@"))
        return (
          entries.map(({ set, map }) => set ?? map).find((c) => sameTable(c) && `@${c?.name}` === value)?.elem ?? []
        );
      return [isRecord(value) && "set" in value ? value.set : value].flat();
    };
    const chains = new Map<string, NetfilterRule[]>();
    for (const { rule } of entries) {
      if (!rule || !sameTable(rule)) continue;
      if (!chains.has(rule.chain)) chains.set(rule.chain, []);
      chains.get(rule.chain)?.push(...parseRule(rule.expr, elements));
    }
    return [
      {
        manager: table === "firewalld" ? "firewalld" : "nftables",
        hook,
        name: `${family} ${table} ${name}`,
        policy: policy === "drop" ? "drop" : "accept",
        rules: chains.get(name) ?? [],
        chains,
      },
    ];
  });
}

const IGNORED_STATEMENTS = ["counter", "log", "mangle", "set", "flow"];

/** Converts an nftables rule's statements to rules. A verdict map becomes one rule per entry. */
function parseRule(statements: readonly Record<string, unknown>[], elements: SetElementResolver): NetfilterRule[] {
  const matches: PacketMatcher[] = [];
  for (const statement of statements) {
    const { match, vmap, limit, jump } = statement;
    const dockerRule = isRecord(jump) && simulateJumpToDockerChain(String(jump.target));
    if (dockerRule) return [dockerRule];
    const action = parseAction(statement);
    if (action) return [{ matches, action }];
    if (isRecord(vmap))
      return (elements(vmap.data) as [unknown, Record<string, unknown>][]).map(([key, verdict]) => ({
        matches: [...matches, matchAnyOf(vmap.key, elements(key))],
        action: parseAction(verdict) ?? "continue",
      }));
    if (isRecord(match)) {
      const equal = matchAnyOf(match.left, elements(match.right));
      matches.push(
        match.op === "!="
          ? negateMatcher(equal)
          : match.op === "==" || match.op === "in"
            ? equal
            : UNSUPPORTED_CONDITION_MATCHER,
      );
    } else if (isRecord(limit)) matches.push(() => limit.inv !== true);
    else if (!IGNORED_STATEMENTS.some((name) => name in statement)) matches.push(UNSUPPORTED_CONDITION_MATCHER);
  }
  return [];
}

function parseAction(statement: Record<string, unknown>): FirewallAction | undefined {
  const { jump, goto } = statement;
  if (isRecord(jump)) return { jump: String(jump.target) };
  if (isRecord(goto)) return { goto: String(goto.target) };
  if ("reject" in statement) return "drop";
  return (["accept", "drop", "return"] as const).find((verdict) => verdict in statement);
}

function matchAnyOf(selector: unknown, elements: readonly unknown[]): PacketMatcher {
  if (elements[0] === TAILSCALE_FORWARD_MARK && JSON.stringify(selector).includes('{"meta":{"key":"mark"}}'))
    return hasTailscaleForwardMark;
  return (packet) => {
    const values = selectPacketValues(selector, packet);
    return values?.some((value) => elements.some((element) => elementContains(element, value)));
  };
}

/**
 * Returns the packet's values for an nftables selector, such as `tcp dport`: empty if the selector is for another
 * protocol, undefined if the selector is unsupported.
 */
function selectPacketValues(selector: unknown, packet: SimulatedPacket): readonly (string | number)[] | undefined {
  if (!isRecord(selector)) return undefined;
  const { meta, ct, payload } = selector;
  if (isRecord(ct)) return ct.key === "state" || ct.key === "status" ? listPacketConntrackStates(packet) : undefined;
  const { inInterface, outInterface = "", protocol, source, destination, port } = packet;
  const fields: Readonly<Record<string, string | number>> = {
    iif: inInterface,
    iifname: inInterface,
    oif: outInterface,
    oifname: outInterface,
    l4proto: protocol,
    nfproto: "ipv4",
    pkttype: "host",
    "ip protocol": protocol,
    "ip saddr": source,
    "ip daddr": destination,
    [`${protocol} dport`]: port,
    "th dport": port,
  };
  const header = isRecord(payload) ? payload.protocol : undefined;
  if (typeof header === "string" && !["ip", "th", protocol].includes(header)) return [];
  const value = fields[isRecord(meta) ? String(meta.key) : isRecord(payload) ? `${header} ${payload.field}` : ""];
  return value === undefined ? undefined : [value];
}

function elementContains(element: unknown, value: string | number): boolean {
  if (typeof element === "string") return matchesInterface(`${value}`, element);
  if (!isRecord(element)) return element === value;
  const { prefix, range, elem } = element;
  if (isRecord(prefix)) return isInRange(`${value}`, `${prefix.addr}/${prefix.len}`);
  if (Array.isArray(range))
    return (
      toComparableNumber(range[0]) <= toComparableNumber(value) &&
      toComparableNumber(value) <= toComparableNumber(range[1])
    );
  return isRecord(elem) && elementContains(elem.val, value);
}

/** Converts a port or an IPv4 address to a number, for range comparison. */
function toComparableNumber(value: string | number): number {
  return `${value}`.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
}
