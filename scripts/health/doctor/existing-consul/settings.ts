/**
 * Finds the settings that the platform needs and the operator's Consul agent lacks. Each is explained in
 * docs/guides/adopt.md#consul-on-the-same-machines.
 */
import { CLUSTER_PORTS } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import type { ProbedNode } from "../probe/plan";
import type { ConsulAgentRuntimeConfig, InspectedConsulAgent } from "./agent";

type SettingValue = string | number | boolean | readonly string[];
/** Consul settings by HCL path, such as `acl.enabled`. */
export type ConsulAgentSettings = Readonly<Record<string, SettingValue>>;

type Node = Pick<ProbedNode, "name" | "address" | "role">;

const WILDCARDS = ["0.0.0.0", "[::]"];
/**
 * Length of a Consul election in heartbeat timeouts: a follower notices a lost leader within two, and the vote may take
 * a third.
 */
const TIMEOUTS_PER_ELECTION = 3;

export function findMissingConsulAgentSettings(
  env: Environment,
  node: Node,
  { config, storedTokens }: InspectedConsulAgent,
): ConsulAgentSettings {
  const { ACLDefaultPolicy, ACLDownPolicy } = config.ACLResolverSettings;
  const needsTokens = !isAclDefaultDeny(config) || storedTokens.length < 2;
  const multiplier = maxRaftMultiplier(env);
  const hosts = ["127.0.0.1", node.address];
  const scraped = env.metrics !== undefined && node.role === "app";
  const settings: readonly (readonly [path: string, value: SettingValue, missing: boolean])[] = [
    ["node_name", node.name, config.NodeName !== node.name],
    ["recursors", env.consul.recursors, config.DNSRecursors.length === 0],
    ["leave_on_terminate", false, config.LeaveOnTerm],
    ["skip_leave_on_interrupt", true, !config.SkipLeaveOnInt],
    [
      "session_ttl_min",
      `${env.lease.ttl}`,
      config.ServerMode && parseGoDurationSeconds(config.SessionTTLMin) > env.lease.ttl.seconds,
    ],
    ["acl.enabled", true, !config.ACLsEnabled],
    ["acl.default_policy", "deny", ACLDefaultPolicy !== "deny"],
    ["acl.down_policy", "extend-cache", ACLDownPolicy === "allow"],
    ["acl.enable_token_persistence", true, needsTokens && !config.ACLTokens.EnablePersistence],
    ["ports.http", CLUSTER_PORTS.consulHttp, config.HTTPPort !== CLUSTER_PORTS.consulHttp],
    ["ports.dns", CLUSTER_PORTS.dns, config.DNSPort !== CLUSTER_PORTS.dns],
    // Consul's Raft heartbeat timeout is `raft_multiplier` times one second.
    [
      "performance.raft_multiplier",
      multiplier,
      config.ServerMode && parseGoDurationSeconds(config.ConsulRaftHeartbeatTimeout) > multiplier,
    ],
    [
      "telemetry.prometheus_retention_time",
      "1m",
      scraped && parseGoDurationSeconds(config.Telemetry.PrometheusOpts.Expiration) === 0,
    ],
  ];
  const http = listenAddresses(config.HTTPAddrs, hosts, true);
  // Keep the Consul agent's wildcard DNS listen address only if it already serves port 53 with recursors. Otherwise,
  // moving it to port 53 would collide with systemd-resolved, and adding recursors would create an open resolver.
  const dnsStays = config.DNSPort === CLUSTER_PORTS.dns && config.DNSRecursors.length > 0;
  const dns = listenAddresses(config.DNSAddrs, hosts, dnsStays);
  return {
    ...Object.fromEntries(settings.filter(([, , missing]) => missing).map(([path, value]) => [path, value])),
    ...(http ? { "addresses.http": http } : {}),
    ...(dns ? { "addresses.dns": dns } : {}),
  };
}

export function isAclDefaultDeny({ ACLsEnabled, ACLResolverSettings }: ConsulAgentRuntimeConfig): boolean {
  return ACLsEnabled && ACLResolverSettings.ACLDefaultPolicy === "deny";
}

/**
 * Returns the largest `raft_multiplier` at which a Consul leader election finishes before the trading worker is stopped
 * for failing to renew its lease (a Consul lock).
 */
function maxRaftMultiplier({ lease }: Pick<Environment, "lease">): number {
  const tolerated = lease.terminateAfter.seconds - lease.requestTimeout.seconds;
  return Math.max(1, Math.floor(tolerated / TIMEOUTS_PER_ELECTION));
}

/** Returns the agent's current listen addresses plus the wanted ones, or undefined if no change is needed. */
function listenAddresses(
  urls: readonly string[],
  wanted: readonly string[],
  keepWildcard: boolean,
): string | undefined {
  const present = urls.map((url) => /^(?:tcp|udp):\/\/(.+):\d+$/.exec(url)?.[1] ?? url);
  const wildcard = present.some((host) => WILDCARDS.includes(host));
  if (wildcard ? keepWildcard : wanted.every((host) => present.includes(host))) return undefined;
  const kept = present.filter((host) => !WILDCARDS.includes(host)).map((host) => host.replace(/^\[(.*)\]$/, "$1"));
  return [...new Set([...kept, ...wanted])].join(" ");
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { h: 3_600, m: 60, s: 1, ms: 0.001 };

/** Parses a Go duration, such as "1m30s". */
function parseGoDurationSeconds(duration: string): number {
  const parts = [...duration.matchAll(/([\d.]+)(ms|h|m|s)/g)];
  return parts.reduce((sum, [, amount, unit]) => sum + Number(amount) * UNIT_SECONDS[unit], 0);
}

export function formatHcl(settings: ConsulAgentSettings): string[] {
  const entries = Object.entries(settings).map(([path, value]) => {
    const [key, block] = path.split(".").reverse();
    return { block, line: `${key} = ${JSON.stringify(value)}` };
  });
  return [...new Set(entries.map(({ block }) => block))].flatMap((block) => {
    const lines = entries.filter((entry) => entry.block === block).map(({ line }) => line);
    return block === undefined ? lines : [`${block} {`, ...lines.map((line) => `  ${line}`), "}"];
  });
}
