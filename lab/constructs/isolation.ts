/**
 * Routes inside the lab's machines that confine traffic to the container network. Without them, a packet for a denied
 * tailnet address would follow the host's routes, which on an operator's laptop lead to the real tailnet and the real
 * exchange.
 *
 * An internal Docker network could not publish ports, and the lab must not change the host's firewall.
 */
import { containerAddress } from "./names";
import type { Lab } from "../environments/schema";

/**
 * Placeholder address whose last octet is that of the Docker network's gateway. `containerAddress` converts it to the
 * gateway's real address.
 */
const ENGINE_GATEWAY = "0.0.0.1";
const REPLY_TABLE = 100;

/**
 * Shell commands that replace a machine's default route before its programs start.
 * @param published the machine's published ports
 */
export function isolationScript(lab: Lab, address: string, published: readonly { readonly port: number }[]): string {
  const { tailnetAddress, publicAddress } = lab.exchange;
  const isExchange = address === tailnetAddress;
  return [
    "set -e",
    // If a machine has a default route, it points to the mock exchange's machine, which simulates the internet.
    lab.tailnet && publicAddress && !isExchange
      ? `ip route replace default via ${containerAddress(lab, tailnetAddress)}`
      : "ip route replace unreachable default",
    "ip route replace unreachable 100.64.0.0/10",
    ...(publicAddress && isExchange ? [`ip address replace ${publicAddress}/32 dev lo`] : []),
    ...(published.length > 0 ? routeReplies(lab, published) : []),
    "",
  ].join("\n");
}

/**
 * Returns commands that route only the replies from published ports through the Docker network's gateway. When Docker
 * runs in a virtual machine, it may forward those ports from an address outside the network.
 */
function routeReplies(lab: Lab, published: readonly { readonly port: number }[]): string[] {
  return [
    `ip route replace default via ${containerAddress(lab, ENGINE_GATEWAY)} table ${REPLY_TABLE}`,
    "ip rule add pref 6000 lookup main suppress_prefixlength 0",
    ...published.map(({ port }) => `ip rule add pref 6001 ipproto 6 sport ${port} lookup ${REPLY_TABLE}`),
  ];
}

/**
 * Returns a dummy upstream DNS server for the lab's containers. It answers no query with an address, so a container can
 * resolve only the names in its Docker network, and none on the internet.
 */
export function isolatedResolver(lab: Lab): string {
  return containerAddress(lab, lab.existing?.releases ?? lab.exchange.tailnetAddress);
}
