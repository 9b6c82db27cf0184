/** Verdicts on a node's surroundings: ports, a colocated legacy app, the network, and SSH failures. */
import { SshFailure, type SshFailureReason } from "../../../scripts/systems/ssh";
import {
  checkNodeTailnetAddress,
  checkTailscaleKeyExpiry,
  checkEgressIpOnExchangeAllowlist,
  checkNodeReachesEndpoints,
  checkDnsRecursors,
} from "../../../scripts/health/doctor/checks/node-network";
import { checkNoUnmanagedNomadOrConsul } from "../../../scripts/health/doctor/checks/node-ownership";
import {
  checkLegacyPortConflicts,
  checkRequiredPortsFree,
  requiredPorts,
} from "../../../scripts/health/doctor/checks/node-ports";
import { nodeChecks, sshFailureOutcome } from "../../../scripts/health/doctor/checks/nodes";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import type { ListeningSocket, ConnectionAttemptResult } from "../../../scripts/health/doctor/probe/facts";
import { NONEXISTENT_DNS_NAME } from "../../../scripts/health/doctor/probe/plan";
import { dataNode, dnsHeader, env, facts, goodFacts, otherNode, witnessNode } from "./doubles/facts";

const verdict = (outcome: CheckOutcome | undefined): string | undefined => outcome?.verdict;
const fix = (outcome: CheckOutcome | undefined): string => (outcome && outcome.verdict !== "pass" ? outcome.fix : "");

test.each([
  [[], "pass"],
  [["/var/lib/consul/raft"], "fail"],
  [undefined, "inconclusive"],
])(
  "the check for Nomad or Consul installations that the platform does not manage, given the findings %j, has the verdict %s",
  (foreign, verdict) => {
    expect(checkNoUnmanagedNomadOrConsul(facts({ foreign })).verdict).toBe(verdict);
  },
);

describe("ports", () => {
  const listening = (...listeners: ListeningSocket[]) => facts({ listeners, marked: true });
  const on = (
    port: number,
    address = "*",
    program: string | undefined = "python3",
    protocol: "tcp" | "udp" = "tcp",
  ): ListeningSocket => ({ protocol, address, port, program });

  test.each([{ marked: false }, { marked: true, foreign: ["a running nomad agent (pid 7)"] }])(
    "the port check fails if port 4646 is held by a Nomad agent that the platform does not manage: %j",
    (ownership) => {
      expect(
        checkRequiredPortsFree(env, dataNode, facts({ listeners: [on(4646, "*", "nomad")], ...ownership })).verdict,
      ).toBe("fail");
    },
  );

  test("the required ports are those of Nomad, Consul and the gateway, plus the data plane's ports on the data node only", () => {
    expect(requiredPorts(env, dataNode).map((use) => `${use.protocol} ${use.port}`)).toEqual([
      "tcp 4646",
      "tcp 4647",
      "tcp 4648",
      "udp 4648",
      "tcp 8301",
      "udp 8301",
      "tcp 8500",
      "tcp 53",
      "udp 53",
      "tcp 3000",
      "tcp 8787",
      "tcp 9101",
      "tcp 5432",
      "tcp 9000",
      "tcp 3210",
      "tcp 3211",
    ]);
    expect(requiredPorts(env, otherNode).map((use) => use.port)).not.toContain(5432);
    expect(requiredPorts(env, witnessNode).map((use) => use.port)).not.toContain(3000);
  });

  test.each(requiredPorts(env, dataNode).map((use) => [`${use.protocol} ${use.port}`, use] as const))(
    "the check fails and names the process if another program listens on the required port %s on all addresses",
    (_name, use) => {
      expect(
        checkRequiredPortsFree(env, dataNode, listening(on(use.port, "*", "python3", use.protocol))),
      ).toMatchObject({
        verdict: "fail",
        detail: expect.stringMatching(`${use.protocol} ${use.port} .*${use.by}.* python3 `),
        fix: expect.stringContaining(`ss -lntup 'sport = :${use.port}'`),
      });
    },
  );

  test.each([
    ["a resolver's stub", "pass", on(53, "127.0.0.53", "systemd-resolve", "udp")],
    ["a resolver on loopback itself", "fail", on(53, "127.0.0.1", "dnsmasq", "udp")],
    ["a resolver on every address", "fail", on(53, "*", "dnsmasq", "udp")],
    ["another protocol", "pass", on(4646, "*", "python3", "udp")],
    ["another address", "pass", on(4647, "192.0.2.7")],
    ["the tailnet address", "fail", on(4647, dataNode.address)],
    ["loopback where only the tailnet is used", "pass", on(5432, "127.0.0.1", "postgres")],
    ["loopback where it is used too", "fail", on(8500, "127.0.0.1")],
    ["IPv6 alone", "pass", on(4646, "[::]")],
    ["Nomad itself", "pass", on(4646, dataNode.address, "nomad")],
    ["Consul itself", "pass", on(53, dataNode.address, "consul", "udp")],
    ["a container of another project", "fail", on(8787, "*", "docker-proxy")],
  ])("an existing listener (%s) gives the verdict %s", (_what, expected, listener) => {
    expect(verdict(checkRequiredPortsFree(env, dataNode, listening(listener)))).toBe(expected);
  });

  test("a required port held by docker-proxy passes the check on a node where the platform's Nomad agent runs", () => {
    expect(
      checkRequiredPortsFree(
        env,
        dataNode,
        listening(on(8787, dataNode.address, "docker-proxy"), on(4646, dataNode.address, "nomad")),
      ),
    ).toMatchObject({ verdict: "pass", detail: expect.stringMatching(/ 4646, 8787 /) });
  });

  test("without root, a port with an unknown owner is inconclusive", () => {
    const taken = on(4646, dataNode.address);
    expect(
      verdict(
        checkRequiredPortsFree(env, dataNode, facts({ root: false, listeners: [{ ...taken, program: undefined }] })),
      ),
    ).toBe("inconclusive");
    expect(
      verdict(
        checkRequiredPortsFree(env, dataNode, facts({ root: true, listeners: [{ ...taken, program: undefined }] })),
      ),
    ).toBe("fail");
    expect(verdict(checkRequiredPortsFree(env, dataNode, facts({ listeners: undefined })))).toBe("inconclusive");
  });
});

