# shellcheck shell=sh
# Part of the apply script, run on a node as root: waits for the platform's jobs after a restart. A node has no Nomad
# token, so it reads Consul. It counts the whole cluster, because a job may move, and an election affects every node.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# healthy_replicas SERVICE: prints the number of a service's healthy instances. Fails if Consul does not respond.
healthy_replicas() {
  sed -n 's/.*"token": "\([^"]*\)".*/header = "X-Consul-Token: \1"/p' "$(staged "$nomad_secrets")" |
    curl --silent --fail --max-time 4 --noproxy '*' --output "$work/instances" --config - \
      "http://127.0.0.1:$consul_http_port/v1/health/service/$1?passing" 2>/dev/null || return
  grep -o "\"Service\": *\"$1\"" "$work/instances" | grep -c . || true
}

# Records what is healthy before the first change. A job that is down already must not block the deploy that fixes it.
count_replicas() {
  for service in $platform_services; do
    count=$(healthy_replicas "$service") ||
      { say "cannot read $service from Consul, so it does not wait for all jobs" >&2; break; }
    [ "$count" = 0 ] || echo "$service $count"
  done >"$work/replicas"
}

# Waits until every service has as many healthy instances as before.
await_replicas() {
  deadline=$(($(date +%s) + settle_wait))
  while :; do
    missing=$(while read -r service wanted; do
      count=$(healthy_replicas "$service") || count=0
      [ "$count" -ge "$wanted" ] || printf ' %s (%s of %s)' "$service" "$count" "$wanted"
    done <"$work/replicas")
    [ -n "$missing" ] || return 0
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail "these services have not recovered within $settle_wait s:$missing. No further node was touched. \
Fix: find the cause with gvfx why, and deploy foundation again once gvfx status is healthy"
    notice "waits for:$missing"
    sleep "$poll"
  done
}
