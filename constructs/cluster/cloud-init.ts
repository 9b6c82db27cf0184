/**
 * cloud-init user data for the first boot of the witness (the third Nomad server). It enables the firewall, joins the
 * tailnet and installs Nomad and Consul. All other configuration is delivered later over SSH.
 */
import { quoteShellWord, shellCode } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";
import { INSTALL_PROGRAMS } from "./apply/install";
import { PROGRAM_CACHE, NODE_BIN_DIR } from "./paths";

/** Tailscale's UDP port, the only open port on the public address of the witness (the third Nomad server). */
export const TAILSCALE_PORT = 41641;

const AUTH_KEY_FILE = "/run/gvfx-tailscale.key";
const NAME_FILE = "/run/gvfx-tailscale.name";
const FIRST_BOOT_SCRIPT_PATH = "/usr/local/sbin/gvfx-first-boot";

/** Inputs of the cloud-init user data for the witness (the third Nomad server). */
export interface CloudInitOptions {
  readonly hostname: string;
  /** SSH user with which Terraform uploads the node's configuration: root, or a user with sudo. */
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
 * Returns the cloud-init user data for the witness (the third Nomad server). Every value is written as JSON, which is
 * valid YAML, so that no value can change the document's structure.
 */
export function cloudInit(boot: CloudInitOptions): string {
  const text = JSON.stringify;
  const run = `for try in $(seq 20); do ${FIRST_BOOT_SCRIPT_PATH} && break; sleep 30; done; rm -f ${AUTH_KEY_FILE}`;
  return `#cloud-config
hostname: ${text(boot.hostname)}
preserve_hostname: false
# The host key is generated in advance, so that even the first SSH connection is verified.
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
    content: ${text(sshdConfig(boot.sshPort))}
  - path: ${AUTH_KEY_FILE}
    permissions: "0600"
    content: ${boot.tailnetAuthKeyJson}
  - path: ${NAME_FILE}
    permissions: "0644"
    content: ${boot.tailnetNameJson}
  - path: ${FIRST_BOOT_SCRIPT_PATH}
    permissions: "0700"
    content: ${text(firstBootScript(boot))}
# Retry, because downloads can fail. After the last attempt, or an hour, the auth key is unusable, and the next deploy replaces the machine.
runcmd:
  - [sh, -c, ${text(run)}]
`;
}

function sshdConfig(port: number): string {
  return `Port ${port}\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\nHostKey /etc/ssh/ssh_host_ed25519_key\n`;
}

function firstBootScript({ hostname, sshPort, versions, controlServer }: CloudInitOptions): string {
  const program = (name: "nomad" | "consul") =>
    `program_ready ${name} ${[versions[name].version, versions[name].url, versions[name].sha256].map(quoteShellWord).join(" ")}\nprogram_place ${name}`;
  return loadShellScript("constructs/cluster/first-boot.sh", {
    HOSTNAME: hostname,
    PROGRAMS: NODE_BIN_DIR,
    PROGRAM_CACHE,
    TAILSCALE_PORT,
    TAILSCALE_VERSION: versions.tailscale,
    AUTH_KEY_FILE,
    NAME_FILE,
    LOGIN_SERVER_FLAG: shellCode(controlServer ? ` --login-server=${quoteShellWord(controlServer)}` : ""),
    SSH_PORT: sshPort,
    INSTALL_PROGRAMS: shellCode(INSTALL_PROGRAMS),
    INSTALL_CONSUL: shellCode(program("consul")),
    INSTALL_NOMAD: shellCode(program("nomad")),
  });
}
