/** Determines which connections the platform's tailnet grants allow, without calling Tailscale. */
import type { TailnetPolicy } from "./policy-types";

/** Matches an entry of a grant's `ip`, such as "tcp:4647" or "udp:8301-8302". */
export const PROTOCOL_PORT_PATTERN = /^(tcp|udp):(\d{1,5})(?:-(\d{1,5}))?$/;
/** Matches the `host:port` target of a policy test. */
export const HOST_PORT_PATTERN = /^(?<host>[^\s/*]+):(?<port>\d{1,5})$/;

/** Returns whether any tailnet grant lets `src` connect to the given protocol and port of the tag `dst`. */
export function mayReach(
  policy: Pick<TailnetPolicy, "grants">,
  src: string,
  dst: string,
  proto: "tcp" | "udp",
  port: number,
): boolean {
  return policy.grants.some(
    (grant) =>
      grant.src.includes(src) &&
      grant.dst.includes(dst) &&
      grant.ip.some((entry) => coversProtocolAndPort(entry, proto, port)),
  );
}

/** Returns whether an entry of a grant's `ip` covers the protocol and port. */
export function coversProtocolAndPort(entry: string, proto: string, port: number): boolean {
  const match = PROTOCOL_PORT_PATTERN.exec(entry);
  return match !== null && match[1] === proto && Number(match[2]) <= port && port <= Number(match[3] ?? match[2]);
}

/** Returns the host of a policy test's `host:port` target. */
export function hostOf(target: string): string {
  return HOST_PORT_PATTERN.exec(target)?.groups?.host ?? target;
}

/** Returns the port of a policy test's `host:port` target. */
export function portOf(target: string): number {
  return Number(HOST_PORT_PATTERN.exec(target)?.groups?.port);
}

/**
 * Lists every selector by which a tailnet grant can match a device that has `tag`. In each entry, `way` is one of the
 * device's tags or its address, and `name` is the device's name.
 */
export function listDeviceSelectors(
  { devices }: Pick<TailnetPolicy, "devices">,
  tag: string,
): { way: string; name: string }[] {
  const carriers = devices.filter((device) => device.tags.includes(tag));
  return carriers.length > 0
    ? carriers.flatMap(({ name, tags, address }) =>
        [...tags, ...(address ? [address] : [])].map((way) => ({ way, name })),
      )
    : [{ way: tag, name: tag }];
}
