/** Tests IP addresses against CIDR ranges. */
import { BlockList, isIP } from "node:net";

/**
 * Returns whether an address is in a range of its own family. A host name or a malformed range never matches.
 * @param range IPv4 or IPv6, with or without a prefix length
 */
export function isInRange(address: string, range: string): boolean {
  const [, base = range, length] = /^(.+)\/(\d+)$/.exec(range) ?? [];
  const [family, bits] = isIP(base) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  if (!isIP(base) || isIP(address) !== isIP(base) || Number(length) > bits) return false;
  const list = new BlockList();
  list.addSubnet(base, Number(length ?? bits), family);
  return list.check(address, family);
}

/**
 * Returns whether an address is in the tailnet range, 100.64.0.0/10.
 * @param address with or without a prefix length
 */
export function isTailnetAddress(address: string): boolean {
  return isInRange(address.split("/")[0], "100.64.0.0/10");
}
