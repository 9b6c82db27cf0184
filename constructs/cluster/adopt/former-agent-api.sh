# shellcheck shell=sh
# Functions that query the API of the Nomad agent to be adopted (the former agent). They run on a node as root.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# flatten [PATH]: converts pretty-printed JSON to PATH=VALUE lines. With PATH, prints that object's members instead.
# shellcheck disable=SC2120 # Other fragments pass PATH.
flatten() {
  awk -v wanted="$*" '
    { line = $0; sub(/^ +/, "", line); sub(/,$/, "", line) }
    line == "]" || line == "}" { if (depth-- == inside) inside = 0; else if (inside) print; next }
    {
      if (inside) print
      if (match(line, /^"[^"]*": /)) { key = substr(line, 2, RLENGTH - 4); line = substr(line, RLENGTH + 1) } else key = count[depth]++
      path = (depth > 1 ? prefix[depth] "." : "") key
      if (line == "{" || line == "[") { prefix[++depth] = path; count[depth] = 0; if (depth > 1 && path == wanted) inside = depth }
      else if (wanted == "") { gsub(/^"|"$/, "", line); print path "=" line }
    }'
}

# values FLAT PATTERN: prints the values in flattened JSON whose path matches PATTERN.
values() {
  printf '%s\n' "$1" | sed -n "s/^$2=//p"
}

# rows FLAT FIELD...: prints one line of fields for each element of a flattened list.
rows() {
  flat=$1
  shift
  printf '%s\n' "$flat" | awk -v fields="$*" '
    match($0, /^[0-9]+\.[A-Za-z]+=/) { cell[substr($0, 1, RLENGTH - 1)] = substr($0, RLENGTH + 1); last = $0 + 1 }
    END {
      n = split(fields, field, " ")
      for (i = 0; i < int(last); i++) for (f = 1; f <= n; f++) printf "%s%s", cell[i "." field[f]], (f < n ? " " : "\n")
    }'
}

# api PATH [CURL OPTION...]: sends a request to the former agent.
api() {
  request=$1
  shift
  curl --silent --fail --max-time 60 --noproxy '*' "$@" "$api_url$request" </dev/null
}

# Finds the former agent's API, and sets $api_url, $self_json and $self. On failure, $refusal is the agent's HTTP
# status, or 000 without a response.
read_agent() {
  refusal=000
  for host in 127.0.0.1 "$address"; do
    api_url=http://$host:@@HTTP_PORT@@
    if self_json=$(api '/v1/agent/self?pretty'); then
      self=$(printf '%s\n' "$self_json" | flatten)
      return 0
    fi
    [ "$refusal" != 000 ] || refusal=$(api /v1/agent/self --output /dev/null --dump-header - | sed -n 's/^HTTP[^ ]* \([0-9]*\).*/\1/p' | grep .) || refusal=000
  done
  return 1
}

# setting PATTERN: prints the matching values of the former agent's running configuration.
setting() { values "$self" "config\.$1"; }
former_version() { values "$self" 'member\.Tags\.build'; }
former_name() { values "$self" 'member\.Name' | sed "s/\.$region\$//"; }
former_unit() { ps -o unit= -p "$former" | tr -d ' '; }
config_files() { setting 'Files\.[0-9]*' | sed "s|^[^/]|$(readlink "/proc/$former/cwd" 2>/dev/null)/&|"; }

any_server_switched() {
  for peer in $server_addresses; do
    # Only tests whether the peer uses TLS: no credentials are sent, and the response is discarded.
    ! curl --silent --insecure --max-time 4 --noproxy '*' --output /dev/null "https://$peer:@@HTTP_PORT@@/v1/status/peers?stale" </dev/null || return 0
  done
  return 1
}

# Succeeds if a switch has begun. The former cluster may then have no leader, so it cannot be inspected.
under_way() {
  [ -e "$kept/ready" ] && { [ -e "$kept/switching" ] || any_server_switched; }
}
