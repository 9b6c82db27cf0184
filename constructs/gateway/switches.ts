/**
 * Propagates the traffic, section and trading switches from Consul KV to a map file, and from there to HAProxy's admin
 * socket.
 */
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { RESUMED_PREFIX } from "../../runtime/guardian/halt-record.mjs";
import { ADMIN_SOCKET_PORT, CONFIG_FILE, SWITCHES_MAP } from "./haproxy";

/**
 * Returns the Nomad template of the switches map file. If keys are missing, traffic goes to legacy, sections are
 * closed, and trading is not halted.
 */
export function switchesTemplate(namespace: string): string {
  const { traffic, sections, tradingHalt } = kvPaths(namespace);
  const notHalted = JSON.stringify(`^($|[{]${RESUMED_PREFIX.slice(1)})`);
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
export const LOOKS_BEFORE_RESTART = 10;

/** The gateway's main process, which runs HAProxy and keeps its switches in sync with the map file. */
export const GATEWAY_SCRIPT = `#!/bin/bash
set -uo pipefail
child=""
stopping=""
stop() {
  stopping=$1
  if [ -n "$child" ]; then kill -s "$1" "$child" 2>/dev/null; fi
}
trap 'stop USR1' USR1
trap 'stop TERM' TERM INT

haproxy -db -f ${CONFIG_FILE} &
child=$!
# A signal that came before HAProxy was there.
if [ -n "$stopping" ]; then stop "$stopping"; fi
# A command to an admin socket that has just closed fails; it must not end the gateway.
trap '' PIPE

# Sends one command to the admin socket and puts the answer in $answer. Only builtins: a signal waits for one second at most.
ask() {
  answer=""
  { exec 3<>/dev/tcp/127.0.0.1/${ADMIN_SOCKET_PORT}; } 2>/dev/null || return 1
  printf '%s\\n' "$1" >&3
  IFS= read -r -d "" -t 1 answer <&3
  local status=$?
  exec 3>&-
  # Above 128: no end of the answer within the second.
  [ "$status" -le 128 ]
}

refused=""
apply_switches() {
  local key value now
  ask "show map ${SWITCHES_MAP}" || return 1
  now=$answer
  while read -r key value; do
    if [ -z "$key" ] || [[ $now == *" $key $value"$'\\n'* ]]; then continue; fi
    # It becomes part of a command.
    if [[ ! $value =~ ^[a-z]+$ ]]; then
      if [ "$refused" != "$value" ]; then echo "gateway: $key is unchanged: '$value' is not one word; write the Consul key again" >&2; fi
      refused=$value
      continue
    fi
    ask "set map ${SWITCHES_MAP} $key $value" || return 1
    if [ -n "\${answer//[[:space:]]/}" ]; then
      echo "gateway: HAProxy rejected $key $value: $answer" >&2
      return 1
    fi
    echo "gateway: $key is now $value"
  done <${SWITCHES_MAP}
}

failed=0
applied=""
looked=""
while kill -0 "$child" 2>/dev/null; do
  wanted=""
  IFS= read -r -d "" wanted <${SWITCHES_MAP}
  if [ -z "$stopping" ] && { [ "$wanted" != "$applied" ] || [ "$SECONDS" != "$looked" ]; }; then
    applied=$wanted
    looked=$SECONDS
    if apply_switches; then failed=0; else failed=$((failed + 1)); fi
    if [ "$failed" -ge ${LOOKS_BEFORE_RESTART} ]; then
      echo "gateway: HAProxy has not responded on its admin socket ${LOOKS_BEFORE_RESTART} times and may hold an old switch: restarting it" >&2
      stop KILL
    fi
  fi
  sleep 0.2 &
  wait -n
done
wait "$child"
`;
