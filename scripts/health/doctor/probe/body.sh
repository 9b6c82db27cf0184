# shellcheck shell=sh
# Body of doctor's node probe. It runs on a node over SSH, as root if sudo allows, and prints `name=value` facts.
# script.ts prepends the settings, the list functions (`tools`, `files`, ...), the ownership functions
# and docker-config.sh.
# The settings are assigned by script.ts:
# shellcheck disable=SC2154

umask 077
export LC_ALL=C
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin

# Collapses standard input to one line, without the `|` that separates the parts of a fact.
flat() { tr '\n\r\t|' '    ' | sed 's/  */ /g; s/^ //; s/ $//'; }
# say NAME VALUE: prints a fact.
say() { printf '%s=%s\n' "$1" "$2"; }
has() { command -v "$1" >/dev/null 2>&1; }
# bounded COMMAND...: runs a command with a timeout, if `timeout` is installed.
bounded() { if has timeout; then timeout "$limit" "$@"; else "$@"; fi; }
# existing PATH: prints the path, or its nearest existing ancestor.
existing() {
  at=$1
  while [ ! -e "$at" ] && [ "$at" != / ]; do at=$(dirname "$at"); done
  printf '%s\n' "$at"
}

# Measures the clock in round trips: prints a prompt, waits for a line from doctor, and prints the time.
clock() {
  sample=0
  while [ "$sample" -lt "$clock_samples" ]; do
    printf '%s\n' "$clock_question"
    IFS= read -r _ || return 0
    say clock "$(date +%s%N)"
    sample=$((sample + 1))
  done
}

machine() {
  say system "$(uname -s)"
  say architecture "$(uname -m)"
  say memory "$(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo 2>/dev/null)"
  say login "$(printf '%s' "$SUDO_USER" | grep . || id -un)"
  if [ "$(id -u)" -eq 0 ]; then say root yes; else say root no; fi
  # A container uses its host's clock, and has no time service.
  if has timedatectl && ! systemd-detect-virt --quiet --container; then
    say synchronized "$(bounded timedatectl show -p NTPSynchronized --value 2>/dev/null | flat)"
  fi
  tools | while read -r tool; do if has "$tool"; then say tool "$tool|yes"; else say tool "$tool|no"; fi; done
  if has ip; then
    ip -4 -o addr show 2>/dev/null | sed -n 's/^[0-9]*: \([^ ]*\) .*inet \([0-9.]*\).*/address=\2|\1/p'
    ip -4 route show default 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/uplink=\1/p'
  fi
}

# program NAME: prints the version of a program's running service, which may be older than its file. Without one, prints
# that of the program on PATH or in the folder where the rollout installs it.
program() {
  running=/proc/$(bounded systemctl show --property MainPID --value "$1.service" 2>/dev/null)/exe
  case $(readlink "$running" 2>/dev/null) in */"$1" | */"$1 (deleted)") ;; *) running= ;; esac
  for at in "$running" "$(command -v "$1" 2>/dev/null)" "$programs/$1"; do
    [ -x "$at" ] || continue
    say program "$1|$(bounded "$at" version 2>/dev/null | sed -n '1p' | flat)"
    return 0
  done
  say program "$1|"
}

# Prints the folder in which the containerd store, the default since Docker 29, keeps images. The running containerd
# knows it even if a flag overrides its configuration.
containerd_root() {
  socket=$(bounded docker info --format '{{.Containerd.Address}}' 2>/dev/null)
  bounded ctr --address "$socket" plugins ls --detailed id==content 2>/dev/null |
    sed -n 's|^[[:space:]]*root[[:space:]]*\(/.*\)/io.containerd.content.*|\1|p' | grep . && return 0
  if [ -d "$docker_root/containerd/daemon" ]; then printf '%s\n' "$docker_root"; return 0; fi
  bounded containerd config dump 2>/dev/null | sed -n 's/^root = .\(.*\).$/\1/p' | grep . || echo /var/lib/containerd
}

