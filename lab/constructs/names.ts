/** Names and addresses of the lab's containers. */
import type { Lab } from "../environments/schema";

/** Returns a machine's container name, which is also the prefix of its volume names. */
export function containerName(machine: string): string {
  return `gvfx-lab-${machine}`;
}

/** Returns a machine's address in the container network, which has the same last octet as its tailnet address. */
export function containerAddress({ network }: Lab, tailnetAddress: string): string {
  return `${network.subnet.split(".").slice(0, 3).join(".")}.${tailnetAddress.split(".")[3]}`;
}

/**
 * Dummy tailnet address of the headscale control server, which has no real one. `containerAddress` takes only its last
 * octet, which no other machine uses, to build the server's address in the Docker network.
 */
export const HEADSCALE_DUMMY_ADDRESS = "0.0.0.5";

/** Label of a machine's container that holds its health check, as a shell command. */
export const HEALTH_CHECK_LABEL = "gvfx.health-check";
