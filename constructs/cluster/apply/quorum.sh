# shellcheck shell=sh
# Part of the apply script, run on a node as root: checks and waits for the Nomad cluster's health.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

get() {
  # Tailnet addresses bypass any proxy. A server that needs more than four seconds counts as unhealthy.
  curl --silent --fail --max-time 4 --noproxy '*' --cacert "$ca" "$@" 2>/dev/null
}

# Logs a message, unless it repeats the previous one.
notice() {
  [ "$*" != "$noticed" ] || return 0
  noticed=$*
  say "$*"
}
noticed=

# voters ADDRESS: prints the number of servers in that server's Raft configuration. With "stale", the server
# responds even without a leader.
voters() {
  get "https://$1:$http_port/v1/status/peers?stale" | tr ',' '\n' | grep -c ":$rpc_port" || true
}

# Succeeds if any server has a Raft configuration. There is none before the first election, and it persists through
# every later outage.
formed() {
  [ "$(voters "$address")" -eq 0 ] || return 0
  others | while read -r _ at; do
    [ "$(voters "$at")" -eq 0 ] || exit 1
  done && return 1
  return 0
}

# Succeeds if the local server has a Raft configuration. Checks three times, so that a busy server is not
# mistaken for one that is down.
serves() {
  [ "$(voters "$address")" -eq 0 ] || return 0
  sleep "$poll"
  [ "$(voters "$address")" -eq 0 ] || return 0
  sleep "$poll"
  [ "$(voters "$address")" -ne 0 ]
}

# Prints why the local server's certificate is rejected, if it is: "foreign" if another CA issued it, or "invalid" if
# this cluster's CA did, as when it has expired. Its peers reject an invalid certificate too.
certificate_fault() {
  error=$(curl --silent --show-error --max-time 4 --noproxy '*' --cacert "$ca" --output /dev/null "https://$address:$http_port/v1/status/peers?stale" 2>&1) && return 0
  [ $? = 60 ] || return 0
  # curl has one exit status for both. OpenSSL checks the issuer before the dates. With another TLS library's
  # wording, the installed CA decides.
  case $(printf '%s\n' "$error" | head -n 1) in
    *issuer* | *self?signed* | *signature* | *signer*) echo foreign ;;
    *'certificate has expired'*) echo invalid ;;
    *) if shares_ca "$(installed_ca)" "$(cat "$ca")"; then echo invalid; else echo foreign; fi ;;
  esac
}

# Prints why the cluster cannot currently tolerate the loss of a server, or nothing if it can.
shortage() {
  leader=$(get "https://$address:$http_port/v1/status/leader" | tr -d '"')
  case $leader in
    *:*) ;;
    *)
      printf 'this server has no leader'
      return
      ;;
  esac
  missing=$(others | while read -r peer at; do
    get --output /dev/null "https://$at:$http_port/v1/agent/health?type=server" || printf ' %s (%s)' "$peer" "$at"
  done)
  if [ -n "$missing" ]; then
    printf 'not healthy:%s' "$missing"
    return
  fi
  count=$(voters "$address")
  if [ "$count" -ne "$servers" ]; then
    printf 'the Raft configuration has %s servers instead of %s' "$count" "$servers"
    return
  fi
  # A server that has just joined is healthy before it is a voter. The leader's autopilot metrics show the
  # difference, and need no token.
  tolerance=$(get "https://$(printf '%s' "$leader" | cut -d : -f 1):$http_port/v1/metrics?format=prometheus" | sed -n 's/^nomad_nomad_autopilot_failure_tolerance //p')
  case $tolerance in
    [1-9]*) ;;
    *) printf 'the leader (%s) does not count enough healthy voters yet' "$leader" ;;
  esac
}

# Waits until the cluster can tolerate a restart of the local server.
await_spare() {
  deadline=$(($(date +%s) + peer_wait))
  while :; do
    problem=$(shortage)
    [ -n "$problem" ] || return 0
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail "not restarted, because for $peer_wait s: $problem. Without this server too the cluster could have no \
quorum and would stop. The old configuration keeps running here, and no further node was touched. \
On a server that is not healthy: systemctl status nomad; journalctl -u nomad -n 50; and when it is stopped: \
systemctl start nomad. To deliver the bundle to a reinstalled server: terraform -chdir=cdktf.out/stacks/foundation \
apply -replace=<its start step, see: terraform state list | grep start>. Then deploy foundation again"
    notice "waits: $problem"
    sleep "$poll"
  done
}

# Waits until the local agent responds, with or without a leader.
await_answer() {
  deadline=$(($(date +%s) + answer_wait))
  until get --output /dev/null "https://$address:$http_port/v1/status/peers?stale"; do
    systemctl is-active --quiet nomad ||
      fail "Nomad stopped right after it started; no further node was touched. On this node: \
journalctl -u nomad -n 50. Then deploy foundation again"
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail "Nomad runs, but for $answer_wait s it has not answered on https://$address:$http_port; \
no further node was touched. On this node: journalctl -u nomad -n 50. Usual causes: another program has the port, \
or the certificate lacks $address. Then deploy foundation again"
    sleep "$poll"
  done
}

# await_whole SECONDS: waits until all servers have been continuously healthy for SECONDS. Runs after a restart,
# and at the end of every turn.
await_whole() {
  deadline=$(($(date +%s) + settle_wait + $1))
  since=
  while :; do
    if get --output /dev/null "https://$address:$http_port/v1/agent/health"; then problem=$(shortage); else problem='the agent here is not healthy'; fi
    now=$(date +%s)
    if [ -z "$problem" ]; then
      [ -n "$since" ] || since=$now
      [ $((now - since)) -lt "$1" ] || return 0
    else
      since=
      [ "$now" -lt "$deadline" ] ||
        fail "for $settle_wait s: $problem. No further node was touched. On this node: journalctl -u nomad -n 50; \
nomad server members (with NOMAD_ADDR=https://$address:$http_port NOMAD_CACERT=$ca_file and an operator's token). \
Remove a permanently lost server with: nomad operator raft remove-peer -peer-id=PEER_ID. Then deploy foundation again"
      notice "waits: $problem"
    fi
    sleep "$poll"
  done
}

# Waits until this server is healthy in Consul under the service name from which Vault and Consul fetch the workload
# identity keys (JWKS). Both fetch them as soon as the cluster is up, and store nothing after a failed attempt.
await_registered() {
  deadline=$(($(date +%s) + consul_wait))
  until sed -n 's/.*"token": "\([^"]*\)".*/header = "X-Consul-Token: \1"/p' "$nomad_secrets" |
    curl --silent --fail --max-time 4 --noproxy '*' --output /dev/null --config - "http://127.0.0.1:$consul_http_port/v1/agent/health/service/name/$nomad_service" 2>/dev/null; do
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail "for $consul_wait s Consul has not counted this Nomad server as healthy, \
so Vault and Consul could not fetch the keys of workload identities. No further node was touched. On this node: \
journalctl -u consul -n 50; journalctl -u nomad -n 50. Usual cause: the Consul token of the node's Nomad agent was \
deleted. Then deploy foundation again"
    notice "waits for Consul to find Nomad healthy"
    sleep "$poll"
  done
}