docker_engine() {
  [ -n "$docker_wanted" ] || return 0
  say cpu_flags "$(sed -n '/^flags/{s/.*://p;q;}' /proc/cpuinfo 2>/dev/null | flat)"
  if ! has docker; then say docker absent; return 0; fi
  if version=$(bounded docker version --format '{{.Server.Version}}' 2>"$work/docker"); then
    say docker "answers|$(printf '%s' "$version" | flat)"
    docker_root=$(bounded docker info --format '{{.DockerRootDir}}' 2>/dev/null | flat)
    # The snap's daemon reports its base, Ubuntu Core, as the operating system.
    case "$docker_root $(bounded docker info --format '{{.OperatingSystem}}' 2>/dev/null)" in
      /var/snap/* | *'Ubuntu Core'*) say docker_snap yes ;;
    esac
    if bounded docker info --format '{{json .DriverStatus}}' 2>/dev/null | grep -q io.containerd.snapshotter; then
      say containerd_store yes
      docker_root=$(containerd_root)
    fi
    say docker_registries "$(bounded docker info --format '{{json .RegistryConfig}}' 2>/dev/null | flat)"
  else
    say docker "silent|$(flat <"$work/docker" | cut -c 1-300)"
  fi
}

tailnet() {
  if ! has tailscale; then say tailscale absent; return 0; fi
  say tailscale "$(bounded tailscale version 2>/dev/null | sed -n '1p' | flat)"
  say tailscale_status "$(bounded tailscale status --json --peers=false 2>/dev/null | tr -d '\n\r\t')"
  if bounded tailscale debug prefs 2>/dev/null | grep -q '"RunSSH": *true'; then say tailscale_ssh yes; fi
}

listeners() {
  if ! has ss; then say listening unknown; return 0; fi
  if ss -lntup >"$work/ss" 2>/dev/null; then say listening known; else say listening unknown; fi
  grep -E '^(tcp|udp) ' "$work/ss" | while read -r line; do say listener "$(printf '%s' "$line" | flat)"; done
}

firewall() {
  [ "$(id -u)" -eq 0 ] || return 0
  if has nft; then
    bounded nft --json list ruleset >"$work/rules" 2>/dev/null || return 0
    say nftables "$(tr -d '\n' <"$work/rules")"
  fi
  # Querying the legacy backend for a missing table would create that table.
  if grep -qsx filter /proc/net/ip_tables_names && has iptables-legacy-save; then
    bounded iptables-legacy-save -t filter >"$work/rules" 2>/dev/null || return 0
    sed 's/^/iptables_legacy=/' "$work/rules"
  fi
  save=$(command -v iptables-nft-save || command -v iptables-save)
  if [ -n "$save" ]; then
    # iptables-save fails on a table with native nftables rules. nft has already listed those.
    bounded "$save" -t filter >"$work/rules" 2>/dev/null || has nft || return 0
    sed 's/^/iptables=/' "$work/rules"
  fi
  say firewall known
}

# Reports the port guard's own verdict. Without one, tests the matches that its rules use, and commits nothing.
port_guard() {
  [ "$(id -u)" -eq 0 ] || return 0
  if has "$port_guard_program"; then
    bounded "$port_guard_program" check >"$work/guard" 2>&1
    case $? in 0) guard_state=in-force ;; 1) guard_state=not-in-force ;; *) guard_state=unknown ;; esac
    say port_guard "$guard_state|$(flat <"$work/guard")"
  elif ! has ip; then
    say port_guard "not-installable|the node has no ip command"
  elif bounded nft --check 'table inet gvfx-doctor { chain test { type filter hook prerouting priority -150;
    ct direction reply fib daddr type != local; }; }' >/dev/null 2>&1; then
    say port_guard "installable|nft"
  elif printf '%s\n' '*mangle' '-A PREROUTING -m conntrack --ctdir REPLY -m addrtype ! --dst-type LOCAL' COMMIT |
    bounded iptables-restore --test --noflush >/dev/null 2>&1 && bounded iptables -t mangle -S >/dev/null 2>&1; then
    say port_guard "installable|iptables"
  else
    say port_guard "not-installable|neither nft nor iptables works"
  fi
}

# Reports whether foundation has deployed here, for which environment, and any Nomad or Consul that it did not install.
ownership() {
  if is_ours; then say marked yes; fi
  [ "$(id -u)" -eq 0 ] && foreign_agents >"$work/foreign" || return 0
  say ownership known
  say owner "$(owner_name)"
  say owner_ca "$(owner_ca | tr '\n' '~')"
  say release "$(release_command)"
  sed 's/^/foreign=/' "$work/foreign"
}

disks() {
  { disk_paths; [ -z "$docker_root" ] || printf '%s\n' "$docker_root"; } | while read -r path; do
    at=$(existing "$path")
    say disk "$path|$at|$(df -Pk "$at" 2>/dev/null | sed -n '$p' | flat)|$(df -Pi "$at" 2>/dev/null | sed -n '$p' | flat)"
  done
  [ -z "$docker_root" ] || say docker_root "$docker_root"
}

# timed_writes FOLDER: prints the seconds that each synchronous write takes, as measured by dd.
timed_writes() {
  file=$1/.gvfx-doctor.$$
  if ! : 2>/dev/null >"$file"; then printf 'denied'; return 0; fi
  write=0
  until_second=$(($(date +%s) + sync_limit))
  while [ "$write" -lt "$sync_samples" ]; do
    # Reading the clock starts a process, so check the deadline only on every tenth write.
    [ $((write % 10)) -ne 0 ] || [ "$(date +%s)" -lt "$until_second" ] || break
    dd if=/dev/zero of="$file" bs=4k count=1 seek="$write" conv=notrunc oflag=dsync 2>&1
    write=$((write + 1))
  done | sed -n 's/.*copied, \([0-9.e-]*\) s.*/\1/p' | flat
  rm -f "$file"
}

