/**
 * Doctor's requirements for an existing Consul agent. The agent is a double, with the values of a real /v1/agent/self.
 */
import { Duration } from "../../../contracts/units";
import { parseEnvironment } from "../../../environments/parse";
import { checkConsulAgentSettings, checkConsulAgentTokens } from "../../../scripts/health/doctor/checks/node-consul";
import type {
  ConsulAgentRuntimeConfig,
  ConsulAgentProcess,
  InspectedConsulAgent,
} from "../../../scripts/health/doctor/existing-consul/agent";
import { buildSettingsFixCommands } from "../../../scripts/health/doctor/existing-consul/fix";
import {
  findMissingConsulAgentSettings,
  type ConsulAgentSettings,
} from "../../../scripts/health/doctor/existing-consul/settings";
import { colocated } from "../../environments/support/colocated";

const env = parseEnvironment("production", colocated);
const node = { name: "server-1", address: "100.64.0.11", role: "app" } as const;

function agent(
  config: Partial<ConsulAgentRuntimeConfig> = {},
  process: Partial<ConsulAgentProcess> = {},
): InspectedConsulAgent {
  return {
    state: "readable",
    config: {
      NodeName: "server-1",
      Datacenter: "dc1",
      Version: "1.21.4",
      ServerMode: true,
      DevMode: false,
      ACLsEnabled: true,
      ACLResolverSettings: { ACLDefaultPolicy: "deny", ACLDownPolicy: "extend-cache" },
      ACLTokens: { EnablePersistence: false },
      HTTPAddrs: ["tcp://0.0.0.0:8500"],
      HTTPPort: 8500,
      DNSAddrs: ["tcp://127.0.0.1:53", "tcp://100.64.0.11:53", "udp://127.0.0.1:53", "udp://100.64.0.11:53"],
      DNSPort: 53,
      DNSDomain: "consul.",
      DNSAltDomain: "",
      DNSRecursors: ["192.0.2.53"],
      LeaveOnTerm: false,
      SkipLeaveOnInt: true,
      ConsulRaftHeartbeatTimeout: "1s",
      SessionTTLMin: "10s",
      Telemetry: { PrometheusOpts: { Expiration: "1m0s" } },
      ...config,
    },
    process: {
      configDir: "/etc/consul.d/",
      configFiles: ["/etc/consul.d//consul.hcl"],
      flags: ["config-dir"],
      executable: "/usr/bin/consul",
      unit: "consul.service",
      leavesOnStop: false,
      mayBindDnsPort: true,
      mayGainCapability: true,
      ...process,
    },
    storedTokens: ["agent", "dns"],
    dnsAnswers: new Map(),
  };
}

const BOTH = "127.0.0.1 100.64.0.11";

test.each<[string, Partial<ConsulAgentRuntimeConfig>, ConsulAgentSettings]>([
  ["has everything", {}, {}],
  [
    "is a default client",
    { ServerMode: false, LeaveOnTerm: true, SkipLeaveOnInt: false, ConsulRaftHeartbeatTimeout: "5s" },
    { leave_on_terminate: false, skip_leave_on_interrupt: true },
  ],
  ["speaks HTTPS only", { HTTPAddrs: [], HTTPPort: -1 }, { "ports.http": 8500, "addresses.http": BOTH }],
  [
    "has other listeners",
    { HTTPAddrs: ["unix:///run/consul.sock", "tcp://[::1]:8500"] },
    { "addresses.http": `unix:///run/consul.sock ::1 ${BOTH}` },
  ],
  [
    "would become an open resolver",
    { DNSAddrs: ["udp://0.0.0.0:8600"], DNSPort: 8600 },
    { "ports.dns": 53, "addresses.dns": BOTH },
  ],
  ["refuses the lease's TTL", { SessionTTLMin: "1m0s" }, { session_ttl_min: "10s" }],
  ["elects slowly", { ConsulRaftHeartbeatTimeout: "5s" }, { "performance.raft_multiplier": 1 }],
])("doctor lists the missing settings of an existing Consul agent that %s", (_what, config, settings) => {
  expect(findMissingConsulAgentSettings(env, node, agent(config))).toEqual(settings);
});

test("a Consul agent with a 5 s Raft heartbeat timeout needs no change if the worker lease's terminateAfter is raised to 18 s", () => {
  const patient = { ...env, lease: { ...env.lease, terminateAfter: Duration.seconds(18) } };
  expect(findMissingConsulAgentSettings(patient, node, agent({ ConsulRaftHeartbeatTimeout: "5s" }))).toEqual({});
});

test("the fix commands overwrite no file, and add the missing systemd unit settings", () => {
  const process = { mayBindDnsPort: false, leavesOnStop: true, flags: ["dns-port"] };
  const existing = agent({ DNSPort: 8600 }, { ...process, configFiles: ["/etc/consul.d/zz-gvfx-1.hcl"] });
  expect(buildSettingsFixCommands(existing, { "ports.dns": 53 }).join("\n"))
    .toBe(`# Clients of DNS port 8600 must move to port 53.
# Remove -dns-port from the agent's command line: flags override files.
sudo install -D -m 0644 /dev/stdin '/etc/consul.d/zz-gvfx-2.hcl' <<'EOF'
ports {
  dns = 53
}
EOF
sudo mkdir -p /etc/systemd/system/consul.service.d
sudo tee -a /etc/systemd/system/consul.service.d/zz-gvfx.conf >/dev/null <<'EOF'
[Service]
AmbientCapabilities=CAP_NET_BIND_SERVICE
ExecStop=
EOF
sudo systemctl daemon-reload
sudo systemctl restart consul.service
timeout 120 sh -c 'until curl http://127.0.0.1:8500/v1/status/leader -sf --noproxy 127.0.0.1 | grep :; do sleep 1; done'`);
});

test.each<[Partial<ConsulAgentRuntimeConfig>, RegExp]>([
  [{ Datacenter: "home" }, /consul\.datacenter to "home"/],
  [{ DNSDomain: "lan." }, /consul\.domain to "lan"/],
  [{ Version: "1.16.6" }, /Upgrade/],
  [{ DevMode: true }, /without -dev/],
])("an agent with %j gets a specific fix, because added settings cannot correct it", (config, fix) => {
  expect(checkConsulAgentSettings(env, node, agent(config))).toMatchObject({ fix: expect.stringMatching(fix) });
});

test("if a Consul agent has its agent token but no DNS token, the fix sets only the DNS token", () => {
  const outcome = checkConsulAgentTokens(node, { ...agent(), storedTokens: ["agent"] });
  expect(JSON.stringify(outcome).match(/set-agent-token \w+/g)).toEqual(["set-agent-token dns"]);
});
