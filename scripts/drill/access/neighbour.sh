# shellcheck shell=sh
# Acts as a machine on this node's LAN that routes the node's addresses through it. Runs as root, and prints
# `name=value` facts. The neighbour is an unnamed network namespace behind a veth pair.
# neighbour.ts prepends the settings:
# shellcheck disable=SC2154

export LC_ALL=C
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin
link=gvfx-lan0
link_mac=02:67:76:66:78:01

give_up() {
  printf 'problem=%s\n%s\n' "$(printf '%s' "$1" | tr '\n' ' ')" "$end"
  exit 0
}
must() { said=$("$@" 2>&1) || give_up "$*: $said"; }
as_neighbour() { nsenter --net="/proc/$holder/ns/net" "$@"; }

# connect ADDRESS:PORT [PREFIX...]: prints the result of a TCP connection attempt.
connect() {
  to=$1
  shift
  # "trying" tells a dropped packet from a busy node that has not even started bash.
  said=$("$@" timeout 4 bash -c 'echo trying; exec 3<>"/dev/tcp/${0%:*}/${0#*:}"' "$to" 2>&1)
  case $?:$said in
    0:*) echo open ;;
    *"Connection refused"* | *"No route to host"*) echo refused ;;
    124:trying) echo dropped ;;
    *) echo unknown ;;
  esac
}

# sockets ADDRESS: turns the output of `ss -Hlnt` into ADDRESS:PORT, without the sockets on loopback.
sockets() {
  awk -v any="$1" '{
    host = port = $4; sub(/(%[^:]*)?:[0-9]+$/, "", host); sub(/.*:/, "", port); gsub(/^\[::ffff:|\]$/, "", host)
    if (host == "*" || host == "0.0.0.0" || host == "[::") host = any
    if (host ~ /^[0-9.]+$/ && host !~ /^127\./) print host ":" port
  }'
}

# Prints each ADDRESS:PORT of the platform. The list comes from what runs, so it also has a port that the rules omit.
list_targets() {
  ss -Hlntp | grep -E "users:\(\(\"($agents)\"" | sockets "$address"
  [ -n "$namespace" ] || return 0
  containers=$(timeout 20 docker ps --quiet) || return 1
  [ -n "$containers" ] || return 0
  # A container that has ended since `docker ps` fails the command, but the others are printed.
  # shellcheck disable=SC2086
  timeout 20 docker inspect --format '{{range .Config.Env}}{{if eq . "NOMAD_NAMESPACE='"$namespace"'"}}
{{- $.State.Pid}} {{range $.NetworkSettings.Networks}}{{.IPAddress}},{{end}}
{{- range $port, $all := $.NetworkSettings.Ports}}{{range $all}} {{$port}}={{.HostIp}}:{{.HostPort}}{{end}}{{end}}
{{- end}}{{end}}' $containers >"$work/containers" 2>/dev/null
  [ $? -ne 124 ] && [ -s "$work/containers" ] || return 1
  grep . "$work/containers" | while read -r pid addresses published; do
    printf '%s\n' "$published" | tr ' ' '\n' | sed -n 's|.*/tcp=|- - - |p' | sockets "$address"
    for own in $(printf '%s' "$addresses" | tr ',' ' '); do
      nsenter --net="/proc/$pid/ns/net" ss -Hlnt 2>/dev/null | sockets "$own"
    done
  done
}

# The kernel removes the namespace, the link and its route when the holder ends, so a killed drill leaves nothing.
create_neighbour() {
  ip link delete "$link" 2>/dev/null
  # These addresses are reserved for documentation (RFC 5737). Skip one that is on a network of the node anyway.
  for neighbour in 198.51.100.254 203.0.113.254 192.0.2.254 ''; do
    [ -n "$neighbour" ] || give_up "no address is free for the neighbour"
    ip -4 route show table all match "$neighbour" | grep -v '^default' | grep -qE 'scope (link|host)' || break
  done
  mkfifo "$work/ready"
  unshare --net sh -c 'echo ready; exec sleep 60 >/dev/null 2>&1' >"$work/ready" 2>&1 &
  holder=$!
  read -r said <"$work/ready"
  [ "$said" = ready ] || give_up "no network namespace could be created: $said"
  must ip link add "$link" address "$link_mac" type veth peer name eth0 netns "$holder"
  # The node's end gets no address, which its programs might otherwise bind or advertise.
  must ip link set "$link" up
  must ip route add "$neighbour/32" dev "$link" src "$address"
  must as_neighbour ip address add "$neighbour/32" dev eth0
  must as_neighbour ip link set eth0 up
  must as_neighbour ip route add default via "$address" dev eth0 onlink
  must as_neighbour ip neighbour replace "$address" lladdr "$link_mac" dev eth0
}

remove_neighbour() {
  if [ -n "$holder" ]; then
    as_neighbour ip link delete eth0
    kill "$holder"
  fi 2>/dev/null
  rm -rf "$work"
}

count_resets() { awk '$1 == "Tcp:" && n++ { print $15 }' "/proc/$holder/net/snmp" 2>/dev/null; }

# The control: the neighbour resets a connection from the tailnet address, and the reset arrives over its route. The
# node connects, because a host firewall may deny every incoming connection.
require_working_route() {
  resets=$(count_resets)
  ip route get "$neighbour" | grep -q "dev $link " && [ "$(connect "$neighbour:9")" = refused ] &&
    [ "$(count_resets)" != "$resets" ] && return 0
  give_up "the neighbour's packets do not reach $address"
}

main() {
  printf '%s\n' "$begin"
  [ "$(id -u)" -eq 0 ] || give_up "the SSH user has no passwordless sudo"
  for tool in ip ss unshare nsenter timeout bash; do
    command -v "$tool" >/dev/null || give_up "$tool is not installed"
  done
  holder=
  work=$(mktemp -d) || exit 1
  trap remove_neighbour EXIT
  trap 'exit 1' HUP INT TERM PIPE
  list_targets >"$work/targets" || give_up "Docker does not list its containers"
  create_neighbour
  require_working_route
  grep -E ":($ports)\$" "$work/targets" | sort -u | {
    while read -r target; do
      # The node connects before and after, so that a restart in between is not taken for a closed port.
      echo "target=$target|$(connect "$target")|$(connect "$target" as_neighbour)|$(connect "$target")" &
    done
    wait
  }
  require_working_route
  printf '%s\n' "$end"
}
main </dev/null
