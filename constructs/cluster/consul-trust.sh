# shellcheck shell=sh
# Copies Consul's gossip key and CA certificate from an existing node to a new one. Terraform runs it on the
# operator's machine. Environment: FROM and TO ("NAME PORT LOGIN" lines), KNOWN_HOSTS, FILES.

set -eu
umask 077
command -v ssh >/dev/null 2>&1 || { echo 'ssh is missing on this machine, so Consul files cannot be copied to the new node; install an OpenSSH client and deploy again.'; exit 1; }
known=$(mktemp)
trap 'rm -f "$known"' EXIT
printf '%s\n' "$KNOWN_HOSTS" >"$known"

# Runs a command as root on the remote node, with sudo if necessary.
as_root='if [ "$(id -u)" -eq 0 ]; then exec sh -c "$0" sh "$@"; else exec sudo -n sh -c "$0" sh "$@"; fi'
# remote NAME PORT LOGIN SCRIPT PATH: runs SCRIPT as root on a node, with PATH as its argument.
remote() {
  ssh -o BatchMode=yes -o ConnectTimeout=15 -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$known" -o GlobalKnownHostsFile=/dev/null \
    -o HostKeyAlias="$1" -p "$2" "$3" "sh -c '$as_root' '$4' '$5'"
}

# give PATH CONTENT: writes a file on the new node. Retries 20 times, 15 s apart, because a first boot takes minutes
# and restarts SSH.
give() {
  # shellcheck disable=SC2086 # $TO is split into name, port and login.
  set -- "$1" "$2" 0 $TO
  while ! printf '%s\n' "$2" | remote "$4" "$5" "$6" 'umask 077; mkdir -p "$(dirname "$1")" && cat >"$1.new" && chmod 0640 "$1.new" && mv -f "$1.new" "$1"' "$1"; do
    if [ "$3" -ge 20 ]; then
      echo "$4 does not accept $1 over SSH ($6, port $5), so its Consul agent cannot be set up. \
Check that the machine has joined the tailnet and that your key is among vultr.sshAuthorizedKeys. \
Then deploy foundation again"
      exit 1
    fi
    sleep 15
    # shellcheck disable=SC2086 # $TO is split into name, port and login.
    set -- "$1" "$2" $(($3 + 1)) $TO
  done
  echo "$4 has $1"
}

printf '%s\n' "$FILES" | while IFS= read -r path; do
  content=
  while read -r name port login; do
    content=$(remote "$name" "$port" "$login" 'cat "$1"' "$path" </dev/null) && [ -n "$content" ] && break
    content=
  done <<END
$FROM
END
  if [ -z "$content" ]; then
    echo "no node provides $path, which the new node needs to connect to Consul:"
    printf '%s\n' "$FROM"
    echo "Check that the file is on one of them (it is the existing cluster's), and that you may log in there and use sudo without a password. Then deploy foundation again"
    exit 1
  fi
  give "$path" "$content"
done
