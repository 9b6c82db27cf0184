/** The gateway as the job runs it, its script and the real HAProxy, with ports, files and names of this machine. */
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { haproxyConfig } from "../../../constructs/gateway/haproxy";
import { GATEWAY_SCRIPT, MAX_FAILED_POLLS } from "../../../constructs/gateway/switches";
import { environment } from "../../jobs/support/example-environment";
import { createWait } from "../../support/wait";

const here = spawnSync("haproxy", ["-v"]).status === 0 && spawnSync("bash", ["--version"]).status === 0;
/** Like `describe`, but visibly skipped where the real program is missing. */
export function describeWithHaproxy(name: string, tests: () => void): void {
  if (here) describe(name, tests);
  else describe.skip(`${name} (skipped: no haproxy on PATH)`, tests);
}

export interface GatewayOptions {
  readonly dnsPort: number;
  readonly legacyPort?: number;
  readonly traffic?: "legacy" | "nomad";
  readonly sections?: "closed" | "open";
  /** Gives the script a wrong admin socket path, so that it gives up after two attempts. @default false */
  readonly adminUnreachable?: boolean;
  /** The script's pause between two reads of the map file. @default the job's */
  readonly pollSeconds?: number;
  /** Text replacements in the configuration. Each must match. */
  readonly changes?: readonly (readonly [string, string])[];
}

export class LiveGateway {
  private output = "";
  private constructor(
    readonly frontend: string,
    readonly api: string,
    readonly rlService: string,
    private readonly folder: string,
    private readonly child: ReturnType<typeof spawn>,
    readonly ended: Promise<number | null>,
  ) {}

  static async start({
    dnsPort,
    legacyPort = 1,
    traffic = "nomad",
    sections = "open",
    adminUnreachable = false,
    pollSeconds,
    changes = [],
  }: GatewayOptions): Promise<LiveGateway> {
    const folder = mkdtempSync(join(tmpdir(), "gvfx-gateway-"));
    const [frontend, api, rl, admin] = await freePorts(4);
    let config = haproxyConfig(environment).replaceAll(/server legacy \S+/g, `server legacy 127.0.0.1:${legacyPort}`);
    for (const [from, to] of [
      ["bind :3000", `bind 127.0.0.1:${frontend}`],
      ["bind :8787", `bind 127.0.0.1:${api}`],
      ["bind :9101", `bind 127.0.0.1:${rl}`],
      ['"${GVFX_DNS}:53"', `127.0.0.1:${dnsPort}`],
      ["ipv4@127.0.0.1:9999", `ipv4@127.0.0.1:${admin}`],
      ["/local/", `${folder}/`],
      ...changes,
    ] as const) {
      if (!config.includes(from)) throw new Error(`the configuration has no "${from}" to change`);
      config = config.replaceAll(from, to);
    }
    writeFileSync(join(folder, "haproxy.cfg"), config);
    writeFileSync(join(folder, "gateway.sh"), withPollInterval(script(folder, admin, adminUnreachable), pollSeconds));
    writeFileSync(join(folder, "switches.map"), `traffic ${traffic}\nsections ${sections}\ntrading open\n`);
    const child = spawn("bash", [join(folder, "gateway.sh")], { stdio: ["ignore", "pipe", "pipe"] });
    const ended = new Promise<number | null>((resolve) => child.on("exit", (code) => resolve(code)));
    const url = (port: number) => `http://127.0.0.1:${port}`;
    const gateway = new LiveGateway(url(frontend), url(api), url(rl), folder, child, ended);
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text: Buffer) => (gateway.output += text.toString()));
    return gateway;
  }

  get log(): string {
    return this.output;
  }

  /** Replaces the map file as Nomad's templates do: written beside it, then renamed. */
  writeSwitches(traffic: string, sections: string, trading = "open"): void {
    writeFileSync(join(this.folder, "switches.new"), `traffic ${traffic}\nsections ${sections}\ntrading ${trading}\n`);
    renameSync(join(this.folder, "switches.new"), join(this.folder, "switches.map"));
  }

  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  /** Process id of HAProxy itself. */
  haproxyPid(): number {
    return Number(spawnSync("pgrep", ["-P", String(this.child.pid), "haproxy"], { encoding: "utf8" }).stdout.trim());
  }

  /** Waits until GET on the API's port answers `expected` from a backend. */
  async serves(expected = /^from /): Promise<void> {
    await until(
      async () => expected.test(await text(`${this.api}/answer`)),
      `the gateway serves ${expected}: ${this.output}`,
    );
  }

  async stop(): Promise<void> {
    this.child.kill("SIGTERM");
    await this.ended;
    rmSync(this.folder, { recursive: true });
  }
}

function script(folder: string, admin: number, adminUnreachable: boolean): string {
  const here = GATEWAY_SCRIPT.replaceAll("/local/", `${folder}/`).replaceAll(
    "127.0.0.1/9999",
    `127.0.0.1/${adminUnreachable ? 1 : admin}`,
  );
  return adminUnreachable ? here.replaceAll(`-ge ${MAX_FAILED_POLLS}`, "-ge 2") : here;
}

function withPollInterval(source: string, seconds?: number): string {
  if (seconds === undefined) return source;
  const pause = /\bpause [\d.]+/;
  if (!pause.test(source)) throw new Error("the script has no pause to change");
  return source.replace(pause, `pause ${seconds}`);
}

export async function text(url: string): Promise<string> {
  return fetch(url, { headers: { connection: "close" } }).then(
    (r) => r.text(),
    () => "",
  );
}

export const until = createWait({ ms: 10_000, everyMs: 20 });

async function freePorts(count: number): Promise<number[]> {
  const servers = await Promise.all(
    Array.from(
      { length: count },
      () =>
        new Promise<ReturnType<typeof createServer>>((resolve) => {
          const s = createServer().listen(0, "127.0.0.1", () => resolve(s));
        }),
    ),
  );
  const ports = servers.map((s) => (s.address() as AddressInfo).port);
  await Promise.all(servers.map((s) => new Promise((resolve) => s.close(resolve))));
  return ports;
}
