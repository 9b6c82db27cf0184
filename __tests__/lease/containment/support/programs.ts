/** Runs the containment with real processes, which the tests find by a marker in their environment. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { bundleModules, type Defect } from "../../support/planted-defects";
import { createWait } from "../../../support/wait";

const DRIVER = join(__dirname, "driver.mjs");
const MARK = "GVFX_MARK=";
/** Time allowed for killed processes to die on a very busy machine. An idle machine takes about 20 ms. */
export const DEAD_WITHIN_MS = 5000;
/** A process that outlives its wrapper by this long counts as having escaped. */
export const SURVIVAL_THRESHOLD_MS = 2000;

export type ContainmentKind = "container" | "host";
export interface DriverMessage {
  readonly problem?: string | null;
  readonly started?: true;
  readonly refused?: string;
  readonly exited?: number;
  readonly pid?: number;
  readonly dead?: number;
  readonly log?: string;
  readonly message?: string;
}

const findInPath = (name: string): string | undefined =>
  (process.env.PATH ?? "")
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find((file) => {
      try {
        accessSync(file, constants.X_OK);
        return true;
      } catch {
        return false;
      }
    });

export const BUN = findInPath("bun");

/**
 * Declares a test group for each runtime of the lease program: Bun, as in production, and Node, as on some legacy
 * hosts. The Bun group is reported as skipped if Bun is missing.
 */
export function describeEachRuntime(body: (runtime: string) => void): void {
  describe("node", () => body(process.execPath));
  if (BUN) describe("bun", () => body(BUN));
  else describe.skip("bun (skipped: it is not on PATH)", () => body("bun"));
}

/** Command prefix that simulates a container: the program that follows becomes PID 1 of a new PID namespace. */
export const IN_NEW_NAMESPACE = ["unshare", "--pid", "--fork", "--kill-child=KILL", "--mount-proc", "--"];
export const INIT =
  findInPath("tini") ??
  findInPath("docker-init") ??
  (existsSync("/usr/libexec/docker/docker-init") ? "/usr/libexec/docker/docker-init" : undefined);
/** Command prefix that switches to the user nobody, because a worker on a host does not run as root. */
export const AS_NOBODY = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "--"];

const canRunUnder = (command: readonly string[]): boolean =>
  spawnSync(command[0], [...command.slice(1), "true"]).status === 0;

/** Like `describe`, but skips the group, with the reason, if this machine cannot create the required namespaces. */
export function describeOnLinux(title: string, needs: "root" | "user namespaces", body: () => void): void {
  const asNobody = process.geteuid?.() === 0 ? AS_NOBODY : [];
  const absent =
    process.platform !== "linux"
      ? "not Linux"
      : needs === "root"
        ? canRunUnder(IN_NEW_NAMESPACE)
          ? ""
          : "no PID namespace can be made: root needs CAP_SYS_ADMIN"
        : canRunUnder([...asNobody, "unshare", "--user", "--map-current-user", "--pid", "--fork", "--"])
          ? ""
          : "no user namespaces for others than root";
  if (absent) describe.skip(`${title} (skipped: ${absent})`, body);
  else describe(title, body);
}

/** A world-readable temporary directory for a test file's scripts and bundles. */
export class TemporaryFolder {
  readonly path = mkdtempSync(join(tmpdir(), "gvfx-contain-"));

  constructor() {
    chmodSync(this.path, 0o755);
  }

  /** Writes a shell script and returns its path. */
  script(name: string, text: string): string {
    const file = join(this.path, name);
    writeFileSync(file, `#!/bin/sh\n${text}\n`);
    chmodSync(file, 0o755);
    return file;
  }

  /** Bundles the containment modules with the given defects, and returns the bundle's path. */
  bundle(defects: readonly Defect[] = []): string {
    const folder = mkdtempSync(join(this.path, "bundle-"));
    chmodSync(folder, 0o755);
    const file = join(folder, "containment.mjs");
    writeFileSync(file, bundleModules(["containment"], "esm", defects));
    return file;
  }

