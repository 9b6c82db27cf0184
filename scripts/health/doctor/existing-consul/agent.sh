# shellcheck shell=sh
# Inspects the operator's existing Consul agent. It runs as root on the agent's node, and prints `name=value` facts.
# Tokens reach curl on standard input, so they appear in no process list. The agent's own tokens never leave the node.
# The settings are assigned by agent.ts:
# shellcheck disable=SC2154

export LC_ALL=C
say() { printf '%s=%s\n' "$1" "$2"; }

# request TOKEN CURL-ARGUMENT...: calls the agent's API.
# The peer is the agent's own socket on this machine, so its certificate is not verified.
request() {
  secret=$1
  shift
  printf 'X-Consul-Token: %s\n' "$secret" |
    curl -q --silent --globoff --insecure --noproxy '*' --max-time 4 --header @- "$@"
}

# Finds the agent's HTTP API, and sets $api, $status and $response from /v1/agent/self.
find_api() {
  for scheme in http https; do
    for endpoint in $http_endpoints; do
      api=$scheme://$endpoint
      response=$(request "$token" --write-out '\n%{http_code}' "$api/v1/agent/self")
      status=$(printf '%s\n' "$response" | sed -n '$p')
      case $status in 200 | 403) return 0 ;; esac
    done
  done
  return 1
}

# Prints the agent's command line, one argument per line, with --flag normalized to -flag.
arguments() { tr '\0' '\n' <"/proc/$pid/cmdline" | sed 's/^--/-/'; }

# Resolves each path on standard input against the agent's working directory.
absolute() {
  while IFS= read -r path; do
    case $path in /*) ;; *) path=$(readlink "/proc/$pid/cwd")/$path ;; esac
    printf '%s\n' "$path"
  done
}

# flag_values FLAG: prints each value of a command-line flag as an absolute path.
flag_values() { arguments | sed -n "s/^-$1=//p; /^-$1\$/{n;p;}" | absolute; }

# Lists the agent's config files. They are found through /proc, because the agent may run in a container.
config_files() {
  { flag_values config-file; flag_values config-dir; } | while IFS= read -r path; do
    for file in "/proc/$pid/root$path" "/proc/$pid/root$path"/*.hcl "/proc/$pid/root$path"/*.json; do
      [ ! -f "$file" ] || printf '%s\n' "$file" | sed "s|^/proc/$pid/root||"
    done
  done
}

describe_process() {
  flag_values config-dir | sed 's/^/config_dir=/'
  config_files | sed 's/^/config_file=/'
  arguments | sed -n 's/^-\([a-z-]*\)\(=.*\)*$/flag=\1/p'
  say executable "$(readlink "/proc/$pid/exe")"
  sed -n 's/^\(Cap[A-Za-z]*\):[[:space:]]*/\1=/p' "/proc/$pid/status"
  say unprivileged_from "$(cat /proc/sys/net/ipv4/ip_unprivileged_port_start 2>/dev/null || echo 1024)"
  unit=$(sed -n 's|.*/\([^/]*consul[^/]*\.service\)$|\1|p' "/proc/$pid/cgroup" | sed -n 1p)
  say unit "$unit"
  if [ -n "$unit" ] && systemctl show --property ExecStop "$unit" | grep -q 'consul leave'; then
    say leaves_on_stop yes
  fi
}

# stored_tokens KEYS: prints the tokens stored under those keys in the agent's arguments and files.
# The API hides whether a token is set, and a token set without persistence is lost at the next restart.
stored_tokens() {
  {
    arguments
    { config_files; printf '%s\n' "$data_dir/acl-tokens.json" "$data_dir/auto-config.json"; } |
      while IFS= read -r file; do
        grep -vE '^[[:space:]]*(#|//)' "/proc/$pid/root$file" 2>/dev/null
      done
  } | grep -oiE "(^|[^a-z_])($1)\"?[[:space:]]*[=:][[:space:]]*\"[0-9a-f-]{36}\"" | sed 's/"$//; s/.*"//'
}

# check_token ROLE KEYS RIGHTS: reports the role if a token stored under those keys has the given permissions.
check_token() {
  # The empty string tests the anonymous token.
  for candidate in $(stored_tokens "$2") ''; do
    case $(request "$candidate" --data "$3" "$api/v1/internal/acl/authorize" | tr -d ' \n') in
      *'"Allow":false'*) ;;
      *'"Allow":true'*) say stored_token "$1"; return 0 ;;
    esac
  done
}

# query_dns HOST:PORT: sends the DNS query, and prints the response's 12 header bytes.
query_dns() {
  say dns "$1|$(timeout 3 bash -c 'exec 3<>"/dev/udp/$0" && printf "$1" >&3 && dd bs=512 count=1 <&3' \
    "$(printf '%s' "$1" | tr : /)" "$dns_question" 2>/dev/null | od -An -v -tu1 -N12)"
}

main() {
  printf '%s\n' "$begin"
  if find_api; then say status "$status"; fi
  if [ "$status" = 200 ]; then
    self=$(printf '%s\n' "$response" | sed '$d' | tr -d '\n')
    data_dir=$(printf '%s\n' "$self" | sed -n 's/.*"DataDir": *"\([^"]*\)".*/\1/p' | absolute)
    say self "$self"
    describe_process
    check_token agent 'agent|acl_agent_token|default|acl_token' "$agent_rights"
    check_token dns 'dns|default|acl_token' "$dns_rights"
    for endpoint in $dns_endpoints; do query_dns "$endpoint"; done
  fi
  printf '%s\n' "$end"
}
main </dev/null
