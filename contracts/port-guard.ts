/**
 * Name of the service that limits the platform's ports to the tailnet, the node and its containers. It names the
 * program, its systemd unit, its nftables table or iptables chain, and the Consul service in which it reports.
 */
export const PORT_GUARD_SERVICE = "gvfx-port-guard";
