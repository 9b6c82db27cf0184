/** Evaluates the platform's own grants and tests. */
import type { TailnetPolicy } from "./policy";

export const CONNECTION = /^(tcp|udp):(\d{1,5})(?:-(\d{1,5}))?$/;
export const TARGET = /^(?<host>[^\s/*]+):(?<port>\d{1,5})$/;

/** Whether any grant lets `src` open a connection to a port of `dst`, one of a device's tags. */
export function mayReach(
  policy: Pick<TailnetPolicy, "grants">,
  src: string,
  dst: string,
  proto: "tcp" | "udp",
  port: number,
): boolean {
  return policy.grants.some(
    (grant) =>
      grant.src.includes(src) && grant.dst.includes(dst) && grant.ip.some((entry) => admits(entry, proto, port)),
  );
}

export function admits(entry: string, proto: string, port: number): boolean {
  const match = CONNECTION.exec(entry);
  return match !== null && match[1] === proto && Number(match[2]) <= port && port <= Number(match[3] ?? match[2]);
}

export function hostOf(target: string): string {
  return TARGET.exec(target)?.groups?.host ?? target;
}

export function portOf(target: string): number {
  return Number(TARGET.exec(target)?.groups?.port);
}

/** Every name by which a grant reaches a device that carries `tag`. */
export function namesOfDevices(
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
