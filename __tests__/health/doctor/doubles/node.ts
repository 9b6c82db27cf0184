/**
 * Simulates a node on this machine: an `ssh` that checks the pinned host key like the real one and runs the command
 * locally, and doubles of the programs that the probe calls. The probe is the real script, run by sh.
 */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PORT_GUARD_SERVICE } from "../../../../contracts/port-guard";
import { PINNED_VERSIONS } from "../../../../contracts/versions";

// ECDSA, because Terraform would be offered this key before any other host key of the test machine.
export const NODE_HOST_KEY =
  "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBDs1vxozWQj1xFoJ/gwe2FX+VYGfEgpj4iCbbO2h/pCYfFY2hiVYyIpWVFMzv9MkvVawV8bGK0UX/5v1Mym8Aiw=";
export const OTHER_HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKc0u4nJm3dQ0yq7mDkS1b1v3l6mN1i1e8M0qk2bYh5T";

export interface FakeNodeState {
  hostKey: string;
  /** Error that ssh prints instead of logging in. */
  sshFailure?: string;
  sshDelaySeconds: number;
  /** The login is root, or may become it. */
  root: boolean;
  clockOffsetMs: number;
  synchronized: "yes" | "no";
  /** Whether the node is a container. */
  container: boolean;
  address: string;
  tailnetName: string;
  /** RFC 3339; left out for a key that does not expire. */
  keyExpiry?: string;
  /** Output lines of ss. */
  listeners: string[];
  docker: string;
  /** With Docker's containerd store: the output of `containerd config dump`. */
  containerdConfig?: string;
  /** The folder that the running containerd reports. @default `ctr` fails */
  containerdRoot?: string;
  /** @default "/var/lib/docker" */
  dockerRoot?: string;
  nomad?: string;
  consul?: string;
  /** Exit status and output of the port guard's check. @default it is not installed */
  portGuard?: { status: number; line: string };
  /** Firewall tools that the kernel does not support. @default none */
  unsupported?: ("nft" | "iptables")[];
  freeGiB: number;
  /** Seconds of each synchronous write, cycled; undefined for the real dd. */
  writes: number[] | undefined;
  architecture: string;
  /** Maps a tailnet "host port" to a local port. */
  routes: Record<string, number>;
}

export function fakeNodeState(number: number): FakeNodeState {
  return {
    hostKey: NODE_HOST_KEY,
    sshDelaySeconds: 0,
    root: true,
    clockOffsetMs: 0,
    synchronized: "yes",
    container: false,
    address: `100.64.0.1${number}`,
    tailnetName: `server-${number}.example-tailnet.ts.net`,
    listeners: [
      'tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=700,fd=3))',
      'udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=500,fd=12))',
      'tcp LISTEN 0 4096 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=500,fd=13))',
    ],
    docker: "27.3.1",
    freeGiB: 2_000,
    writes: [0.001],
    architecture: "x86_64",
    routes: {},
  };
}

/** A folder with an `ssh` double, and one subfolder of tools per node. */
export class FakeNetwork {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-network-"));
  /** PATH with the doubles first. */
  readonly path = `${this.folder}/bin:${process.env.PATH}`;

  constructor() {
    this.program(join(this.folder, "bin"), "ssh", SSH.replaceAll("FOLDER", this.folder));
  }

  /** Installs a program on the operator's machine. */
  install(name: string, body: string): void {
    this.program(join(this.folder, "bin"), name, body);
  }

  /** Adds a node. @param host the name that is passed to ssh */
  node(host: string, state: FakeNodeState): void {
    const folder = join(this.folder, host);
    const bin = join(folder, "bin");
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(folder, "host_key"), `${state.hostKey}\n`);
    if (state.sshFailure !== undefined) writeFileSync(join(folder, "trouble"), `${state.sshFailure}\n`);
    if (state.sshDelaySeconds > 0) writeFileSync(join(folder, "delay"), `${state.sshDelaySeconds}`);
    for (const [name, body] of Object.entries(tools(state))) this.program(bin, name, body);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  private program(folder: string, name: string, body: string): void {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`);
    chmodSync(join(folder, name), 0o755);
  }
}

/** Double of ssh, with the messages of OpenSSH 9. */
const SSH = String.raw`
while [ $# -gt 2 ]; do
  case $1 in
    -o)
      case $2 in
        UserKnownHostsFile=*) known=$(printf '%s' "$2" | cut -d = -f 2-) ;;
        HostKeyAlias=*) alias=$(printf '%s' "$2" | cut -d = -f 2-) ;;
      esac
      shift 2 ;;
    -p | -l) shift 2 ;;
    *) shift ;;
  esac
done
host=$1
env >"FOLDER/environment"
printf '%s' "$known" >"FOLDER/known"
[ -d "FOLDER/$host" ] || { echo "ssh: connect to host $host port 22: Connection refused" >&2; exit 255; }
[ ! -f "FOLDER/$host/delay" ] || sleep "$(cat "FOLDER/$host/delay")"
if [ -f "FOLDER/$host/trouble" ]; then cat "FOLDER/$host/trouble" >&2; exit 255; fi
if ! grep -qxF "$alias $(cat "FOLDER/$host/host_key")" "$known"; then
  echo "The fingerprint for the ED25519 key sent by the remote host is" >&2
  echo "SHA256:9Mc+/f4oH2EIUjAWSozQKnMN9oaybEPImJn3bYpwT2U." >&2
  echo "Host key verification failed." >&2
  exit 255
