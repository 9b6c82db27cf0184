/**
 * Reads the settings of the operator's existing Consul agent. Runs on the agent's node, because the agent's API may
 * listen only on loopback.
 */
import { z } from "zod";
import { loadShellScript } from "../../../../constructs/shell-script";
import { CLUSTER_PORTS as P, PLATFORM_SERVICES } from "../../../../contracts/services";
import { quoteShellWord } from "../../../../contracts/shell";
import { parseJson } from "../../../command/json";
import type { ListeningSocket } from "../probe/facts";
import { ParsedProbeOutput } from "../probe/lines";
import type { ProbedNode } from "../probe/plan";
import { encodeDnsQuery } from "../probe/script";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../probe/markers";

const addressListSchema = z.array(z.string());

/** Schema of a Consul agent's effective configuration (`DebugConfig` of /v1/agent/self), with secrets redacted. */
const configSchema = z.object({
  NodeName: z.string(),
  Datacenter: z.string(),
  Version: z.string(),
  ServerMode: z.boolean(),
  DevMode: z.boolean(),
  ACLsEnabled: z.boolean(),
  ACLResolverSettings: z.object({ ACLDefaultPolicy: z.string(), ACLDownPolicy: z.string() }),
  ACLTokens: z.object({ EnablePersistence: z.boolean() }),
  HTTPAddrs: addressListSchema,
  HTTPPort: z.number(),
  DNSAddrs: addressListSchema,
  DNSPort: z.number(),
  DNSDomain: z.string(),
  DNSAltDomain: z.string(),
  DNSRecursors: addressListSchema,
  LeaveOnTerm: z.boolean(),
  SkipLeaveOnInt: z.boolean(),
  ConsulRaftHeartbeatTimeout: z.string(),
  SessionTTLMin: z.string(),
  Telemetry: z.object({ PrometheusOpts: z.object({ Expiration: z.string() }) }),
});
export type ConsulAgentRuntimeConfig = z.output<typeof configSchema>;

export type ConsulAgentTokenRole = "agent" | "dns";

export interface ConsulAgentProcess {
  /** The Consul agent's last `-config-dir` argument. Files in that folder override those in earlier ones. */
  readonly configDir: string | undefined;
  readonly configFiles: readonly string[];
  /** Names of the Consul agent's command-line flags, which override every configuration file. */
  readonly flags: readonly string[];
  readonly executable: string;
  readonly unit: string | undefined;
  /** Whether ExecStop in the agent's systemd unit runs `consul leave`. */
  readonly leavesOnStop: boolean;
  readonly mayBindDnsPort: boolean;
  /** Whether CAP_NET_BIND_SERVICE is in the process's bounding set. */
  readonly mayGainCapability: boolean;
}

export interface InspectedConsulAgent {
  readonly state: "readable";
  readonly config: ConsulAgentRuntimeConfig;
  readonly process: ConsulAgentProcess;
  /**
   * The Consul agent's token roles ("agent", "dns") whose token has the required permissions and survives a restart.
   */
  readonly storedTokens: readonly ConsulAgentTokenRole[];
  /** Header bytes of the DNS response to a query for the `consul` service, by `host:port`. */
  readonly dnsAnswers: ReadonlyMap<string, readonly number[]>;
}

export type ConsulAgentInspectionResult = InspectedConsulAgent | { readonly state: "absent" | "no-api" | "denied" };

/** Runs a script as root on the node, and returns its output. */
type NodeScriptRunner = (script: string) => Promise<string[]>;

interface AgentInspectionOptions {
  readonly node: Pick<ProbedNode, "name" | "address">;
  readonly domain: string;
  /** The Consul names of the environment's `services`. @default none */
  readonly services?: readonly string[];
  readonly listeners: readonly ListeningSocket[];
  readonly token: string | undefined;
}

