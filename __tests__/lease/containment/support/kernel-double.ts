/**
 * A double of the kernel's process table, behind /proc, ps, spawn and kill, on a fake clock. No real process is started
 * or signalled. The program tests run the same containments on the real kernel.
 */
import childProcess from "node:child_process";
import { EventEmitter } from "node:events";
import fs from "node:fs";
import { PassThrough } from "node:stream";
import timers from "node:timers/promises";
import { install, type Clock } from "@sinonjs/fake-timers";
import { replace } from "../../../support/replace-export";

/** PID of the first spawned process. Above any real PID, so it never equals this process's. */
export const FIRST_CHILD = 5_000_000;
export const OWN_NAMESPACE = "pid:[100]";

export interface ProcessDouble {
  name: string;
  parent: number;
  state: string;
  startedAt: number;
  namespace?: string;
  innerPid?: number;
  group?: number;
  environment?: string;
  /** How the process survives SIGKILL: it is stuck in the kernel, or belongs to another user. */
  survives?: "stuck" | "EPERM";
}

class ChildDouble extends EventEmitter {
  readonly stdin = new PassThrough();
  /** The data written to file descriptor 3. */
  readonly received: string[] = [];
  readonly stdio = [
    this.stdin,
    null,
    null,
    Object.assign(new EventEmitter(), { write: (text: string) => this.received.push(text) }),
  ];

  constructor(
    readonly pid: number | undefined,
    readonly command: string[],
    readonly options: { env: Record<string, string>; stdio: string[]; detached: boolean },
  ) {
    super();
  }

  kill(name: NodeJS.Signals): void {
    if (kernel.processes.has(this.pid!)) process.kill(this.pid!, name);
  }
}

const systemError = (code: string): Error => Object.assign(new Error(code), { code });

class KernelDouble {
  readonly processes = new Map<number, ProcessDouble>();
  readonly children: ChildDouble[] = [];
  /** Each call of kill, as "SIGNAL PID". */
  readonly signals: string[] = [];
  /** The target of /proc/self, or undefined without /proc. */
  self: string | undefined = String(process.pid);
  canSpawn = true;
  /** Result of a probe that runs to completion, such as that of unshare. */
  probe: { status: number | null; stdout?: string; stderr?: string; error?: Error } = { status: 7 };
  probes = 0;
  /** Changes the output of ps. */
  filterListing = (listing: string): string => listing;

  add(pid: number, fields: Partial<ProcessDouble> = {}): ProcessDouble {
    const added = { name: "bun", parent: 1, state: "S", startedAt: 1, namespace: OWN_NAMESPACE, ...fields };
    this.processes.set(pid, added);
    return added;
  }

  end(pid: number, code: number | null, signal: string | null = null): void {
    this.processes.delete(pid);
    this.children.find((child) => child.pid === pid)?.emit("exit", code, signal);
  }

  kill(pid: number, name: string): true {
    this.signals.push(`${name} ${pid}`);
    const targets = [...this.processes].filter(([other, { group }]) =>
      pid === -1 ? other !== 1 && other !== process.pid : pid < 0 ? group === -pid : other === pid,
    );
    if (targets.length === 0) throw systemError("ESRCH");
    if (pid > 0 && targets[0][1].survives === "EPERM") throw systemError("EPERM");
    for (const [other, { survives }] of targets) if (name === "SIGKILL" && !survives) this.end(other, null, name);
    return true;
  }

  readProcFile(path: string): string {
    if (path === "/proc/uptime") return `${clock.now / 1_000} 0\n`;
    const [, , id, file] = path.split("/");
    const found = this.processes.get(id === "self" ? process.pid : Number(id));
    const text =
      file === undefined
        ? this.self
        : found &&
          {
            stat: `${id} (${found.name}) ${found.state} ${found.parent} ${"0 ".repeat(15)}1 0 ${found.startedAt} 0\n`,
            status: `Name:\t${found.name}\nNSpid:\t${id}${found.innerPid ? `\t${found.innerPid}` : ""}\nThreads:\t1\n`,
            ns: found.namespace,
          }[file];
    if (text === undefined) throw systemError("ENOENT");
    return text;
  }

  listWithPs(): string {
    const rows = [...this.processes].map(
      ([pid, { group = 1, state, name, environment = "" }]) => `  ${pid}  ${group} ${state} ${name} ${environment}\n`,
    );
    return this.filterListing(rows.join(""));
  }
}

export let kernel: KernelDouble;
export let clock: Clock;

/** Installs a new kernel for each test. It runs an init and this process, and has every tool in /usr/bin. */
export function useKernelDouble(): void {
  beforeEach(() => {
    kernel = new KernelDouble();
    kernel.add(1, { name: "docker-init", parent: 0 });
    kernel.add(process.pid);
    clock = install({ toFake: ["setTimeout", "clearTimeout"], now: 50_000 });
    jest.spyOn(performance, "now").mockImplementation(() => clock.now);
    replace(timers, "setTimeout", (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)));
    replace(process, "platform", "linux");
    replace(process, "ppid", 1);
    replace(process, "kill", (pid: number, name: string) => kernel.kill(pid, name));
    const intercept = (name: keyof typeof fs, prefix: string, answer: (path: string) => unknown): void => {
      const original = fs[name] as (...args: unknown[]) => unknown;
      replace(fs, name, (path: unknown, ...rest: unknown[]) =>
        String(path).startsWith(prefix) ? answer(String(path)) : original(path, ...rest),
      );
    };
    intercept("readFileSync", "/proc", (path) => kernel.readProcFile(path));
    intercept("readlinkSync", "/proc", (path) => kernel.readProcFile(path));
    intercept("readdirSync", "/proc", () => ["self", "uptime", "99", ...[...kernel.processes.keys()].map(String)]);
    // The real time since boot would look like a suspend beside the fake clock.
    intercept("openSync", "/proc", () => {
      throw systemError("EACCES");
    });
    intercept("accessSync", "/usr/bin/", () => undefined);
    intercept("statSync", "/usr/bin/", () => ({ isFile: () => true }));
    replace(childProcess, "spawnSync", () => (kernel.probes++, kernel.probe));
    replace(childProcess, "execFile", (...args: unknown[]) =>
      (args.at(-1) as (error: null, result: object) => void)(null, { stdout: kernel.listWithPs() }),
    );
    replace(childProcess, "spawn", (program: string, args: string[], options: ChildDouble["options"]) => {
      const pid = kernel.canSpawn ? FIRST_CHILD + kernel.children.length : undefined;
      if (pid) kernel.add(pid, { parent: process.pid, group: pid });
      kernel.children.push(new ChildDouble(pid, [program, ...args], options));
      return kernel.children.at(-1);
    });
  });
  afterEach(() => {
    jest.restoreAllMocks();
    clock.uninstall();
  });
}
