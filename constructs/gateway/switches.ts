/**
 * Propagates the gateway's run-time flags (switches) from Consul KV to a map file, and from there to HAProxy. They
 * select where traffic goes, whether the web pages for gold and crypto trading are accessible, and whether trading is
 * halted.
 */
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { TRADING_RESUMED_JSON_PREFIX } from "../../runtime/guardian/halt-record";
import { loadShellScript } from "../shell-script";
import { ADMIN_SOCKET_PORT, CONFIG_FILE, SWITCHES_MAP } from "./haproxy";

/**
 * Returns the Nomad template that renders the gateway's Consul keys as an HAProxy map file. If keys are missing,
 * traffic goes to the legacy host, the web pages for gold and crypto trading are blocked, and trading is not halted.
 */
export function switchesTemplate(namespace: string): string {
  const { traffic, sections, tradingHalt } = kvPaths(namespace);
  const notHalted = JSON.stringify(`^($|[{]${TRADING_RESUMED_JSON_PREFIX.slice(1)})`);
  return [
    `traffic {{ keyOrDefault "${traffic}" "legacy" }}`,
    `sections {{ keyOrDefault "${sections}" "closed" }}`,
    `trading {{ if keyOrDefault "${tradingHalt}" "" | trimSpace | regexMatch ${notHalted} }}open{{ else }}halted{{ end }}`,
    "",
  ].join("\n");
}

/** Maximum delay until HAProxy applies a change of the map file, which gateway.sh polls five times a second. */
export const MAX_MAP_UPDATE_DELAY = Duration.seconds(1);

/**
 * Number of consecutive failed attempts to update HAProxy's map through the admin socket before HAProxy is restarted.
 * HAProxy reads the map file at startup, so this limits how long a node can route by stale values.
 */
export const MAX_FAILED_POLLS = 10;

/** The gateway's entrypoint script, which runs HAProxy and applies each change of the map file to it. */
export const GATEWAY_SCRIPT = loadShellScript("constructs/gateway/gateway.sh", {
  CONFIG_FILE,
  SWITCHES_MAP,
  ADMIN_SOCKET_PORT,
  MAX_FAILURES: MAX_FAILED_POLLS,
});
