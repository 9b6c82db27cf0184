#!/bin/sh
# The port guard, which runs on every node as root. It drops packets for the platform's ports and containers unless they
# come from the tailnet, the node or its containers. Usage: gvfx-port-guard install | keep | check | remove
# Terraform interpolates this script, so it must not put braces around a variable name.
# shellcheck disable=SC2034 # port-guard-rules.sh, inserted below, reads the variables.
set -u
export LC_ALL=C
PATH=$PATH:/usr/sbin:/sbin
name=@@NAME@@
address=@@ADDRESS@@
known_ports=@@PORTS@@
ssh_port=@@SSH_PORT@@
task_bridges=@@TASK_BRIDGES@@
namespace=@@NAMESPACE@@
nomad_secrets=@@NOMAD_SECRETS@@
# Its first line names the backend and the address families. The others are the rules, as listed after the last write.
record=/run/$name.rules
backend='' families=ip listed='' written='' containers='' named_bridges='' registered=''
@@FUNCTIONS@@

# Asks Docker for its containers, and for its bridges if $1 is yes. After a failure, the previous answers stay.
ask_docker() {
  # Connecting to the socket of a stopped Docker would start it.
  systemctl is-active --quiet docker || return 0
  # shellcheck disable=SC2016 # These are Go's variables.
  template='{{$own := false}}{{range .Config.Env}}{{if eq . "NOMAD_NAMESPACE='$namespace'"}}{{$own = true}}{{end}}{{end}}
{{if $own}}{{range $port, $all := .HostConfig.PortBindings}}{{range $all}}port {{$port}} {{.HostPort}}
{{end}}{{end}}{{else}}{{range .NetworkSettings.Networks}}foreign {{.IPAddress}} {{.GlobalIPv6Address}}
{{end}}{{end}}'
  if [ -n "$task_bridges" ]; then
    ids=$(timeout 5 docker ps --all --quiet --filter status=created --filter status=running --filter status=paused) || return
    # shellcheck disable=SC2086 # One argument per container.
    answer=$([ -z "$ids" ] || timeout 5 docker container inspect --format "$template" $ids 2>/dev/null) || return
    containers=$answer
  fi
  [ "$1" = yes ] || return 0
  ids=$(timeout 5 docker network ls --quiet --filter driver=bridge) || return
  # shellcheck disable=SC2086 # One argument per network.
  answer=$([ -z "$ids" ] || timeout 5 docker network inspect --format '{{index .Options "com.docker.network.bridge.name"}}' $ids) || return
  named_bridges=$answer
}

find_holder() { ip -o -4 address show to "$address" | awk '{ print $2 }'; }

# Finds the interfaces that may reach the ports, and what to guard. It fails if Docker did not answer.
survey() {
  bridges=$(for it in /sys/class/net/*/bridge; do echo "$it"; done | cut -d / -f 5 | grep -xE '[A-Za-z0-9_.-]+')
  # The names that Docker, Nomad and Podman give their bridges. Any other bridge may be the LAN's, unless Docker made it.
  usual='docker0|docker_gwbridge|@@EGRESS_BRIDGE@@|br-[0-9a-f]{12}|nomad|(cni-)?podman[0-9]+'
  ask_docker "$(printf %s "$bridges" | grep -qvxE "$usual" && echo yes)"
  answered=$?
  holder=$(find_holder)
  # shellcheck disable=SC2086 # One line per name.
  interfaces=$({
    printf '%s\n' lo tailscale0 $holder $task_bridges
    for it in $bridges; do
      # A Docker network can be made on the LAN's own bridge.
      set -- /sys/class/net/"$it"/lower_*/device
      [ -e "$1" ] || echo "$it"
    done | grep -xE "$usual$(printf '|%s' $named_bridges)"
  } | sort -u)
  subnets=$(for it in $task_bridges; do ip -o address show dev "$it" scope global 2>/dev/null; done | awk '{ print $4 }')
  foreign=$(echo "$containers" | awk '$1 == "foreign" { print $2; print $3 }' | grep -xE '[0-9a-f.:]*[.:][0-9a-f]+' | sort -u)
  # A job may publish a port that foundation has not delivered yet.
  ports="$known_ports $(echo "$containers" | awk -v known="$known_ports" '
    BEGIN { count = split(known, ranges, " ") }
    $1 == "port" && $2 ~ /\/(tcp|udp)$/ && $3 ~ /^[0-9]+$/ {
      sub(/.*\//, "", $2)
      for (i = 1; i <= count; i++) {
        last = split(ranges[i], range, /[:-]/)
        if (range[1] == $2 && $3 + 0 >= range[2] + 0 && $3 + 0 <= range[last] + 0) next
      }
      print $2 ":" $3
    }' | sort -u)"
  return $answered
}

