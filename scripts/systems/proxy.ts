/**
 * HTTPS_PROXY and NO_PROXY, read as Terraform reads them. The tailnet and loopback are never proxied: no proxy can
 * reach them.
 */
import { isInRange } from "../../contracts/ip-range";
import { ProblemError } from "../../contracts/problem";
import { TAILNET_CIDR } from "../../contracts/services";
import type { ProcessEnvVariables } from "../command/io";

const NEVER_PROXIED_HOSTS: readonly string[] = [TAILNET_CIDR, ".ts.net", ".consul", "localhost", "127.0.0.0/8", "::1"];

const readVariable = (variables: ProcessEnvVariables, name: string): string =>
  (variables[name] || variables[name.toLowerCase()] || "").trim();

/** Whether the URL is on the tailnet or on this machine, where plain HTTP exposes nothing. */
export function isPrivateUrl(url: URL): boolean {
  return NEVER_PROXIED_HOSTS.some((entry) => matchesEntry(url, entry));
}

/**
 * Returns the proxy to use for a URL, if any.
 * @throws ProblemError when HTTPS_PROXY applies and is not an HTTP proxy's address
 */
export function findProxy(url: URL, variables: ProcessEnvVariables = process.env): URL | undefined {
  const proxy = readVariable(variables, "HTTPS_PROXY");
  if (!proxy || url.protocol !== "https:" || isPrivateUrl(url)) return undefined;
  const exceptions = readVariable(variables, "NO_PROXY").split(/[\s,]+/);
  if (exceptions.some((entry) => matchesEntry(url, entry.toLowerCase()))) return undefined;
  const address = proxy.includes("://") ? proxy : `http://${proxy}`;
  if (/^https?:\/\//i.test(address) && URL.canParse(address)) return new URL(address);
  // The value is not shown: it may hold a password.
  throw new ProblemError(
    "invalid-proxy",
    { host: url.host },
    `HTTPS_PROXY is not an http:// or https:// address, so ${url.host} was not contacted.\n` +
      `Fix: export HTTPS_PROXY=http://HOST:PORT, or unset it`,
  );
}

/** Returns NO_PROXY for Terraform, whose providers would otherwise send tailnet requests to the proxy. */
export function buildNoProxyEnv(variables: ProcessEnvVariables = process.env): ProcessEnvVariables {
  if (!readVariable(variables, "HTTPS_PROXY") && !readVariable(variables, "HTTP_PROXY")) return {};
  const own = readVariable(variables, "NO_PROXY");
  return { NO_PROXY: [...(own ? [own] : []), ...NEVER_PROXIED_HOSTS].join(",") };
}

/**
 * Whether a URL matches a NO_PROXY entry: `*`, a CIDR range, or an address or domain with an optional port. A leading
 * dot matches subdomains only.
 */
function matchesEntry(url: URL, entry: string): boolean {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  if (entry === "*" || entry === host || isInRange(host, entry)) return true;
  const [, name, port] = /^\*?(.+?)(?::(\d+))?$/.exec(entry) ?? [];
  if (!name || (port && port !== (url.port || "443"))) return false;
  return name.startsWith(".") ? host.endsWith(name) : host === name || host.endsWith(`.${name}`);
}
