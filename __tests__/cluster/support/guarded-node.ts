/**
 * A node in its own namespaces, with real interfaces and firewall programs, and its neighbours on the LAN, the tailnet
 * and a bridge. systemctl and the Docker CLI are doubles.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const PATH = `${process.env.PATH}:/usr/sbin:/sbin`;
const UNSHARE = ["--map-root-user", "--net", "--mount"];
const MOUNTS = "mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run";

export type Backend = "nft" | "iptables-nft" | "iptables-legacy";

/** Returns whether the backend works in a new namespace. */
export function canUse(backend: Backend): boolean {
  const list = backend === "nft" ? "nft list ruleset" : `${backend} -t mangle -S`;
  const script = `${MOUNTS}; ip link add name br0 type bridge; ip link add name near type veth peer name far; ${list}`;
  return spawnSync("unshare", [...UNSHARE, "sh", "-ec", script], { env: { PATH } }).status === 0;
}

/** Answers on each port of its arguments, by TCP and UDP, on every address. */
const SERVER = `
const { createServer } = require("net"), { createSocket } = require("dgram"), { once } = require("events");
Promise.all(process.argv.slice(1).flatMap((port) => {
  const udp = createSocket("udp4", () => console.log("udp", port)).bind(+port);
  return [once(udp, "listening"), once(createServer((it) => it.destroy()).listen(+port), "listening")];
})).then(() => console.log("ready"));`;

/** Prints the targets that accept a connection. It waits for the first, and then briefly for the others. */
const CLIENT = `
const targets = process.argv.slice(1), open = new Set();
const end = () => { console.log(JSON.stringify(targets.filter((it) => open.has(it)))); process.exit(); };
setTimeout(end, 20000);
for (const target of targets) {
  const [, host, port] = /(.*):(\\d+)$/.exec(target);
  require("net").connect(+port, host, () => { open.add(target); if (target === targets[0]) setTimeout(end, 300); })
    .on("error", () => {});
}`;

/** Double of the Docker CLI. It prints what Docker 20.10 makes of the guard's templates. */
const DOCKER_DOUBLE = `
case "$1 $2" in
  "container inspect") cat "$FOLDER/containers" ;;
  "network inspect") cat "$FOLDER/networks" ;;
  *) echo 0123456789ab ;;
esac`;

export class GuardedNode {
  private readonly folder = mkdtempSync(join(tmpdir(), "port-guard-"));
  private readonly env = { PATH: `${this.folder}:${PATH}`, FOLDER: this.folder };
  private readonly children: ChildProcess[] = [];
  private readonly holders = new Map<string, number>();
  /** The ports on which the node's server has received a datagram. */
  datagrams = "";

  /** Leaves the node only the programs of `backend`. */
  constructor(backend: Backend, script: string) {
    const tool = (name: string, body: string): void => this.write(name, `#!/bin/sh\n${body}\n`);
    this.write("gvfx-port-guard", script);
    for (const name of ["containers", "networks"]) this.write(name, "");
    tool("docker", DOCKER_DOUBLE);
    tool("systemctl", '[ "$1" != is-active ] || [ ! -e "$FOLDER/stopped.$3" ]');
    if (backend !== "nft") tool("nft", "exit 127");
    for (const family of ["ip", "ip6"])
      for (const suffix of ["", "-restore"])
        tool(
          `${family}tables${suffix}`,
          backend === "nft" ? "exit 127" : `exec ${backend.replace("ip", family)}${suffix} "$@"`,
        );
  }

  write(name: string, content: string): void {
    writeFileSync(join(this.folder, name), content, { mode: 0o755 });
  }

  async create(): Promise<void> {
    await this.hold(
      "node",
      spawn("unshare", [...UNSHARE, "sh", "-ec", `${MOUNTS}; echo; exec cat`], { env: this.env }),
    );
    this.run(
      "node",
      "ip link set lo up; echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding",
    );
  }

  /** Adds a machine that routes everything to the node, on `link`. Their addresses are `prefix`.12 and `prefix`.11. */
  async connect(name: string, link: string, prefix: string, isBridge: boolean = false): Promise<void> {
    await this.hold(name, this.start("node", ["unshare", "--net", "sh", "-c", "echo; exec cat"]));
    const port = isBridge ? `veth-${name}` : link;
    const prefix6 = `fd00:${prefix.replaceAll(".", ":")}:`;
    const configure = (device: string, host: number): string =>
      `ip address add ${prefix}.${host}/24 dev ${device}; ip address add ${prefix6}:${host}/64 dev ${device} nodad
       ip link set ${device} up`;
    this.run(
      "node",
      `ip link add name ${port} type veth peer name eth0 netns ${this.holders.get(name)}
       ${isBridge ? `ip link add name ${link} type bridge; ip link set ${port} master ${link} up` : ""}
       ${configure(link, 11)}`,
    );
    this.run(
      name,
      `${configure("eth0", 12)}; ip route add default via ${prefix}.11; ip route add default via ${prefix6}:11`,
    );
  }

  async listen(machine: string, ports: readonly number[]): Promise<void> {
    const server = this.start(machine, [process.execPath, "-e", SERVER, ...ports.map(String)]);
    await once(server.stdout!, "data");
    server.stdout!.on("data", (text: Buffer) => (this.datagrams += text.toString()));
  }

  /** Returns the targets that `machine` reaches. The first must be open: it shows that the others had their chance. */
  reach(machine: string, targets: readonly string[]): string[] {
    const command = [...this.enter(machine), process.execPath, "-e", CLIENT, ...targets];
    return JSON.parse(execFileSync("nsenter", command, { env: this.env, encoding: "utf8" }));
  }

  run(machine: string, script: string): string {
    return execFileSync("nsenter", [...this.enter(machine), "bash", "--norc", "-ec", script], {
      env: this.env,
      encoding: "utf8",
    });
  }

  guard(mode: string): { status: number | null; stdout: string; stderr: string } {
    return spawnSync("nsenter", [...this.enter("node"), "gvfx-port-guard", mode], { env: this.env, encoding: "utf8" });
  }

  start(machine: string, command: readonly string[]): ChildProcess {
    const child = spawn("nsenter", [...this.enter(machine), ...command], { env: this.env });
    this.children.push(child);
    return child;
  }

  destroy(): void {
    for (const child of this.children) child.kill("SIGKILL");
    rmSync(this.folder, { recursive: true });
  }

  private async hold(name: string, child: ChildProcess): Promise<void> {
    this.children.push(child);
    await once(child.stdout!, "data");
    this.holders.set(name, child.pid!);
  }

  private enter(machine: string): string[] {
    return ["--target", String(this.holders.get(machine)), "--user", "--net", "--mount", "--preserve-credentials"];
  }
}
