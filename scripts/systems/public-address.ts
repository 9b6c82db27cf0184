/** Determines a machine's public IP address from the responses of the lookup services in `egress.addressServices`. */
import { isIPv4 } from "node:net";

/** Returns the IPv4 address that most responses contain. Ignores other responses, such as a maintenance page. */
export function selectMostReportedIpAddress(responses: readonly string[]): string | undefined {
  const addresses = responses.map((response) => response.trim()).filter((response) => isIPv4(response));
  const votes = (address: string): number => addresses.filter((other) => other === address).length;
  return [...addresses].sort((a, b) => votes(b) - votes(a))[0];
}
