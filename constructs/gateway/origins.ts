/**
 * The environment's hosts and origins, and the HAProxy rules that stop any other page from using a port through a
 * visitor's browser (docs/guides/network.md#the-origin-check).
 */
import { EMBEDDING_HEADERS, hostPattern, type BrowserPolicy } from "../../contracts/hosts";
import { serviceName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { findSandbox } from "../../environments/sandbox";

/**
 * Returns the origins that may use the app: every frontend address in the environment, plus `gateway.allowedOrigins`.
 */
export function allowedOrigins(env: Environment): string[] {
  const { consul, nodes, ports, gateway } = env;
  const consulNames = (name: string): string[] => [
    `${name}.${consul.domain}`,
    `${name}.${consul.datacenter}.${consul.domain}`,
  ];
  const hosts = [
    ...consulNames(`${serviceName("frontend")}.service`),
    ...nodes.flatMap(({ name, tailnetName, tailnetAddress }) => [
      tailnetName,
      // Allow the short host name as an origin too, because MagicDNS also resolves it.
      tailnetName.split(".")[0],
      tailnetAddress,
      name,
      ...consulNames(`${name}.node`),
    ]),
  ];
  const published = findSandbox(env)?.listFrontendHosts(env) ?? [];
  const own = [...hosts.map((host) => `${host}:${ports.frontend}`), ...published].map((host) => `http://${host}`);
  return normalizeOrigins([...own, ...(gateway?.allowedOrigins ?? [])]);
}

function normalizeOrigins(urls: readonly string[]): string[] {
  return [...new Set(urls.filter((url) => URL.canParse(url)).map((url) => new URL(url).origin))];
}

interface BrowserPolicyOptions {
  /** Origins whose pages may send requests. Their hosts are accepted too. @default the frontend's origins */
  readonly origins?: readonly string[];
  /** Field of the environment that adds to `origins`. @default "gateway.allowedOrigins" */
  readonly field?: string;
  /** Stack whose deploy applies the field. @default "app" */
  readonly stack?: string;
  /** Also accepts the pages that the port itself serves. @default false */
  readonly sameOrigin?: boolean;
}

/** Returns a port's policy, which accepts the hosts of `hostPattern`, of the nodes and of the origins. */
export function browserPolicy(
  env: Environment,
  {
    origins = allowedOrigins(env),
    field = "gateway.allowedOrigins",
    stack = "app",
    sameOrigin,
  }: BrowserPolicyOptions = {},
): BrowserPolicy {
  const listed = normalizeOrigins(origins);
  const nodeNames = env.nodes.flatMap(({ name, tailnetName }) => [tailnetName, tailnetName.split(".")[0], name]);
  const isBuiltIn = new RegExp(hostPattern(env.consul), "i");
  const names = [...nodeNames, ...listed.map((url) => new URL(url).hostname)].filter((name) => !isBuiltIn.test(name));
  const fix = `Fix: if it is yours, add its origin to ${field} in the environment file, and deploy ${stack}.`;
  return {
    hosts: hostPattern(env.consul, names),
    origins: listed,
    sameOrigin,
    hostRefusal: `This host name is not on the list, so a foreign page may be using it. ${fix}`,
    originRefusal: `This page may not send requests here, because its origin is not on the list. ${fix}`,
  };
}

/**
 * Returns the rules that enforce a policy. Put them before any rule that answers a request. A browser always sends
 * Host, and sends Origin with every write, WebSocket and cross-origin read, so a request without them passes.
 */
export function browserRules({ hosts, origins, sameOrigin, hostRefusal, originRefusal }: BrowserPolicy): string[] {
  const refuse = (error: string, condition: string): string =>
    `  http-request return status 403 content-type application/json string '${JSON.stringify({ error })}' if ${condition}`;
  return [
    `  acl own_host req.fhdr(host) -i -m reg '${hosts}'`,
    refuse(hostRefusal, "{ req.fhdr_cnt(host) gt 0 } !own_host || { req.fhdr_cnt(host) gt 1 }"),
    ...origins.map((origin) => `  acl on_list req.fhdr(origin) -i -m str ${origin}`),
    ...(origins.length > 0 ? [`  http-request set-var(txn.origin) req.fhdr(origin) if on_list`] : []),
    ...(sameOrigin
      ? [
          `  http-request set-var(txn.host) req.fhdr(host)`,
          `  http-request set-var(txn.origin) req.fhdr(origin) if { 'req.fhdr(origin),regsub(^https?://,),strcmp(txn.host)' eq 0 }`,
        ]
      : []),
    `  acl listed_origin var(txn.origin) -m found`,
    refuse(originRefusal, "{ req.fhdr_cnt(origin) gt 0 } !listed_origin || { req.fhdr_cnt(origin) gt 1 }"),
    `  # Servers allow any origin. A page could request a response without Origin, then read it from the browser's cache.`,
    `  http-response del-header access-control-allow-origin unless listed_origin`,
    `  http-response replace-header access-control-allow-origin .+ %[var(txn.origin)]`,
    ...Object.entries(EMBEDDING_HEADERS).map(
      ([name, value]) => `  http-response add-header ${name} "${value}" unless { res.fhdr(${name}) -m str "${value}" }`,
    ),
  ];
}

/** Returns the Host and Origin rules of every gateway port. */
export function originRules(env: Environment): string[] {
  return browserRules(browserPolicy(env));
}