fi
PATH="FOLDER/$host/bin:$PATH" exec sh -c "$2"
`;

function tools(state: FakeNodeState): Readonly<Record<string, string>> {
  // Removes this folder from PATH, for a double that calls the real program of the same name.
  const rest = 'PATH=$(IFS=:; set -f; set -- $PATH; shift; echo "$*")';
  const status = JSON.stringify({
    Self: {
      DNSName: `${state.tailnetName}.`,
      TailscaleIPs: [state.address],
      Online: true,
      ...(state.keyExpiry ? { KeyExpiry: state.keyExpiry } : {}),
    },
  });
  const printed = (lines: readonly string[]): string => lines.map((line) => `echo '${line}'`).join("\n") || ":";
  return {
    id: `case "$*" in -u) if [ -n "$GVFX_BECAME_ROOT" ]; then echo 0; else echo 1000; fi ;; *) echo deploy ;; esac`,
    sudo: state.root
      ? `shift; GVFX_BECAME_ROOT=1 SUDO_USER=deploy exec "$@"`
      : "echo 'sudo: a password is required' >&2; exit 1",
    uname: `case $1 in -s) echo Linux ;; -m) echo ${state.architecture} ;; esac`,
    awk: `${rest}\ncase $2 in /proc/meminfo) printf 'MemTotal:       65536000 kB\\nMemFree: 1024 kB\\n' | awk "$1" ;; *) exec awk "$@" ;; esac`,
    systemctl: "exit 0",
    ps: "echo 1",
    nft: state.unsupported?.includes("nft") ? "exit 1" : `echo '{"nftables":[]}'`,
    iptables: state.unsupported?.includes("iptables") ? "exit 3" : "exit 0",
    "iptables-restore": "cat >/dev/null",
    ...(state.portGuard && { [PORT_GUARD_SERVICE]: `echo '${state.portGuard.line}'; exit ${state.portGuard.status}` }),
    "iptables-nft-save": "exit 0",
    "iptables-legacy-save": "exit 0",
    unzip: "exit 0",
    curl: "exit 0",
    "systemd-detect-virt": state.container ? "exit 0" : "exit 1",
    timedatectl: `echo ${state.synchronized}`,
    ip: printed([
      "1: lo    inet 127.0.0.1/8 scope host lo",
      `5: tailscale0    inet ${state.address}/32 scope global tailscale0`,
    ]),
    ss: printed(["Netid State  Recv-Q Send-Q Local Address:Port Peer Address:PortProcess", ...state.listeners]),
    docker:
      `case "$*" in version*) ${state.docker === "silent" ? "echo 'Cannot connect to the Docker daemon' >&2; exit 1" : `echo ${state.docker}`} ` +
      (state.containerdConfig === undefined
        ? ""
        : `;; *DriverStatus*) echo '[["driver-type","io.containerd.snapshotter.v1"]]' ;; *DockerRootDir*) echo /absent `) +
      `;; *DockerRootDir*) echo ${state.dockerRoot ?? "/var/lib/docker"} ;; *) echo '{"docker.io":{"Secure":true}}' ;; esac`,
    ctr: state.containerdRoot
      ? printed(["Exports:", `              root      ${state.containerdRoot}/io.containerd.content.v1.content`])
      : "exit 1",
    containerd: `cat <<'END'\n${state.containerdConfig}\nEND`,
    tailscale: `case $1 in version) echo ${PINNED_VERSIONS.tailscale} ;; status) echo '${status}' ;; esac`,
    nomad: state.nomad === undefined ? "exit 1" : `echo "Nomad v${state.nomad}"`,
    consul: state.consul === undefined ? "exit 1" : `echo "Consul v${state.consul}"`,
    ...(state.clockOffsetMs === 0
      ? {}
      : {
          date: `${rest}\ncase $1 in +%s%N) now=$(date +%s%N); echo $((now + ${state.clockOffsetMs} * 1000000)) ;; *) exec date "$@" ;; esac`,
        }),
    df: `case $1 in -Pi) echo head; echo "/dev/sda1 1000 100 900 10% /" ;; *) echo head; echo "/dev/sda1 999999999 1 ${state.freeGiB * 2 ** 20} 1% /" ;; esac`,
    dd: state.writes === undefined ? `${rest}; exec dd "$@"` : dd(rest, state.writes),
    bash: bash(rest, state.routes),
  };
}

/** Returns a double of dd. Reads from a socket use the real dd. */
function dd(rest: string, writes: readonly number[]): string {
  return `case "$*" in *oflag=dsync*) ;; *) ${rest}; exec dd "$@" ;; esac
seek=\${5#seek=}
set -- ${writes.join(" ")}
shift $((seek % $#))
echo "1+0 records in" >&2
echo "4096 bytes (4.1 kB, 4.0 KiB) copied, $1 s, 3.5 MB/s" >&2`;
}

/**
 * Returns a double of bash, through which the probe makes every connection. It maps tailnet addresses to this machine;
 * one without a route is unreachable.
 */
function bash(rest: string, routes: Readonly<Record<string, number>>): string {
  const cases = Object.entries(routes).map(([from, port]) => `  '${from}') host=127.0.0.1 port=${port} ;;`);
  return `${rest}
script=$2 host=$3 port=$4
case "$host $port" in
${cases.join("\n")}
  100.*) echo "connect: Network is unreachable" >&2; exit 1 ;;
esac
exec bash -c "$script" "$host" "$port" "$5"`;
}
