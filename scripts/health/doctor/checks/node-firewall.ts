/**
 * Checks whether a node's host firewall blocks platform traffic from other nodes or containers, or through a Tailscale
 * exit node. It reads the input and forward hooks only, and so never the port guard's rules (node-port-guard.ts).
 */
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { GRANT_SUDO_FIX } from "../check";
import { buildFirewallAllowCommands } from "../firewall/advice";
import { chainAcceptsPacket, type BaseChain, type SimulatedPacket } from "../firewall/rules";
import { listPacketsFirewallMustAccept } from "../firewall/traffic";
import type { NodeFacts } from "../probe/facts";
import type { ProbedNode } from "../probe/plan";

export function checkFirewallAllowsPlatformPorts(env: Environment, node: ProbedNode, facts: NodeFacts): CheckOutcome {
  const { firewall } = facts;
  if (!firewall)
    return inconclusiveOutcome("the firewall rules could not be read", `${GRANT_SUDO_FIX}; sudo nft list ruleset`);
  const packets = listPacketsFirewallMustAccept(env, node, facts);
  const origins = [...new Set(packets.map(originOf))];
  const withVerdict = (verdict: false | undefined): BlockedTraffic[] =>
    firewall.flatMap((chain) =>
      origins.flatMap((from) => {
        const found = packets.filter(
          (packet) => originOf(packet) === from && chainAcceptsPacket(chain, packet) === verdict,
        );
        return found.length > 0 ? [{ chain, from, packets: found }] : [];
      }),
    );
  const fix = (findings: readonly BlockedTraffic[]): string => {
    const commands = findings.flatMap(({ chain, from }) => buildFirewallAllowCommands(chain, from, node.address));
    return [`On ${node.name}:`, ...new Set(commands)].join("\n");
  };
  const [blocked, unknown] = [withVerdict(false), withVerdict(undefined)];
  if (blocked.length > 0)
    return failedOutcome(describeBlockedTraffic(blocked, "blocks"), fix([...blocked, ...unknown]));
  if (unknown.length > 0) return inconclusiveOutcome(describeBlockedTraffic(unknown, "may block"), fix(unknown));
  return passedOutcome(`the platform's ports are open on ${origins.filter(Boolean).join(", ")}`);
}

interface BlockedTraffic {
  readonly chain: BaseChain;
  /** Network interface on which the blocked connections arrive; undefined if the blocked packets are replies. */
  readonly from: string | undefined;
  readonly packets: readonly SimulatedPacket[];
}

function originOf({ isReply, inInterface }: SimulatedPacket): string | undefined {
  return isReply ? undefined : inInterface;
}

function describeBlockedTraffic(findings: readonly BlockedTraffic[], verb: string): string {
  return findings
    .map(({ chain, from, packets }) => {
      const ports = [...new Set(packets.map(({ protocol, port }) => `${port}/${protocol}`))];
      const traffic = from ? `${ports.join(", ")} from ${from}` : "replies to forwarded connections";
      return `${chain.manager} (${chain.name}) ${verb} ${traffic}`;
    })
    .join("; ");
}
