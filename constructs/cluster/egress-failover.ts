/**
 * Shell functions that keep a node's outbound traffic on a healthy Tailscale exit node. They require `$exits`,
 * `$known`, `$urls`, `$hosts` and `ensure_routing`.
 */
import { loadShellScript } from "../shell-script";

/**
 * Defines the shell function `monitor_exits`, which checks the exit node every two seconds and fails over. An exit node
 * also answers the node's DNS queries, so an unhealthy one is deselected even if there is no alternative, and a
 * candidate is pinged before it is selected.
 */
export const EGRESS_FAILOVER_FUNCTIONS = loadShellScript("constructs/cluster/egress-failover.sh");
