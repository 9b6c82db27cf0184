/**
 * cloud-init user data for the witness's first boot, which enables the firewall, joins the tailnet and installs Nomad
 * and Consul. The node bundle delivers everything else.
 */
import { quoted } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { INSTALL_PROGRAMS } from "./apply/install";
import { PROGRAM_CACHE, PROGRAMS } from "./paths";

/** Tailscale's UDP port, the only port that is open on the witness's public address. */
export const TAILSCALE_PORT = 41641;

const AUTH_KEY_FILE = "/run/gvfx-tailscale.key";
const NAME_FILE = "/run/gvfx-tailscale.name";
const FIRST_BOOT = "/usr/local/sbin/gvfx-first-boot";

/** Inputs of the witness's cloud-init user data. */
export interface FirstBoot {
  readonly hostname: string;
  /** SSH user that delivers bundles: root, or a user with sudo. */
  readonly user: string;
  readonly sshPort: number;
  readonly authorizedKeys: readonly string[];
  readonly versions: Environment["versions"];
  /** URL of the tailnet's control server. @default Tailscale's hosted service */
  readonly controlServer?: string;
  /** Private SSH host key in PEM format, as a JSON string (Terraform's `jsonencode`). */
  readonly hostPrivateKeyJson: string;
  /** Public SSH host key, as a JSON string. */
  readonly hostPublicKeyJson: string;
  /** Hostname under which the machine joins the tailnet, as a JSON string. */
  readonly tailnetNameJson: string;
  /** Single-use Tailscale auth key, as a JSON string. The machine receives the key's tags. */
  readonly tailnetAuthKeyJson: string;
}

/**
 * Returns the witness's cloud-init user data. Every value is written as JSON, which is valid YAML, so that no value can
 * change the document's structure.
 */
export function cloudInit(boot: FirstBoot): string {
  const text = JSON.stringify;
  return `#cloud-config
hostname: ${text(boot.hostname)}
preserve_hostname: false
# The host key is known before the machine exists, so the first connection is checked as well.
ssh_deletekeys: true
ssh_keys:
  ed25519_private: ${boot.hostPrivateKeyJson}
  ed25519_public: ${boot.hostPublicKeyJson}
ssh_pwauth: false
disable_root: false
users:
  - name: ${text(boot.user)}
    lock_passwd: true
    shell: /bin/bash
    ssh_authorized_keys: ${text(boot.authorizedKeys)}
${boot.user === "root" ? "" : `    sudo: ${text("ALL=(ALL) NOPASSWD:ALL")}\n`}package_update: true
packages: [ca-certificates, curl, unzip, ufw, unattended-upgrades]
write_files:
  - path: /etc/ssh/sshd_config.d/10-gvfx.conf
    permissions: "0644"
    content: ${text(sshd(boot.sshPort))}
  - path: ${AUTH_KEY_FILE}
    permissions: "0600"
    content: ${boot.tailnetAuthKeyJson}
  - path: ${NAME_FILE}
    permissions: "0644"
    content: ${boot.tailnetNameJson}
  - path: ${FIRST_BOOT}
    permissions: "0700"
    content: ${text(firstBootScript(boot))}
# Downloads fail at times. After the last try, or an hour, the key is worth nothing, and the next deploy makes another machine.
runcmd:
  - [sh, -c, "for try in $(seq 20); do ${FIRST_BOOT} && break; sleep 30; done; rm -f ${AUTH_KEY_FILE}"]
`;
}

function sshd(port: number): string {
  return `Port ${port}\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\nHostKey /etc/ssh/ssh_host_ed25519_key\n`;
}

function firstBootScript({ hostname, sshPort, versions, controlServer }: FirstBoot): string {
  const program = (name: "nomad" | "consul") =>
    `program_ready ${name} ${[versions[name].version, versions[name].url, versions[name].sha256].map(quoted).join(" ")}\nprogram_place ${name}`;
  return `#!/bin/sh
set -eu
umask 077
node=${quoted(hostname)}
programs=${PROGRAMS}
cache=${PROGRAM_CACHE}
say() { printf '%s: %s\\n' "$node" "$*"; }
fail() { printf '%s: ERROR: %s\\n' "$node" "$*" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Vultr's firewall admits Tailscale alone; the machine's own says the same, should the other ever be taken off.
ufw --force reset >/dev/null
ufw default deny incoming
ufw allow in on tailscale0
ufw allow ${TAILSCALE_PORT}/udp
ufw --force enable
# Image builders like to let SSH listen by socket, on a port of its own.
systemctl disable --now ssh.socket 2>/dev/null || true
systemctl restart ssh || systemctl restart sshd

. /etc/os-release
base="https://pkgs.tailscale.com/stable/$ID/$VERSION_CODENAME"
curl -fsSL --retry 5 "$base.noarmor.gpg" -o /usr/share/keyrings/tailscale-archive-keyring.gpg
curl -fsSL --retry 5 "$base.tailscale-keyring.list" -o /etc/apt/sources.list.d/tailscale.list
chmod 0644 /usr/share/keyrings/tailscale-archive-keyring.gpg /etc/apt/sources.list.d/tailscale.list
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -y tailscale=${quoted(versions.tailscale)}
# Security updates go on by themselves; the tailnet under a voter is upgraded on purpose.
apt-mark hold tailscale
# Whoever has joined has no use for the key: it is good once.
tailscale status >/dev/null 2>&1 || tailscale up --auth-key=file:${AUTH_KEY_FILE} --hostname="$(cat ${NAME_FILE})"${controlServer ? ` --login-server=${quoted(controlServer)}` : ""}
rm -f ${AUTH_KEY_FILE}
say "joined the tailnet; SSH answers there on port ${sshPort}"
${INSTALL_PROGRAMS}
${program("consul")}
${program("nomad")}
`;
}
