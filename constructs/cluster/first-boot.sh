#!/bin/sh
# The witness's first boot, which cloud-init runs as root and retries on failure: enables the firewall, joins the
# tailnet, and installs Consul and Nomad.
set -eu
umask 077
node='@@HOSTNAME@@'
# shellcheck disable=SC2034 # Read by apply/install.sh, inserted below.
programs=@@PROGRAMS@@
# shellcheck disable=SC2034 # Read by apply/install.sh, inserted below.
cache=@@PROGRAM_CACHE@@
say() { printf '%s: %s\n' "$node" "$*"; }
fail() { printf '%s: ERROR: %s\n' "$node" "$*" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Repeat the rules of Vultr's firewall, which allows only Tailscale, in case that firewall is detached.
ufw --force reset >/dev/null
ufw default deny incoming
ufw allow in on tailscale0
ufw allow @@TAILSCALE_PORT@@/udp
ufw --force enable
# Some images start SSH through socket activation, which ignores the configured port.
systemctl disable --now ssh.socket 2>/dev/null || true
systemctl enable ssh || systemctl enable sshd
systemctl restart ssh || systemctl restart sshd

. /etc/os-release
base="https://pkgs.tailscale.com/stable/$ID/$VERSION_CODENAME"
curl -fsSL --retry 5 "$base.noarmor.gpg" -o /usr/share/keyrings/tailscale-archive-keyring.gpg
curl -fsSL --retry 5 "$base.tailscale-keyring.list" -o /etc/apt/sources.list.d/tailscale.list
chmod 0644 /usr/share/keyrings/tailscale-archive-keyring.gpg /etc/apt/sources.list.d/tailscale.list
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -y tailscale='@@TAILSCALE_VERSION@@'
# Security updates are automatic, but Tailscale on a voter must be upgraded only deliberately.
apt-mark hold tailscale
# The auth key is single-use, so a retry must not join again.
tailscale status >/dev/null 2>&1 || tailscale up --auth-key=file:@@AUTH_KEY_FILE@@ --hostname="$(cat @@NAME_FILE@@)"@@LOGIN_SERVER_FLAG@@
rm -f @@AUTH_KEY_FILE@@
say "joined the tailnet; SSH answers there on port @@SSH_PORT@@"
@@INSTALL_PROGRAMS@@
@@INSTALL_CONSUL@@
@@INSTALL_NOMAD@@
