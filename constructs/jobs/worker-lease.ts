/**
 * Adds the lease program to the worker job: a wrapper that runs the worker only while it holds a Consul lock. Nomad
 * fills in the node's name and address when it renders the program's settings (runtime/worker-lease/settings.ts).
 */
import { existsSync } from "node:fs";
import { kvPaths } from "../../contracts/kv";
import { CLUSTER_PORTS } from "../../contracts/services";
import { port } from "../../contracts/units";
import { readText } from "../../contracts/text-file";
import type { Environment } from "../../environments/schema";
import { stableJson } from "../nomad/render";
import type { TemplateSpec } from "../nomad/spec";
import { WORKER_METRICS_PORT } from "./app-environment";
import { readRuntimeProgram } from "./program";

/** Container port of the worker wrapper's /healthz, /state and /metrics. Nomad publishes it on a dynamic port. */
export const LEASE_PORT = port(9464);

export const LEASE_PROGRAM_PATH = "local/worker-lease.mjs";
export const LEASE_SETTINGS_PATH = "local/worker-lease.json";
const TOKEN_PATH = "secrets/consul-token";
const CONSUL_CA_PATH = "local/consul-ca.pem";

/** Returns the command line that runs `command` under the wrapper that holds the worker's Consul lock (lease). */
export function wrapCommandWithLease(command: readonly [string, ...string[]]): readonly [string, ...string[]] {
  return ["bun", `/${LEASE_PROGRAM_PATH}`, `/${LEASE_SETTINGS_PATH}`, "--", ...command];
}

/** Returns the settings of runtime/worker-lease, with Nomad template expressions for the node-specific values. */
export function leaseSettings(env: Environment) {
  const { lease, nomad } = env;
  const { workerOwner, workerLease } = kvPaths(nomad.namespace);
  return {
    owner: "nomad",
    keys: { owner: workerOwner, lease: workerLease },
    // A node has the same name in Consul and Nomad, because the platform configures both agents with it.
    node: "{{ env `node.unique.name` }}",
    // The node's local Consul agent, which serves plain HTTP inside the tailnet.
    agents: [`http://{{ env \`meta.tailnet_address\` }}:${CLUSTER_PORTS.consulHttp}`],
    servers: fallbackServerUrls(env),
    ...(consulCaPem(env) === undefined ? {} : { caFile: `/${CONSUL_CA_PATH}` }),
    tokenFile: `/${TOKEN_PATH}`,
    port: LEASE_PORT,
    childMetricsUrl: `http://127.0.0.1:${WORKER_METRICS_PORT}/metrics`,
    // The container's PID namespace already confines the worker's processes, so the worker's wrapper
    // (runtime/worker-lease) does not need to create one.
    containment: "container",
    // Fencing: a kernel timer kills the worker when its Consul lock (lease) expires. Setting the timer requires Bun.
    fence: "kernel-timer",
    ...(env.egress ? { egress: { addresses: env.egress.addresses, askedAt: env.egress.addressServices } } : {}),
    timing: {
      ttlMs: lease.ttl.milliseconds,
      lockDelayMs: lease.lockDelay.milliseconds,
      renewEveryMs: lease.renewEvery.milliseconds,
      requestTimeoutMs: lease.requestTimeout.milliseconds,
      terminateAfterMs: lease.terminateAfter.milliseconds,
      killAfterMs: lease.killAfter.milliseconds,
      stopGraceMs: lease.stopGrace.milliseconds,
    },
  };
}

/**
 * Returns the templates for the wrapper that holds the worker's Consul lock (lease): its code, settings and Consul
 * token, and Consul's CA certificate.
 */
export function leaseTemplates(env: Environment): TemplateSpec[] {
  const caPem = consulCaPem(env);
  return [
    { data: readRuntimeProgram("worker-lease.mjs"), destination: LEASE_PROGRAM_PATH },
    { data: `${stableJson(leaseSettings(env), 2)}\n`, destination: LEASE_SETTINGS_PATH },
    // Write a readable copy of the Consul token: Nomad's secrets/consul_token is owned by root with mode 0640, and the
    // image runs as user 1000. On the node, only root can access the directory.
    { data: "{{ env `CONSUL_HTTP_TOKEN` }}\n", destination: TOKEN_PATH, perms: "0644" },
    ...(caPem === undefined ? [] : [{ data: caPem, destination: CONSUL_CA_PATH }]),
  ];
}

/**
 * Returns the URLs of the Consul servers through which the worker's lock (lease) is kept when the local agent fails.
 * Returns none if that fallback is disabled, or if the servers use HTTPS and there is no CA to verify them.
 */
function fallbackServerUrls(env: Environment): string[] {
  const { consul, lease } = env;
  const api = new URL(consul.address);
  const https = api.protocol === "https:";
  if (!lease.fallback.enabled || (https && consulCaPem(env) === undefined)) return [];
  // Use the port of consul.address only if its host is a Consul server. Otherwise it may be a forwarded port.
  const number =
    consul.servers.includes(api.hostname) && api.port
      ? api.port
      : https
        ? CLUSTER_PORTS.consulHttps
        : CLUSTER_PORTS.consulHttp;
  return consul.servers.map((server) => `${api.protocol}//${server}:${number}`);
}

/** Returns the PEM of the Consul servers' CA, or undefined if none is configured or a sandbox has not generated it yet. */
function consulCaPem({ lease: { fallback } }: Environment): string | undefined {
  if (!fallback.enabled || !fallback.ca) return undefined;
  if ("pem" in fallback.ca) return fallback.ca.pem;
  return existsSync(fallback.ca.file) ? readText(fallback.ca.file) : undefined;
}