describe("the port conflict check for a legacy deployment that shares a node with the platform", () => {
  const here = (ports: Partial<typeof env.legacy.ports> = {}, rest: Partial<typeof env.legacy> = {}) => ({
    ...env,
    legacy: {
      ...env.legacy,
      host: { ...env.legacy.host, node: "server-1", tailnetAddress: dataNode.address },
      ports: { ...env.legacy.ports, ...ports },
      ...rest,
    },
  });
  const moved = { frontend: 13000, api: 18787, rlService: 19101 } as unknown as typeof env.legacy.ports;

  test("fails while the legacy deployment uses the gateway's ports, and passes once it uses other ports", () => {
    expect(checkLegacyPortConflicts(here(), dataNode)).toMatchObject({
      verdict: "fail",
      detail: expect.stringMatching(/3000 .*frontend.* 8787 /),
      fix: expect.stringContaining("legacy.ports"),
    });
    expect(verdict(checkLegacyPortConflicts(here(moved), dataNode))).toBe("pass");
  });

  test("fails if legacy's Convex uses the platform's Convex port on the data node", () => {
    expect(
      checkLegacyPortConflicts(here(moved, { convexUrl: `http://${dataNode.address}:3210` }), dataNode),
    ).toMatchObject({
      verdict: "fail",
      detail: expect.stringMatching(/3210 .*convex/),
    });
    expect(
      verdict(checkLegacyPortConflicts(here(moved, { convexUrl: `http://${dataNode.address}:13210` }), dataNode)),
    ).toBe("pass");
  });

  test("is omitted when the legacy deployment runs on another machine or is retired", () => {
    expect(checkLegacyPortConflicts(env, dataNode)).toBeUndefined();
    expect(checkLegacyPortConflicts(here(), otherNode)).toBeUndefined();
    expect(checkLegacyPortConflicts(here({}, { retired: true }), dataNode)).toBeUndefined();
    expect(
      nodeChecks(here())
        .map((check) => check.id)
        .filter((id) => id.endsWith("legacy-ports")),
    ).toEqual(["server-1.legacy-ports"]);
  });
});