  /** Returns the path of a containment bundle in which each text of `module` is replaced. */
  bundleWithDefects(module: string, ...replacements: readonly (readonly [text: string, by: string])[]): string {
    return this.bundle(replacements.map(([text, by]) => ({ module, text, by })));
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

export interface WrapperOptions {
  readonly runtime: string;
  readonly kind: ContainmentKind;
  readonly command: readonly string[];
  /** Command prefix before the runtime, for a namespace, an init or another user. @default none */
  readonly under?: readonly string[];
  /** Path of the containment bundle. */
  readonly bundle: string;
  /** Directory to prepend to PATH. @default none */
  readonly path?: string;
}

/** A running driver.mjs, which wraps a command in the containment until the test ends. */
export class Wrapper {
  private static count = 0;
  readonly mark = `${MARK}${process.pid}-${++Wrapper.count}`;
  readonly messages: DriverMessage[] = [];
  readonly ended: Promise<number | null>;
  private readonly process: ChildProcess;

  constructor({ runtime, kind, command, under = [], bundle, path }: WrapperOptions) {
    const all = [...under, runtime, DRIVER, bundle, kind, "--", ...command];
    this.process = spawn(all[0], all.slice(1), {
      stdio: ["pipe", "pipe", "inherit"],
      env: {
        ...process.env,
        PATH: path ? `${path}${delimiter}${process.env.PATH}` : process.env.PATH,
        GVFX_MARK_OF_CHILDREN: this.mark.slice(MARK.length),
      },
    });
    this.process.stdin?.on("error", () => {});
    createInterface({ input: this.process.stdout as NodeJS.ReadableStream }).on("line", (line) => {
      try {
        this.messages.push(JSON.parse(line) as DriverMessage);
      } catch {
        // Lines that are not JSON are the command's own output.
      }
    });
    this.ended = new Promise((done) => this.process.once("exit", (code) => done(code)));
  }

  send(...words: readonly string[]): this {
    this.process.stdin?.write(words.map((word) => `${word}\n`).join(""));
    return this;
  }

  /** Waits up to 60 s for the driver's first message that has `field`, and returns it. */
  async waitForMessage(field: keyof DriverMessage): Promise<DriverMessage> {
    await until(
      () => this.messages.some((s) => field in s),
      `the wrapper says "${field}"; it said ${JSON.stringify(this.messages)}`,
    );
    return this.messages.find((s) => field in s) as DriverMessage;
  }

  /** Returns the host PID of the driver, skipping the programs that launch it. */
  pid(): number {
    for (let pid = this.process.pid as number; ;) {
      if (
        commandLine(pid).includes(DRIVER) &&
        !/^(unshare|tini|docker-init|setpriv|\S*\/(tini|docker-init))\0/.test(commandLine(pid))
      )
        return pid;
      const child = pids().find((p) => parentOf(p) === pid);
      if (child === undefined) throw new Error(`no wrapper below PID ${this.process.pid}`);
      pid = child;
    }
  }

  /** Returns the PIDs of the command and all of its live descendants. */
  livePids(): number[] {
    return pids().filter((pid) => isAlive(pid) && hasMarker(pid, this.mark));
  }

  /** Waits until at least `count` of the command's processes are alive. */
  async waitForProcesses(count: number): Promise<void> {
    await until(
      () => this.livePids().length >= count,
      `${count} processes are up; there are ${this.livePids().length}, and the wrapper said ${JSON.stringify(this.messages)}`,
    );
  }

  /**
   * Kills the wrapper with SIGKILL, and waits up to `withinMs` for its processes to die. Returns the elapsed time and
   * the surviving PIDs.
   */
  async killAndMeasure(withinMs: number): Promise<{ readonly ms: number; readonly left: readonly number[] }> {
    const began = performance.now();
    process.kill(this.pid(), "SIGKILL");
    for (;;) {
      const left = this.livePids();
      const ms = performance.now() - began;
      if (left.length === 0 || ms > withinMs) return { ms, left };
      await new Promise((done) => setTimeout(done, 1));
    }
  }

  /**
   * Kills the wrapper while it may be starting the command `script`. Returns whether the command survives or starts
   * later.
   */
  async isOutlivedBy(script: string): Promise<boolean> {
    process.kill(this.pid(), "SIGKILL");
    await this.ended;
    let since: number | undefined;
    let empty = 0;
    // A process's environment is briefly unreadable during exec, so a single empty scan proves nothing.
    await until(() => {
      const alive = this.livePids();
      empty = alive.length === 0 ? empty + 1 : 0;
      since = alive.some((pid) => commandLine(pid).split("\0")[1] === script) ? (since ?? Date.now()) : undefined;
      return empty > 5 || Date.now() - (since ?? Infinity) > SURVIVAL_THRESHOLD_MS;
    }, "the start that was under way has come to an end");
    return since !== undefined;
  }

  /** Kills the wrapper and all of its processes, including any that a planted defect let survive. */
  end(): void {
    this.process.kill("SIGKILL");
    for (let round = 0; round < 50 && this.livePids().length > 0; round++)
      for (const pid of this.livePids()) spawnSync("kill", ["-KILL", String(pid)]);
  }
}

export const until = createWait({ ms: 60_000, everyMs: 25 });

const readOrEmpty = (file: string): string => {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
};
const pids = (): number[] =>
  readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
const commandLine = (pid: number): string => readOrEmpty(`/proc/${pid}/cmdline`);
const hasMarker = (pid: number, mark: string): boolean =>
  readOrEmpty(`/proc/${pid}/environ`).split("\0").includes(mark);
const stat = (pid: number): string[] =>
  readOrEmpty(`/proc/${pid}/stat`)
    .replace(/^.*\) /s, "")
    .split(" ");
const parentOf = (pid: number): number => Number(stat(pid)[1]);
const isAlive = (pid: number): boolean => !["Z", "X", "", undefined].includes(stat(pid)[0]);
