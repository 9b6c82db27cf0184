# shellcheck shell=sh
# Part of the egress script, run on an app node as root: monitors the exit node and fails over to another.
# shellcheck disable=SC2154 # egress-client.sh sets the variables.

use_exit() { tailscale set --exit-node="$1" --exit-node-allow-lan-access 2>/dev/null; }
use_no_exit() { tailscale set --exit-node= --exit-node-allow-lan-access=false; }
pings() { tailscale ping --c 1 --timeout 2s --until-direct=false "$1" >/dev/null 2>&1; }

resolves() {
  for host in $hosts $hosts; do timeout 3 getent ahostsv4 "$host" >/dev/null && return; done
}

# query_services [CURL OPTION...]: prints one line for each address service that responds: the public address, or
# "-" for any other response, such as a 429 or a maintenance page.
query_services() {
  for url in $urls; do
    (
      body=$(curl -4 --silent --fail --max-time 2 --noproxy '*' "$@" "$url")
      case $? in
        0) printf '%s' "$body" | tr -d '[:space:]' | grep -Ex '([0-9]{1,3}\.){3}[0-9]{1,3}' || echo - ;;
        22) echo - ;;
      esac
    ) &
  done
  wait
}

# check_dns EXIT: fails if names resolve without the exit node but not with it. That test interrupts egress, so it
# runs once per DNS outage.
check_dns() {
  if resolves; then dns_outage=; return 0; fi
  [ -z "$dns_outage" ] || return 0
  why="resolves no names"
  use_no_exit
  if resolves; then return 1; fi
  dns_outage=yes
  use_exit "$1"
}

# Fails if the exit node has no internet access or an unlisted public address. A fault of the address services
# themselves does not fail the check.
check_address() {
  answers=$(query_services --interface tailscale0)
  if [ -z "$answers" ]; then
    why="does not reach the internet"
    [ -z "$(query_services)" ]
    return
  fi
  votes=0
  for answer in $answers; do
    case " $known " in
      *" $answer "*) votes=$((votes + 1)) ;;
      *) [ "$answer" = - ] || { votes=$((votes - 1)); why="has the public address $answer, which is not in egress.addresses"; } ;;
    esac
  done
  [ "$votes" -ge 0 ]
}

check_exit() { check_dns "$1" && { check_address || check_address; }; }

# Checks the current exit node. The address services belong to third parties, so they are queried only every
# 30 seconds, and after a lost ping.
check_current() {
  why="is unreachable"
  pings "$current" || [ -n "$(query_services --interface tailscale0)" ] || pings "$current" || return 1
  [ $((round % 15)) -ne 0 ] || check_exit "$current"
}

# try_exit EXIT: selects an exit node and checks it. On failure, $why is the reason.
try_exit() {
  why="is unreachable"
  pings "$1" || return 1
  why="is not an exit node of this tailnet"
  use_exit "$1" || return 1
  tried=yes
  sleep 1
  check_exit "$1"
}

# select_exit FAILED: selects the first healthy exit node other than FAILED, or none.
select_exit() {
  current='' tried=''
  for exit in $exits; do
    [ "$exit" != "$1" ] || continue
    if try_exit "$exit"; then
      current=$exit backoff=1 reported=
      echo "$faults""Using exit node $current"
      return
    fi
    faults="$faults$exit $why. "
  done
  use_no_exit
  [ -n "$reported" ] || echo "$faults""No exit node is healthy: traffic to the exchange is blocked"
  reported=yes
  # Trying a reachable but broken exit node disrupts DNS, so those attempts back off to one per minute.
  [ -z "$tried" ] || { retry_at=$((round + backoff)); backoff=$((backoff < 16 ? backoff * 2 : 30)); }
}

monitor_exits() {
  current='' reported='' dns_outage='' round=0 retry_at=0 backoff=1
  while :; do
    ensure_routing
    faults=
    if [ -z "$current" ]; then
      [ "$round" -lt "$retry_at" ] || select_exit ""
    elif ! check_current; then
      faults="$current $why. "
      use_no_exit
      select_exit "$current"
    fi
    round=$((round + 1))
    sleep 2
  done
}
