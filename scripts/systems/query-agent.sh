# shellcheck shell=sh
# Functions that query the HTTP API of a Consul or Nomad agent. They run on a node, over SSH.
# get KEY URL: prints `KEY <status> <base64 body>`. The token reaches curl on standard input, since every user can see
# arguments. Certificates are not verified, because their CA is not known yet; each URL is local or on the tailnet.
get() {
  out=$(printf 'header = "%s: %s"\n' "$header" "$token" |
    curl -q -sk -K - --noproxy '*' --connect-timeout 2 -m 10 -w '\n%{http_code}' "$2") || return 1
  status=$(printf '%s\n' "$out" | tail -n 1)
  # A TLS port answers a plain HTTP request with 400.
  [ "$status" != 400 ] || return 1
  echo "$1 $status $(printf '%s\n' "$out" | sed '$d' | base64 | tr -d '\n')"
}
# agent NAME HEADER TOKEN PATH URL...: prints /v1/agent/self and PATH from the first URL that responds.
agent() {
  name=$1 header=$2 token=$3 path=$4; shift 4
  for url; do
    if get "$name-self" "$url/v1/agent/self"; then get "$name-cluster" "$url$path"; return 0; fi
  done
}