describe("network", () => {
  test("the node's tailnet address and name must match the environment", () => {
    expect(verdict(checkNodeTailnetAddress(dataNode, goodFacts))).toBe("pass");
    expect(verdict(checkNodeTailnetAddress(dataNode, facts({ addresses: ["100.64.0.99"] })))).toBe("fail");
    expect(verdict(checkNodeTailnetAddress(dataNode, facts({ addresses: [] })))).toBe("inconclusive");
    expect(
      verdict(checkNodeTailnetAddress({ ...dataNode, tailnetName: "other.example-tailnet.ts.net" }, goodFacts)),
    ).toBe("fail");
  });

  test("a node's Tailscale key that has an expiry date fails the check once the foundation stack is deployed, however distant the date", () => {
    const self = goodFacts.tailscale?.self;
    const ending = facts({
      tailscale: { version: "1.90.6", self: self && { ...self, keyExpiry: new Date("2099-01-01T00:00:00Z") } },
    });
    expect(verdict(checkTailscaleKeyExpiry(dataNode, goodFacts))).toBe("pass");
    expect(verdict(checkTailscaleKeyExpiry(dataNode, ending))).toBe("pass");
    expect(verdict(checkTailscaleKeyExpiry({ ...dataNode, tailnetName: undefined }, ending))).toBe("fail");
    expect(checkTailscaleKeyExpiry(dataNode, { ...ending, marked: true })).toMatchObject({
      verdict: "fail",
      fix: expect.stringContaining("Disable key expiry"),
    });
    expect(
      verdict(
        checkTailscaleKeyExpiry(
          dataNode,
          facts({ tailscale: { version: "1.90.6", self: self && { ...self, online: false } } }),
        ),
      ),
    ).toBe("fail");
    expect(
      verdict(checkTailscaleKeyExpiry(dataNode, facts({ tailscale: { version: "1.90.6", self: undefined } }))),
    ).toBe("fail");
    expect(verdict(checkTailscaleKeyExpiry(dataNode, facts({ tailscale: undefined })))).toBe("fail");
  });

  const reaching = (at: string, state: ConnectionAttemptResult) =>
    facts({ reach: new Map([...(goodFacts.reach ?? []), [at, state]]) });
  test.each([
    ["100.64.0.21:8300", "open", "pass"],
    ["100.64.0.21:8300", "refused", "fail"],
    ["100.64.0.21:8300", "silent", "inconclusive"],
    ["100.64.0.21:8200", "silent", "inconclusive"],
    ["registry.example.com:443", "silent", "fail"],
    ["registry.example.com:443", "unresolved", "fail"],
    ["100.64.0.22:8301", "unrouted", "fail"],
  ] as const)("a connection to %s that is %s gives the verdict %s", (at, state, expected) => {
    expect(verdict(checkNodeReachesEndpoints(env, dataNode, reaching(at, state)))).toBe(expected);
  });

  test("without a tailnet, a connection that gets no response fails the check, since no pending tailnet policy can explain it", () => {
    const lab = { ...env, tailnet: { enabled: false as const, reason: "a container network" } };
    expect(verdict(checkNodeReachesEndpoints(lab, dataNode, reaching("100.64.0.21:8300", "silent")))).toBe("fail");
    expect(verdict(checkNodeReachesEndpoints(env, dataNode, facts({ reach: undefined })))).toBe("inconclusive");
  });

  test.each([
    ["an answer", "pass", dnsHeader(0, 1), "releases.hashicorp.com"],
    ["no answer records", "fail", dnsHeader(0, 0), "releases.hashicorp.com"],
    ["SERVFAIL", "fail", dnsHeader(2, 0), "releases.hashicorp.com"],
    ["REFUSED", "fail", dnsHeader(5, 0), "releases.hashicorp.com"],
    ["no such name, where none was meant", "pass", dnsHeader(3, 0), NONEXISTENT_DNS_NAME],
    ["no such name", "fail", dnsHeader(3, 0), "releases.hashicorp.com"],
    ["silence", "fail", [], "releases.hashicorp.com"],
    ["another's answer", "fail", [0, 0, ...dnsHeader(0, 1).slice(2)], "releases.hashicorp.com"],
  ])("a DNS resolver's response (%s) gives the verdict %s", (_what, expected, bytes, name) => {
    expect(
      verdict(checkDnsRecursors(dataNode, facts({ recursors: new Map([["100.100.100.100", bytes]]) }), name)),
    ).toBe(expected);
  });

  test("a node's public IP address must be on the allowlist of the exchange API key", () => {
    const egress = { addresses: ["198.51.100.7"], addressServices: ["https://api.ipify.org"] };
    const seen = (publicAddress: string | undefined, exitNodes?: ["witness"]): CheckOutcome =>
      checkEgressIpOnExchangeAllowlist({ ...egress, exitNodes }, dataNode, facts({ publicAddress }));
    expect(verdict(seen("198.51.100.7"))).toBe("pass");
    expect(fix(seen("203.0.113.9"))).toMatch(/at the exchange/);
    expect(fix(seen(undefined))).toMatch(/curl https:/);
    expect(fix(seen(undefined, ["witness"]))).toMatch(/gvfx-egress/);
  });

  test("resolvers that could not be queried are inconclusive", () => {
    expect(verdict(checkDnsRecursors(dataNode, facts({ recursors: undefined }), "releases.hashicorp.com"))).toBe(
      "inconclusive",
    );
  });
});

test.each<[SshFailureReason, string, RegExp]>([
  ["host-key", "fail", /ssh_host_ecdsa_key\.pub/],
  ["denied", "fail", /ssh-copy-id -p 22 deploy@100\.64\.0\.11/],
  ["unreachable", "fail", /tailscale status/],
  ["no-ssh", "inconclusive", /openssh-client/],
  ["interrupted", "inconclusive", /gvfx doctor/],
  ["other", "fail", /ssh -p 22 deploy@100\.64\.0\.11/],
])('the SSH failure reason "%s" gives the verdict %s and a matching fix', (reason, expected, way) => {
  const outcome = sshFailureOutcome(dataNode, new SshFailure(reason, "what ssh said"));
  expect(verdict(outcome)).toBe(expected);
  expect(fix(outcome)).toMatch(way);
});

test("a suggested ssh command quotes a login that the shell would change", () => {
  const outcome = sshFailureOutcome({ ...dataNode, user: "CORP\\ops$" }, new SshFailure("denied", "denied"));
  const login = "-p 22 'CORP\\ops$@100.64.0.11'";
  expect(fix(outcome)).toContain(`ssh-copy-id ${login}; then try: ssh ${login} true`);
});
