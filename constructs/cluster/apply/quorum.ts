/**
 * Shell functions that check the Nomad cluster's health and wait for it. They use only Nomad endpoints that need no ACL
 * token.
 */
import { loadShellScript } from "../../shell-script";

/**
 * Defines the shell functions that guard quorum around a restart. Requires `$address`, `$http_port`, `$rpc_port`,
 * `$servers` (the server count), `others` (a function that prints "NAME ADDRESS" lines), `$ca`, `$poll`, `$peer_wait`,
 * `$settle_wait`, `$answer_wait`, `$consul_wait`, `$consul_http_port`, `$nomad_service`, `$nomad_secrets`, `say` and
 * `fail`.
 */
export const QUORUM_CHECK_FUNCTIONS = loadShellScript("constructs/cluster/apply/quorum.sh");