const NON_HTTP_PORTS: readonly number[] = [
  P.consulRpc,
  P.consulSerfLan,
  P.consulSerfWan,
  P.consulGrpc,
  P.consulGrpcTls,
  P.consulDns,
  P.dns,
];
const NON_DNS_PORTS: readonly number[] = [P.consulSerfLan, P.consulSerfWan];

/**
 * Reads the configuration, process details and token state of a node's Consul agent.
 * @throws SshFailure, IncompleteProbeOutput, or ZodError if the agent's settings have an unknown format
 */
export async function readConsulAgent(
  run: NodeScriptRunner,
  query: AgentInspectionOptions,
): Promise<ConsulAgentInspectionResult> {
  const listeners = query.listeners.filter(({ program }) => program === "consul");
  if (listeners.length === 0) return { state: "absent" };
  const facts = new ParsedProbeOutput(await run(agentScript({ ...query, listeners })));
  const status = facts.one("status");
  if (status === "403") return { state: "denied" };
  if (status !== "200") return { state: "no-api" };
  const self = z.object({ DebugConfig: configSchema }).parse(parseJson(facts.one("self") ?? ""));
  return {
    state: "readable",
    config: self.DebugConfig,
    process: {
      configDir: facts.all("config_dir").at(-1),
      configFiles: facts.all("config_file"),
      flags: facts.all("flag"),
      executable: facts.one("executable") ?? "",
      unit: facts.one("unit") || undefined,
      leavesOnStop: facts.one("leaves_on_stop") === "yes",
      mayBindDnsPort: hasNetBindCapability(facts.one("CapEff")) || Number(facts.one("unprivileged_from")) <= P.dns,
      mayGainCapability: hasNetBindCapability(facts.one("CapBnd")),
    },
    storedTokens: facts.all("stored_token") as ConsulAgentTokenRole[],
    dnsAnswers: new Map(facts.parts("dns").map(([at, bytes]) => [at, bytes.split(" ").filter(Boolean).map(Number)])),
  };
}

/** Returns whether a hexadecimal capability set includes CAP_NET_BIND_SERVICE (bit 10). */
function hasNetBindCapability(capabilities: string | undefined): boolean {
  return (Number.parseInt((capabilities ?? "0").slice(-4), 16) & (1 << 10)) !== 0;
}

function agentScript({ node, domain, services = [], listeners, token }: AgentInspectionOptions): string {
  const endpoints = (protocol: string, except: readonly number[]): string[] =>
    listeners
      .filter((listener) => listener.protocol === protocol && !except.includes(listener.port))
      .flatMap(({ address, port }) =>
        (["*", "[::]"].includes(address) ? ["127.0.0.1", node.address] : [address]).map((host) => `${host}:${port}`),
      );
  const rights = (...wanted: readonly (readonly [string, string, string])[]): string =>
    JSON.stringify(wanted.map(([Resource, Segment, Access]) => ({ Resource, Segment, Access })));
  const settings = {
    begin: PROBE_BEGIN_MARKER,
    end: PROBE_END_MARKER,
    pid: `${listeners[0].pid ?? ""}`,
    token: token ?? "",
    http_endpoints: endpoints("tcp", NON_HTTP_PORTS).join(" "),
    dns_endpoints: endpoints("udp", NON_DNS_PORTS).join(" "),
    dns_question: encodeDnsQuery(`consul.service.${domain}`),
    agent_rights: rights(["node", node.name, "write"]),
    dns_rights: rights(
      ["node", node.name, "read"],
      ...[...PLATFORM_SERVICES, ...services].map((s) => ["service", s, "read"] as const),
    ),
  };
  return [
    ...Object.entries(settings).map(([name, value]) => `${name}=${quoteShellWord(value)}`),
    AGENT_PROBE_BODY,
  ].join("\n");
}

/** The body of the shell script that inspects the Consul agent. `agentScript` prepends its variables. */
const AGENT_PROBE_BODY = loadShellScript("scripts/health/doctor/existing-consul/agent.sh");
