/** Host firewalls. rulesets/ holds what iptables-save and nft printed on Debian 12, before and after doctor's fix. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import { checkFirewallAllowsPlatformPorts } from "../../../scripts/health/doctor/checks/node-firewall";
import { parseProbedNodeFacts } from "../../../scripts/health/doctor/probe/parse-facts";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../../scripts/health/doctor/probe/script";
import { dataNode, env, witnessNode } from "./doubles/facts";

const ruleset = (name: string): string => readFileSync(join(__dirname, "rulesets", `${name}.txt`), "utf8").trim();
const iptables = (rules: string): string[] => rules.split("\n").map((line) => `iptables=${line}`);
const recorded = (name: string): string[] =>
  name.startsWith("ufw") ? iptables(ruleset(name)) : [`nftables=${ruleset(name)}`];

function check(lines: readonly string[], node = dataNode): CheckOutcome {
  return checkFirewallAllowsPlatformPorts(
    env,
    node,
    parseProbedNodeFacts([PROBE_BEGIN_MARKER, "firewall=known", ...lines, PROBE_END_MARKER], undefined),
  );
}

test.each([
  ["ufw", "sudo ufw prepend allow in on tailscale0"],
  ["nftables", "sudo nft insert rule inet filter input iifname tailscale0 accept"],
  ["firewalld", "sudo firewall-cmd --permanent --zone=trusted --change-interface=tailscale0"],
])("%s blocks, and passes after its fix", (name, command) => {
  expect(check(recorded(name))).toMatchObject({
    verdict: "fail",
    detail: expect.stringMatching(new RegExp(`^${name} .*8301/udp`)),
    mend: expect.stringContaining(command),
  });
  expect(check(recorded(`${name}-fixed`))).toMatchObject({ verdict: "pass" });
});

test("only the blocked ports are named", () => {
  expect(check(recorded("nftables"), witnessNode).detail).toBe(
    "nftables (inet filter input) blocks 4648/udp, 8301/udp, 53/udp from tailscale0",
  );
});

const TAILSCALE = `:ts-input - [0:0]
-A INPUT -j ts-input
-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP
-A ts-input -i tailscale0 -j ACCEPT`;

test("tailscaled's own chain opens iptables for the tailnet, but not for containers or another table", () => {
  const rules = iptables(`:INPUT DROP [0:0]\n${TAILSCALE}`);
  expect(check(rules, witnessNode).verdict).toBe("pass");
  expect(check(rules).detail).toMatch(/^iptables \(INPUT\) blocks 8500\/tcp, 53\/tcp, 53\/udp, [^;]* from docker0$/);
  expect(check([...rules, ...recorded("firewalld")], witnessNode).verdict).toBe("fail");
});

test.each([
  ["no rules", "", "pass"],
  ["a ban of another address", "-A INPUT -s 192.0.2.1/32 -j REJECT --reject-with icmp-port-unreachable", "pass"],
  ["a rule for another interface", "-A INPUT -i eth+ -j DROP", "pass"],
  ["a comment that looks like a rule", '-A INPUT -m comment --comment "was: -j DROP" -j LOG', "pass"],
  ["one port", "-A INPUT -p tcp -m multiport --dports 80,4600:4646 -j DROP", "fail"],
  ["one peer", "-A INPUT -s 100.64.0.12/32 -j DROP", "fail"],
  ["a match that is not understood", "-A INPUT -m set --match-set banned src -j DROP", "inconclusive"],
  ["such a match that changes nothing", "-A INPUT -m set --match-set friends src -j ACCEPT", "pass"],
  ["a drop before Docker's own chains", "-A DOCKER-USER -i tailscale0 -j DROP", "fail"],
])("evaluates iptables with %s", (_what, rule, verdict) => {
  const docker = ":FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n-A FORWARD -j DOCKER-USER\n-A FORWARD -j DOCKER-FORWARD";
  expect(check(iptables(`:INPUT ACCEPT [0:0]\n${docker}\n${rule}`)).verdict).toBe(verdict);
});

test("rules that could not be read are never a pass", () => {
  expect(
    checkFirewallAllowsPlatformPorts(
      env,
      dataNode,
      parseProbedNodeFacts([PROBE_BEGIN_MARKER, PROBE_END_MARKER], undefined),
    ).verdict,
  ).toBe("inconclusive");
  expect(check(["nftables={"]).verdict).toBe("inconclusive");
});
