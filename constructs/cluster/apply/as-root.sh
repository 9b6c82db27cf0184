# shellcheck shell=sh
# Start of the apply script and the ownership check on a node: defines logging, and re-executes the script as root.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# The unpacked files contain keys.
umask 077
export LC_ALL=C
PATH=$PATH:/usr/sbin:/sbin

# A closed terminal must not end the script.
say() { printf '%s: %s\n' "$node" "$*" || true; }
fail_hint=
fail() {
  printf '%s: ERROR: %s%s\n' "$node" "$*" "$fail_hint" >&2
  exit 1
}

if [ "$(id -u)" -ne 0 ]; then
  sudo -n true 2>/dev/null ||
    fail "$(id -un) may not use sudo without a password, so nothing was changed: \
the agents are services of the system. On the node, as root: \
echo '$(id -un) ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/gvfx; chmod 0440 /etc/sudoers.d/gvfx. \
Then deploy foundation again"
  exec sudo -n /bin/sh "$0"
fi
