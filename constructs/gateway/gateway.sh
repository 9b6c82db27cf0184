#!/bin/bash
# The gateway task's main process. It runs HAProxy, and syncs HAProxy's switches with the map file whenever the file
# changes, and also once a second. Unlike a script that runs once per change, this recovers from a failed attempt.
# It uses the admin socket instead of a reload, because a reload fails some of the requests in flight.
#
# SIGUSR1 drains: HAProxy stops accepting connections, and the script exits when HAProxy does.
# SIGTERM and SIGINT stop it without draining. The script exits with HAProxy's status.
set -uo pipefail
child=""
stopping=""

# stop SIGNAL: forwards a signal to HAProxy, and records that the gateway is stopping.
stop() {
  stopping=$1
  if [ -n "$child" ]; then kill -s "$1" "$child" 2>/dev/null; fi
}
trap 'stop USR1' USR1
trap 'stop TERM' TERM INT

haproxy -db -f @@CONFIG_FILE@@ &
child=$!
# Forward a signal that arrived before HAProxy was started.
if [ -n "$stopping" ]; then stop "$stopping"; fi
# Writing to an admin socket that has just closed must not kill the gateway.
trap '' PIPE

# ask COMMAND: sends a command to the admin socket, and stores the response in $answer.
# It uses only builtins, so it delays a signal by at most one second.
ask() {
  answer=""
  { exec 3<>/dev/tcp/127.0.0.1/@@ADMIN_SOCKET_PORT@@; } 2>/dev/null || return 1
  printf '%s\n' "$1" >&3
  IFS= read -r -d "" -t 1 answer <&3
  local status=$?
  exec 3>&-
  # A status above 128 means that the read timed out.
  [ "$status" -le 128 ]
}

refused=""

# Sets each switch whose value in HAProxy differs from the map file.
apply_switches() {
  local key value now
  ask "show map @@SWITCHES_MAP@@" || return 1
  now=$answer
  while read -r key value; do
    if [ -z "$key" ] || [[ $now == *" $key $value"$'\n'* ]]; then continue; fi
    # Accept only a single word, because the value becomes part of an admin command.
    if [[ ! $value =~ ^[a-z]+$ ]]; then
      if [ "$refused" != "$value" ]; then echo "gateway: $key is unchanged: '$value' is not one word; write the Consul key again" >&2; fi
      refused=$value
      continue
    fi
    ask "set map @@SWITCHES_MAP@@ $key $value" || return 1
    if [ -n "${answer//[[:space:]]/}" ]; then
      echo "gateway: HAProxy rejected $key $value: $answer" >&2
      return 1
    fi
    echo "gateway: $key is now $value"
  done <@@SWITCHES_MAP@@
}

# pause SECONDS: waits in the foreground. On a busy node, `wait -n` can miss a background sleep's exit.
# Reading an empty pipe starts no process. Before bash 5.2, its timeout depends on a signal that can be lost.
if ((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 502)) && { exec 4<> <(:); } 2>/dev/null; then
  pause() { read -r -t "$1" -u 4; }
else
  pause() { sleep "$1"; }
fi

failed=0
applied=""
looked=""
while kill -0 "$child" 2>/dev/null; do
  wanted=""
  IFS= read -r -d "" wanted <@@SWITCHES_MAP@@
  if [ -z "$stopping" ] && { [ "$wanted" != "$applied" ] || [ "$SECONDS" != "$looked" ]; }; then
    applied=$wanted
    looked=$SECONDS
    if apply_switches; then failed=0; else failed=$((failed + 1)); fi
    # shellcheck disable=SC2170 # The placeholder becomes a number.
    if [ "$failed" -ge @@MAX_FAILURES@@ ]; then
      echo "gateway: HAProxy has not responded on its admin socket @@MAX_FAILURES@@ times and may hold an old switch: restarting it" >&2
      stop KILL
    fi
  fi
  pause 0.2
done
wait "$child"