# Times synchronous writes on the disk of each path in `sync_paths`.
syncs() {
  sync_paths | while read -r path; do
    at=$(existing "$path")
    [ -d "$at" ] || at=$(dirname "$at")
    disk=$(df -P "$at" 2>/dev/null | sed -n '$s/ .*//p')
    # Time each disk once, even if it holds several paths.
    grep -qxF "$disk" "$work/timed" 2>/dev/null && continue
    printf '%s\n' "$disk" >>"$work/timed"
    say sync "$path|$at|$(timed_writes "$at")"
  done
}

# describe PATH: prints the mode, owner, type and size of a path, or "absent" or "hidden".
describe() {
  if facts=$(stat -L -c '%a|%U|%F|%s' "$1" 2>/dev/null); then
    printf '%s' "$facts"
  # A path is known to be absent only if its nearest existing ancestor is searchable.
  elif [ -x "$(dirname "$(existing "$1")")" ] && [ -x "$(existing "$1")" ]; then
    printf 'absent'
  else
    printf 'hidden'
  fi
}

file_facts() {
  files | while read -r path; do say file "$path|$(describe "$path")"; done
  certificates | while read -r path; do
    say certificate "$path|$(sed -n '/-----BEGIN CERTIFICATE-----/,/-----END CERTIFICATE-----/p' "$path" 2>/dev/null |
      tr '\n' '~')"
  done
  # Only the gossip key's length leaves the node.
  if [ -r "$gossip_key_file" ]; then
    say gossip_key_bytes "$(tr -d '[:space:]' <"$gossip_key_file" | base64 -d 2>/dev/null | wc -c | tr -d ' ')"
  fi
}

# connect HOST PORT: tests a TCP connection. It uses bash's /dev/tcp, because few nodes have a dedicated tool.
connect() {
  timeout "$reach_limit" bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2" 2>"$work/reach.$1.$2"
  case $? in
    0) reached=open ;;
    124) reached=silent ;;
    *)
      reached=other
      ! grep -qi 'refused' "$work/reach.$1.$2" || reached=refused
      ! grep -qiE 'not known|name resolution|no address|nodename' "$work/reach.$1.$2" || reached=unresolved
      ! grep -qiE 'unreachable|no route' "$work/reach.$1.$2" || reached=unrouted
      ;;
  esac
  say reach "$1|$2|$reached"
}

# resolve RECURSOR PORT: sends the DNS query, and prints the response's 12 header bytes.
resolve() {
  answer=$(timeout "$reach_limit" bash -c 'exec 3<>"/dev/udp/$0/$1" && printf "$2" >&3 && dd bs=512 count=1 <&3 2>/dev/null' \
    "$1" "$2" "$dns_question" 2>/dev/null | od -An -v -tu1 -N12 | flat)
  say recursor "$1|$answer"
}

network() {
  if ! has bash || ! has timeout; then say network unknown; return 0; fi
  endpoints | { while read -r host port; do connect "$host" "$port" & done; wait; }
  recursors | { while read -r host port; do resolve "$host" "$port" & done; wait; }
  say network known
}

public_address() {
  address_urls | while read -r url; do
    # $address_by is empty, or an option and its value, so it must be split.
    # shellcheck disable=SC2086
    public_ip=$(curl -4 --silent --fail --max-time "$reach_limit" --noproxy '*' $address_by "$url" 2>/dev/null | flat)
    [ -n "$public_ip" ] || continue
    say public_address "$public_ip"
  done
}

# Collects every fact except the clock.
look() {
  work=$(mktemp -d) || exit 1
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM PIPE
  docker_root=
  machine
  program nomad
  program consul
  docker_engine
  tailnet
  listeners
  firewall
  port_guard
  ownership
  file_facts
  docker_config
  network
  public_address
  disks
  syncs
}

main() {
  printf '%s\n' "$begin"
  clock
  # The probed commands must not consume the SSH session's standard input.
  look </dev/null
  printf '%s\n' "$end"
}
# Doctor keeps standard input open, so without an explicit exit the shell would wait for more commands.
main; exit 0
