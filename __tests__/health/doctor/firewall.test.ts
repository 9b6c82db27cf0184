/**
 * Host firewalls. rulesets/ holds what iptables-save and nft printed on Debian 12, before and after doctor's fix. The
 * ufw node ran Docker 29, and had no egress network at first.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import { checkFirewallAllowsPlatformPorts } from "../../../scripts/health/doctor/checks/node-firewall";
import { parseProbedNodeFacts } from "../../../scripts/health/doctor/probe/parse-facts";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../../scripts/health/doctor/probe/markers";
import { dataNode, env, witnessNode } from "./doubles/facts";

const ruleset = (name: string): string => readFileSync(join(__dirname, "rulesets", `${name}.txt`), "utf8").trim();
const iptables = (rules: string): string[] => rules.split("\n").map((line) => `iptables=${line}`);
const recorded = (name: string): string[] =>
  name.startsWith("ufw") ? iptables(ruleset(name)) : [`nftables=${ruleset(name)}`];

const withExitNode: Environment = {
  ...env,
  egress: { exitNodes: ["witness"], addresses: ["198.51.100.7"], addressServices: ["https://address.example"] },
};

function check(lines: readonly string[], node = dataNode, environment: Environment = env): CheckOutcome {
  return checkFirewallAllowsPlatformPorts(
    environment,
    node,
    parseProbedNodeFacts([PROBE_BEGIN_MARKER, "firewall=known", ...lines, PROBE_END_MARKER], undefined),
  );
}

test.each([
  ["ufw", "sudo ufw prepend allow in on tailscale0"],
  ["nftables", "sudo nft insert rule inet filter input iifname tailscale0 accept"],
  ["firewalld", "sudo firewall-cmd --permanent --zone=trusted --change-interface=tailscale0"],
])("%s fails the check while it blocks the platform's ports, and passes after the printed fix", (name, command) => {
  expect(check(recorded(name))).toMatchObject({
    verdict: "fail",
    detail: expect.stringMatching(new RegExp(`^${name} .*8301/udp`)),
    fix: expect.stringContaining(command),
  });
  expect(check(recorded(`${name}-fixed`))).toMatchObject({ verdict: "pass" });
});

test("the port guard's rules are not taken for a firewall that blocks the platform, and hide no other firewall", () => {
  for (const node of [dataNode, witnessNode])
    expect(check(recorded("port-guard"), node, withExitNode).verdict).toBe("pass");
  expect(check([...recorded("port-guard"), ...recorded("ufw")])).toEqual(check(recorded("ufw")));
});

test("a failed firewall check names only the ports that are blocked", () => {
  expect(check(recorded("nftables"), witnessNode).detail).toBe(
    "nftables (inet filter input) blocks 4648/udp, 8301/udp, 53/udp from tailscale0",
  );
});

const TAILSCALE = `:ts-input - [0:0]
-A INPUT -j ts-input
-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP
-A ts-input -i tailscale0 -j ACCEPT`;

test("tailscaled's iptables chain lets tailnet traffic pass a DROP policy, but the check still fails for blocked containers or firewalld rules", () => {
  const rules = iptables(`:INPUT DROP [0:0]\n${TAILSCALE}`);
  expect(check(rules, witnessNode).verdict).toBe("pass");
  expect(check(rules).detail).toMatch(
    /^iptables \(INPUT\) blocks 4646\/tcp, 8500\/tcp, 53\/tcp, 53\/udp, [^;]* from docker0$/,
  );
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
])("the firewall check gives the expected verdict for iptables rules with %s", (_what, rule, verdict) => {
  const docker = ":FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n-A FORWARD -j DOCKER-USER\n-A FORWARD -j DOCKER-FORWARD";
  expect(check(iptables(`:INPUT ACCEPT [0:0]\n${docker}\n${rule}`)).verdict).toBe(verdict);
});

test("the firewall check is inconclusive if the node's firewall rules are missing from the probe output or cannot be parsed", () => {
  expect(
    checkFirewallAllowsPlatformPorts(
      env,
      dataNode,
      parseProbedNodeFacts([PROBE_BEGIN_MARKER, PROBE_END_MARKER], undefined),
    ).verdict,
  ).toBe("inconclusive");
  expect(check(["nftables={"]).verdict).toBe("inconclusive");
});

describe("with an exit node", () => {
  const commands = (outcome: CheckOutcome): string[] => ("fix" in outcome ? outcome.fix.split("\n").slice(1) : []);

  test("the ufw fix allows traffic from the Docker bridge for exchange egress, even before that bridge exists", () => {
    expect(commands(check(recorded("ufw"), dataNode, withExitNode))).toEqual([
      "sudo ufw prepend allow in on tailscale0",
      "sudo ufw prepend allow in on docker0 to 100.64.0.11",
      "sudo ufw prepend allow in on gvfx-exchange to 100.64.0.11",
    ]);
    const fixed = recorded("ufw-fixed");
    expect(check(fixed, dataNode, withExitNode).verdict).toBe("pass");
    const onlyDocker0 = fixed.filter((line) => !/ufw-user-input .*gvfx-exchange/.test(line));
    expect(check(onlyDocker0, dataNode, withExitNode).detail).toMatch(/^ufw [^;]*53\/udp[^;]* from gvfx-exchange$/);
  });

  test("the nftables fix adds persistent rules that forward each Docker bridge's connections and their replies", () => {
    const fix = commands(check(recorded("nftables-closed"), dataNode, withExitNode));
    for (const match of ["iifname docker0", "iifname gvfx-exchange", "ct state established,related"]) {
      const rule = `insert rule inet filter forward ${match} accept`;
      expect(fix).toContain(`sudo nft ${rule}`);
      expect(fix).toContainEqual(expect.stringContaining(`${rule}' | sudo tee -a /etc/nftables.conf`));
    }
    expect(check(recorded("nftables-fixed"), dataNode, withExitNode).verdict).toBe("pass");
    expect(check(recorded("nftables-partial")).detail).toMatch(
      /forward\) blocks [^;]* from docker0; .* blocks replies/,
    );
  });

  test("the firewalld fix puts the egress bridge in the docker zone, because Docker fails if the bridge is in another zone", () => {
    const fix = commands(check(recorded("firewalld"), dataNode, withExitNode)).filter((c) =>
      c.includes("gvfx-exchange"),
    );
    expect(fix).toEqual([expect.stringContaining("--permanent --zone=docker --change-interface=gvfx-exchange")]);
  });

  const DOCKER_20 = `:FORWARD DROP [0:0]
:DOCKER-ISOLATION-STAGE-1 - [0:0]
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A DOCKER-ISOLATION-STAGE-1 -i gvfx-exchange -o docker0 -j DROP`;

  test("Docker 20.10's own iptables rules pass the firewall check", () => {
    expect(check(iptables(DOCKER_20), dataNode, withExitNode).verdict).toBe("pass");
  });

  test("the witness node passes only if it forwards traffic to the internet, which tailscaled's iptables chain allows and Docker's rules do not", () => {
    const tailscaled = `:ts-forward - [0:0]
-A FORWARD -j ts-forward
-A ts-forward -i tailscale0 -j MARK --set-xmark 0x40000/0xff0000
-A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT
-A ts-forward -s 100.64.0.0/10 -o tailscale0 -j DROP
-A ts-forward -o tailscale0 -j ACCEPT`;
    expect(check(iptables(DOCKER_20), witnessNode).verdict).toBe("pass");
    expect(check(iptables(DOCKER_20), witnessNode, withExitNode).verdict).toBe("fail");
    expect(check(iptables(`${DOCKER_20}\n${tailscaled}`), witnessNode, withExitNode).verdict).toBe("pass");
    expect(commands(check(recorded("ufw-fixed"), witnessNode, withExitNode))).toEqual([
      "sudo ufw route prepend allow in on tailscale0",
    ]);
  });
});
