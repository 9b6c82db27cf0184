/**
 * Propagates the traffic, section and trading switches from Consul KV to a map file, and from there to HAProxy's admin
 * socket.
 */
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { RESUMED_HALT_RECORD_PREFIX } from "../../runtime/guardian/halt-record";
import { loadShellScript } from "../shell-script";
import { ADMIN_SOCKET_PORT, CONFIG_FILE, SWITCHES_MAP } from "./haproxy";

/**
 * Returns the Nomad template of the switches map file. If keys are missing, traffic goes to legacy, sections are
 * closed, and trading is not halted.
 */
export function switchesTemplate(namespace: string): string {
  const { traffic, sections, tradingHalt } = kvPaths(namespace);
  const notHalted = JSON.stringify(`^($|[{]${RESUMED_HALT_RECORD_PREFIX.slice(1)})`);
  return [
    `traffic {{ keyOrDefault "${traffic}" "legacy" }}`,
    `sections {{ keyOrDefault "${sections}" "closed" }}`,
    `trading {{ if keyOrDefault "${tradingHalt}" "" | trimSpace | regexMatch ${notHalted} }}open{{ else }}halted{{ end }}`,
    "",
  ].join("\n");
}

/** Maximum delay until HAProxy applies a change of the map file, which gateway.sh polls five times a second. */
export const SWITCH_SKEW = Duration.seconds(1);

/**
 * Number of consecutive failed attempts to apply the switches before HAProxy is restarted. HAProxy reads the map file
 * at startup, so this limits how long a node can keep a stale switch.
 */
export const MAX_FAILED_POLLS = 10;

/** The gateway's main process, which runs HAProxy and keeps its switches in sync with the map file. */
export const GATEWAY_SCRIPT = loadShellScript("constructs/gateway/gateway.sh", {
  CONFIG_FILE,
  SWITCHES_MAP,
  ADMIN_SOCKET_PORT,
  MAX_FAILURES: MAX_FAILED_POLLS,
});

/** @deprecated Use {@link MAX_FAILED_POLLS}. */
export const LOOKS_BEFORE_RESTART = MAX_FAILED_POLLS;
