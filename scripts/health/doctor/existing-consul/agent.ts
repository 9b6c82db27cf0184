/** Reads the settings of the operator's Consul agent on its node, where its API may still listen on loopback only. */
import { z } from "zod";
import { CLUSTER_PORTS as P, PLATFORM_SERVICES } from "../../../../contracts/services";
import { quoted } from "../../../../contracts/shell";
import { parseJson } from "../../../command/json";
import type { Listener } from "../probe/facts";
import { FactLines } from "../probe/lines";
import type { ProbedNode } from "../probe/plan";
import { BEGIN, dnsQuestion, END } from "../probe/script";

const addresses = z.array(z.string());

/** `DebugConfig` of /v1/agent/self: the effective configuration, with every secret hidden. */
const configSchema = z.object({
  NodeName: z.string(),
  Datacenter: z.string(),
  Version: z.string(),
  ServerMode: z.boolean(),
  DevMode: z.boolean(),
  ACLsEnabled: z.boolean(),
  ACLResolverSettings: z.object({ ACLDefaultPolicy: z.string(), ACLDownPolicy: z.string() }),
  ACLTokens: z.object({ EnablePersistence: z.boolean() }),
  HTTPAddrs: addresses,
  HTTPPort: z.number(),
  DNSAddrs: addresses,
  DNSPort: z.number(),
  DNSDomain: z.string(),
  DNSAltDomain: z.string(),
  DNSRecursors: addresses,
  LeaveOnTerm: z.boolean(),
  SkipLeaveOnInt: z.boolean(),
  ConsulRaftHeartbeatTimeout: z.string(),
  SessionTTLMin: z.string(),
  Telemetry: z.object({ PrometheusOpts: z.object({ Expiration: z.string() }) }),
});
export type AgentConfig = z.output<typeof configSchema>;

export type TokenRole = "agent" | "dns";

export interface AgentProcess {
  /** The last `-config-dir`, whose files override the others. */
  readonly configDir: string | undefined;
  readonly configFiles: readonly string[];
  /** Names of the command-line flags, which override every file. */
  readonly flags: readonly string[];
  readonly executable: string;
  readonly unit: string | undefined;
  /** Whether the unit's ExecStop runs `consul leave`. */
  readonly leavesOnStop: boolean;
  readonly mayBindDnsPort: boolean;
  /** Whether CAP_NET_BIND_SERVICE is in the process's bounding set. */
  readonly mayGainCapability: boolean;
}

export interface ReadableAgent {
  readonly state: "readable";
  readonly config: AgentConfig;
  readonly process: AgentProcess;
  /** Roles whose token has the required permissions and survives a restart. */
  readonly storedTokens: readonly TokenRole[];
  /** Header bytes of the DNS response to a query for the `consul` service, by `host:port`. */
  readonly dnsAnswers: ReadonlyMap<string, readonly number[]>;
}

export type ConsulAgent = ReadableAgent | { readonly state: "absent" | "no-api" | "denied" };

/** Runs a script as root on the node, and returns its output. */
export type RunOnNode = (script: string) => Promise<string[]>;

export interface AgentQuery {
  readonly node: Pick<ProbedNode, "name" | "address">;
  readonly domain: string;
  readonly listeners: readonly Listener[];
  readonly token: string | undefined;
}

const NOT_HTTP: readonly number[] = [
  P.consulRpc,
  P.consulSerfLan,
  P.consulSerfWan,
  P.consulGrpc,
  P.consulGrpcTls,
  P.consulDns,
  P.dns,
];
const NOT_DNS: readonly number[] = [P.consulSerfLan, P.consulSerfWan];

/**
 * Reads the configuration, process details and token state of a node's Consul agent.
 * @throws SshFailure, UnreadableFacts, or ZodError if the agent's settings have an unknown format
 */
export async function readConsulAgent(run: RunOnNode, query: AgentQuery): Promise<ConsulAgent> {
  const listeners = query.listeners.filter(({ program }) => program === "consul");
  if (listeners.length === 0) return { state: "absent" };
  const facts = new FactLines(await run(agentScript({ ...query, listeners })));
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
      mayBindDnsPort: canBind(facts.one("CapEff")) || Number(facts.one("unprivileged_from")) <= P.dns,
      mayGainCapability: canBind(facts.one("CapBnd")),
    },
    storedTokens: facts.all("stored_token") as TokenRole[],
    dnsAnswers: new Map(facts.parts("dns").map(([at, bytes]) => [at, bytes.split(" ").filter(Boolean).map(Number)])),
  };
}

/** Returns whether a hexadecimal capability set includes CAP_NET_BIND_SERVICE (bit 10). */
function canBind(capabilities: string | undefined): boolean {
  return (Number.parseInt((capabilities ?? "0").slice(-4), 16) & (1 << 10)) !== 0;
}