# write_rules BACKEND: replaces the rules in one transaction, and records them.
write_rules() {
  case $subnets in *:*) families='ip ip6' ;; esac
  "$1_write" && now=$("$1_list") || return
  # A flush between the write and the listing must not become the record.
  case $now in *drop* | *DROP*) ;; *) return 1 ;; esac
  backend=$1 listed=$now written="$interfaces $ports $subnets $foreign"
  printf '%s\n' "$backend $families" "$listed" >"$record.new" && mv -f "$record.new" "$record"
}

# nft is preferred: no tool that reloads or flushes iptables touches a table of another name.
install_rules() {
  if command -v nft >/dev/null && write_rules nft; then
    iptables_remove 2>/dev/null
  elif command -v iptables >/dev/null && write_rules iptables; then
    nft_remove 2>/dev/null
  else
    echo "Neither nft nor iptables could install the rules, so the LAN can reach the platform's ports. Fix: apt-get install nftables" >&2
    return 1
  fi
  return 0
}

in_force() { [ -n "$backend" ] && now=$("$backend"_list 2>/dev/null) && [ "$now" = "$listed" ]; }

read_token() { token=$(sed -n 's/.*"token": "\([^"]*\)".*/\1/p' "$nomad_secrets" 2>/dev/null); }

# consul PATH BODY: sends a PUT to the node's Consul agent. The token must not appear among the arguments.
consul() {
  printf 'header = "X-Consul-Token: %s"\n' "$token" |
    curl --silent --fail --max-time 2 --noproxy '*' --config - --output /dev/null --request PUT --data "$2" "http://127.0.0.1:@@CONSUL_PORT@@/v1/agent/$1"
}

# report passing|critical: updates the Consul check from which the guardian pages. It turns critical without updates.
report() {
  read_token || return 0
  # Consul keeps the token of a registration, so a new token needs a new one.
  [ "$registered" = "$token" ] || consul service/register "{\"Name\":\"$name\",\"Check\":{\"TTL\":\"60s\"}}" || return 0
  registered=$token
  consul "check/update/service:$name" "{\"Status\":\"$1\"}" || registered=''
}

# Each pass costs one listing. A survey follows when an interface comes or goes, as it does with every container.
keep() {
  pass=0 due=0 links='' holder=''
  while :; do
    status=passing
    if [ -n "$backend" ] && ! in_force; then
      echo "The rules were removed or changed; restoring them"
      install_rules || status=critical
    fi
    set -- /sys/class/net/*
    if [ "$*" != "$links" ] || [ $pass -ge $due ] || { [ -z "$holder" ] && [ -n "$(find_holder)" ]; }; then
      links=$*
      if survey; then due=$((pass + 60)); else due=$((pass + 5)); fi
      [ "$written" = "$interfaces $ports $subnets $foreign" ] || install_rules || status=critical
    fi
    [ -n "$backend" ] || status=critical
    [ $status = passing ] || due=0
    [ $((pass % 10)) != 0 ] || report $status
    pass=$((pass + 1))
    sleep 1
  done
}

# Prints one line, and exits with 0 if the ports are guarded, 1 if they are not, and 2 if it cannot tell.
check() {
  [ "$(id -u)" = 0 ] || { echo "only root can read the rules"; exit 2; }
  systemctl is-active --quiet "$name" || { echo "$name.service is not running, so nothing restores its rules"; exit 1; }
  # The service may be between a write and its record.
  for pause in 0 1; do
    sleep $pause
    [ -e "$record" ] && { read -r backend families && listed=$(cat); } <"$record" && in_force &&
      { echo "the rules are in force ($backend)"; exit 0; }
  done
  echo "the rules of $name are missing or changed"
  exit 1
}

case $* in
  install) survey; install_rules ;;
  keep) keep ;;
  check) check ;;
  remove)
    systemctl disable --quiet --now "$name"
    { nft_remove; iptables_remove; } 2>/dev/null
    read_token && consul "service/deregister/$name" ''
    rm -f "$record"
    ;;
  *) echo "Usage: $name install | keep | check | remove" >&2; exit 2 ;;
esac
