/**
 * Defines the requests that an HTTP port accepts from a browser. HAProxy (constructs/gateway/origins.ts) and the
 * replicas (runtime/shared/browser-guard.ts) enforce the same policy. See docs/guides/network.md#the-origin-check.
 */

export interface BrowserPolicy {
  /** Case-insensitive regular expression for the Host header, valid in JavaScript and PCRE. */
  readonly hosts: string;
  /** Origins whose pages may send requests, in the form that a browser sends. */
  readonly origins: readonly string[];
  /** Also accepts the pages that the port itself serves, under any accepted host. @default false */
  readonly sameOrigin?: boolean;
  /** Error for a request with any other Host. */
  readonly hostRefusal: string;
  /** Error for a request with any other Origin. */
  readonly originRefusal: string;
}

/** Environment variable that passes a task's BrowserPolicy, as JSON. */
export const BROWSER_POLICY_ENV_VARIABLE = "GVFX_BROWSER_POLICY";

/** Response headers that stop other origins from framing a response, or embedding it as a script or image. */
export const EMBEDDING_HEADERS = {
  "content-security-policy": "frame-ancestors 'self'",
  "cross-origin-resource-policy": "same-origin",
} as const;

interface ConsulNames {
  readonly domain: string;
  readonly datacenter: string;
}

/**
 * Returns the pattern of the hosts that a foreign page cannot rebind: IP addresses, localhost, Consul's records and
 * `names`. Other names under the Consul domain do not match, because that domain may also be a public one.
 */
export function hostPattern(consul?: ConsulNames, names: readonly string[] = []): string {
  const literal = (name: string): string => name.replace(/\.$/, "").replace(/[^\w-]/g, "[$&]");
  const hosts = new Set([
    "[0-9]+[.][0-9]+[.][0-9]+[.][0-9]+",
    String.raw`\[[0-9a-f:.]+\]`,
    "localhost",
    ...(consul
      ? [`[a-z0-9_.-]+[.](service|node|addr)([.]${literal(consul.datacenter)})?[.]${literal(consul.domain)}`]
      : []),
    ...names.filter((name) => !name.startsWith("[")).map(literal),
  ]);
  return `^(${[...hosts].join("|")})[.]?(:[0-9]*)?$`;
}

/**
 * Returns the policy of a port that only the platform calls. It lists no node and no origin, so that changing those
 * never restarts the worker.
 */
export function internalPolicy(consul?: ConsulNames): BrowserPolicy {
  const refusal =
    "This port serves no web page and no host name of your own, so gateway.allowedOrigins does not apply to it. " +
    "Fix: request it by the node's IP address.";
  return { hosts: hostPattern(consul), origins: [], hostRefusal: refusal, originRefusal: refusal };
}