function agentScript({ node, domain, listeners, token }: AgentQuery): string {
  const endpoints = (protocol: string, except: readonly number[]): string[] =>
    listeners
      .filter((listener) => listener.protocol === protocol && !except.includes(listener.port))
      .flatMap(({ address, port }) =>
        (["*", "[::]"].includes(address) ? ["127.0.0.1", node.address] : [address]).map((host) => `${host}:${port}`),
      );
  const rights = (...wanted: readonly (readonly [string, string, string])[]): string =>
    JSON.stringify(wanted.map(([Resource, Segment, Access]) => ({ Resource, Segment, Access })));
  const settings = {
    begin: BEGIN,
    end: END,
    pid: `${listeners[0].pid ?? ""}`,
    token: token ?? "",
    http_endpoints: endpoints("tcp", NOT_HTTP).join(" "),
    dns_endpoints: endpoints("udp", NOT_DNS).join(" "),
    dns_question: dnsQuestion(`consul.service.${domain}`),
    agent_rights: rights(["node", node.name, "write"]),
    dns_rights: rights(["node", node.name, "read"], ...PLATFORM_SERVICES.map((s) => ["service", s, "read"] as const)),
  };
  return [...Object.entries(settings).map(([name, value]) => `${name}=${quoted(value)}`), AGENT_BODY].join("\n");
}

/** The body of the script that inspects the agent. `agentScript` prepends its variables. */
const AGENT_BODY = String.raw`
export LC_ALL=C
say() { printf '%s=%s\n' "$1" "$2"; }

# The peer is a socket of the agent on this machine, so its certificate adds nothing.
request() { # TOKEN CURL-ARGUMENTS
  secret=$1
  shift
  printf 'X-Consul-Token: %s\n' "$secret" | curl -q --silent --globoff --insecure --noproxy '*' --max-time 4 --header @- "$@"
}

find_api() {
  for scheme in http https; do
    for endpoint in $http_endpoints; do
      api=$scheme://$endpoint
      response=$(request "$token" --write-out '\n%{http_code}' "$api/v1/agent/self")
      status=$(printf '%s\n' "$response" | sed -n '$p')
      case $status in 200 | 403) return 0 ;; esac
    done
  done
  return 1
}

arguments() { tr '\0' '\n' <"/proc/$pid/cmdline" | sed 's/^--/-/'; }
absolute() { while IFS= read -r path; do case $path in /*) ;; *) path=$(readlink "/proc/$pid/cwd")/$path ;; esac; printf '%s\n' "$path"; done; }
flag_values() { arguments | sed -n "s/^-$1=//p; /^-$1\$/{n;p;}" | absolute; }

# Through /proc, because the agent may run in a container.
config_files() {
  { flag_values config-file; flag_values config-dir; } | while IFS= read -r path; do
    for file in "/proc/$pid/root$path" "/proc/$pid/root$path"/*.hcl "/proc/$pid/root$path"/*.json; do
      [ ! -f "$file" ] || printf '%s\n' "$file" | sed "s|^/proc/$pid/root||"
    done
  done
}

describe_process() {
  flag_values config-dir | sed 's/^/config_dir=/'
  config_files | sed 's/^/config_file=/'
  arguments | sed -n 's/^-\([a-z-]*\)\(=.*\)*$/flag=\1/p'
  say executable "$(readlink "/proc/$pid/exe")"
  sed -n 's/^\(Cap[A-Za-z]*\):[[:space:]]*/\1=/p' "/proc/$pid/status"
  say unprivileged_from "$(cat /proc/sys/net/ipv4/ip_unprivileged_port_start 2>/dev/null || echo 1024)"
  unit=$(sed -n 's|.*/\([^/]*consul[^/]*\.service\)$|\1|p' "/proc/$pid/cgroup" | sed -n 1p)
  say unit "$unit"
  if [ -n "$unit" ] && systemctl show --property ExecStop "$unit" | grep -q 'consul leave'; then say leaves_on_stop yes; fi
}

# The API hides whether a token is set, and one that was set without persistence is lost at the next restart.
stored_tokens() { # KEYS
  {
    arguments
    { config_files; printf '%s\n' "$data_dir/acl-tokens.json" "$data_dir/auto-config.json"; } | while IFS= read -r file; do
      grep -vE '^[[:space:]]*(#|//)' "/proc/$pid/root$file" 2>/dev/null
    done
  } | grep -oiE "(^|[^a-z_])($1)\"?[[:space:]]*[=:][[:space:]]*\"[0-9a-f-]{36}\"" | sed 's/"$//; s/.*"//'
}

check_token() { # ROLE KEYS RIGHTS
  # The empty token stands for the anonymous one.
  for candidate in $(stored_tokens "$2") ''; do
    case $(request "$candidate" --data "$3" "$api/v1/internal/acl/authorize" | tr -d ' \n') in
      *'"Allow":false'*) ;;
      *'"Allow":true'*) say stored_token "$1"; return 0 ;;
    esac
  done
}

query_dns() { # HOST:PORT
  say dns "$1|$(timeout 3 bash -c 'exec 3<>"/dev/udp/$0" && printf "$1" >&3 && dd bs=512 count=1 <&3' "$(printf '%s' "$1" | tr : /)" "$dns_question" 2>/dev/null | od -An -v -tu1 -N12)"
}

main() {
  printf '%s\n' "$begin"
  if find_api; then say status "$status"; fi
  if [ "$status" = 200 ]; then
    self=$(printf '%s\n' "$response" | sed '$d' | tr -d '\n')
    data_dir=$(printf '%s\n' "$self" | sed -n 's/.*"DataDir": *"\([^"]*\)".*/\1/p' | absolute)
    say self "$self"
    describe_process
    check_token agent 'agent|acl_agent_token|default|acl_token' "$agent_rights"
    check_token dns 'dns|default|acl_token' "$dns_rights"
    for endpoint in $dns_endpoints; do query_dns "$endpoint"; done
  fi
  printf '%s\n' "$end"
}
main </dev/null
`;
