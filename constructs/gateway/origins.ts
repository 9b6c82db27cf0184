/**
 * HAProxy rules that stop pages on other origins from using the app through a visitor's browser
 * (docs/guides/network.md#who-can-reach-what).
 */
import { serviceName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";

/**
 * Returns the origins that may send writes: every frontend address in the environment, plus `gateway.allowedOrigins`.
 */
export function allowedOrigins({ consul, nodes, ports, lab, gateway }: Environment): string[] {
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
  const published = (lab?.published ?? [])
    .filter(({ machine, port }) => port === ports.frontend && nodes.some(({ name }) => name === machine))
    .flatMap(({ on }) => [`127.0.0.1:${on}`, `localhost:${on}`]);
  const own = [...hosts.map((host) => `${host}:${ports.frontend}`), ...published].map((host) => `http://${host}`);
  const urls = [...own, ...(gateway?.allowedOrigins ?? [])].filter((url) => URL.canParse(url));
  return [...new Set(urls.map((url) => new URL(url).origin))];
}

const REFUSAL_BODY = JSON.stringify({
  error:
    "The gateway refuses writes from this page, because its origin is not on the list. " +
    "Fix: if it is your frontend, add its origin to gateway.allowedOrigins in the environment file, and deploy app.",
});

/**
 * Returns the origin rules for every gateway port. The Origin header is compared with an allowlist instead of Host,
 * because DNS rebinding can make the two match. A request without Origin is not a browser write, and passes unchanged.
 */
export function originRules(env: Environment): string[] {
  return [
    ...allowedOrigins(env).map((origin) => `  acl listed_origin req.fhdr(origin) -i -m str ${origin}`),
    `  acl has_origin req.fhdr_cnt(origin) gt 0`,
    `  http-request set-var(txn.foreign) bool(1) if has_origin !listed_origin || { req.fhdr_cnt(origin) gt 1 }`,
    `  acl foreign_origin var(txn.foreign) -m found`,
    `  http-request return status 403 content-type application/json string '${REFUSAL_BODY}' if foreign_origin !safe_method`,
    `  # The app allows any origin to read its responses, and its frontend adds the API token.`,
    `  http-response del-header access-control-allow-origin if foreign_origin`,
  ];
}

/** Prevents clickjacking: forbids pages on other origins from embedding the app in a frame. */
export const FRAME_ANCESTORS_RULE = `  http-response add-header content-security-policy "frame-ancestors 'self'"`;

/** @deprecated Use {@link FRAME_ANCESTORS_RULE}. */
export { FRAME_ANCESTORS_RULE as FRAME_RULE };
