/** Two network namespaces on one link, of which the remote one can fall silent as a node without power does. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { TCP_SETTINGS } from "../../../constructs/jobs/tcp-settings";

export const [LOCAL, REMOTE] = ["192.0.2.1", "192.0.2.2"];
const REMOTE_MAC = "02:00:00:00:00:02";
const UNSHARE = ["--map-root-user", "--net"];
const HOLD = ["sh", "-c", "echo; exec cat"];
const VETH_CHECK = "ip link add name near type veth peer name far";

export const CAN_LINK_NODES = spawnSync("unshare", [...UNSHARE, "sh", "-c", VETH_CHECK]).status === 0;

type Side = "local" | "remote";

export interface Program {
  readonly child: ChildProcess;
  output: string;
  /** `performance.now()` at its exit. */
  endedAt?: number;
}

export class LinkedNodes {
  private readonly children: ChildProcess[] = [];
  private readonly holders: Partial<Record<Side, number>> = {};

  /** The local namespace gets the TCP settings of a task. */
  async create(): Promise<void> {
    const local = spawn("unshare", [...UNSHARE, ...HOLD]);
    this.children.push(local);
    await once(local.stdout, "data");
    this.holders.local = local.pid;
    const remote = this.start("local", ["unshare", "--net", ...HOLD]).child;
    await once(remote.stdout!, "data");
    this.holders.remote = remote.pid;
    this.run(
      "local",
      `ip link add name near type veth peer name far address ${REMOTE_MAC} netns ${remote.pid}
       ip address add ${LOCAL}/24 dev near; ip link set near up; ip link set lo up
       # A tailnet has no ARP, whose failure would report the node as unreachable.
       ip neighbor add ${REMOTE} lladdr ${REMOTE_MAC} dev near`,
    );
    this.run("remote", `ip address add ${REMOTE}/24 dev far; ip link set far up`);
    for (const [name, value] of Object.entries(TCP_SETTINGS))
      this.run("local", `echo ${value} >/proc/sys/${name.replaceAll(".", "/")}`);
  }

  /** Drops everything that the remote node sends, resets included. */
  silence(): void {
    this.run("remote", `ip route add blackhole ${LOCAL}`);
  }

  restore(): void {
    this.run("remote", `ip route delete blackhole ${LOCAL}`);
  }

  run(side: Side, script: string): string {
    return execFileSync("nsenter", [...this.enter(side), "sh", "-ec", script], { encoding: "utf8" });
  }

  start(side: Side, command: readonly string[], env: Record<string, string> = {}): Program {
    const child = spawn("nsenter", [...this.enter(side), ...command], { env: { PATH: process.env.PATH, ...env } });
    const program: Program = { child, output: "" };
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text: Buffer) => (program.output += text));
    child.once("close", () => (program.endedAt = performance.now()));
    this.children.push(child);
    return program;
  }

  destroy(): void {
    for (const child of this.children) child.kill("SIGKILL");
  }

  private enter(side: Side): string[] {
    return ["--target", String(this.holders[side]), "--user", "--net", "--preserve-credentials"];
  }
}
