import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, relative } from "node:path";
import {
  shellExitCode,
  findProgram,
  findSystemTool,
  resolveCommandProgramPath,
} from "../../../runtime/worker-lease/containment-child";
import { findUnshareCommand } from "../../../runtime/worker-lease/containment-namespace";
import { isAlive, formatProcesses, parseProcStat } from "../../../runtime/worker-lease/containment-processes";
import { replace } from "../../support/replace-export";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-contain-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function program(name: string, text = "exit 0"): string {
  const file = join(folder, name);
  writeFileSync(file, `#!/bin/sh\n${text}\n`);
  chmodSync(file, 0o755);
  return file;
}

const stat = (name: string, state: string, threads: number) =>
  `4711 (${name}) ${state} 42 4711 4711 0 -1 4194304 1 2 3 4 5 6 7 8 20 0 ${threads} 0 987654 1000 10 18446744073709551615\n`;

describe("a process in /proc", () => {
  it("is parsed with any characters in its name", () => {
    expect(parseProcStat(stat("sh) Z 1 (", "S", 3))).toEqual({
      pid: 4711,
      name: "sh) Z 1 (",
      state: "S",
      parent: 42,
      threads: 3,
      startedAt: "987654",
    });
  });

  it.each([
    ["S", 1, true],
    ["R", 4, true],
    ["D", 1, true],
    ["T", 1, true],
    ["t", 1, true],
    ["Z", 1, false],
    ["X", 1, false],
    ["Z", 0, false],
    // Only the main thread has exited. Another thread could still place an order.
    ["Z", 2, true],
  ])("in state %s with %i threads counts as alive = %s", (state, threads, alive) => {
    expect(isAlive(parseProcStat(stat("bun", state, threads)))).toBe(alive);
  });

  it("a list of processes is formatted as PID and name for the first five, followed by a count of the rest", () => {
    const list = [1, 2, 3, 4, 5, 6, 7].map((pid) => ({ ...parseProcStat(stat("sleep", "S", 1)), pid }));
    expect(formatProcesses(list.slice(0, 2))).toBe("1 sleep, 2 sleep");
    expect(formatProcesses(list)).toBe("1 sleep, 2 sleep, 3 sleep, 4 sleep, 5 sleep and 2 more");
  });
});

describe("the worker's command", () => {
  it("resolves to the first executable file of that name in the worker's PATH, ignoring directories and relative PATH entries", () => {
    const file = program("echo");
    writeFileSync(join(folder, "text"), "");
    expect(resolveCommandProgramPath(["echo", "a b"], { PATH: `/nowhere${delimiter}${folder}` })).toEqual([
      file,
      "a b",
    ]);
    expect(findProgram("text", folder)).toBeUndefined();
    expect(findProgram(file, undefined)).toBe(file);
    // A directory also has execute permission, but is not a program.
    expect(findProgram(folder, undefined)).toBeUndefined();
    // Relative PATH entries are ignored, so the working directory is never searched.
    expect(findProgram("echo", relative(process.cwd(), folder))).toBeUndefined();
  });

  it("is looked up in the system directories if PATH is unset, and system tools are looked up in PATH first and then in those directories", () => {
    expect(findProgram("sh", undefined)).toMatch(/\/bin\/sh$/);
    replace(process, "env", { PATH: folder });
    expect(findSystemTool("sh")).toMatch(/\/bin\/sh$/);
    const own = program("sh");
    expect(findSystemTool("sh")).toBe(own);
  });

  it("is refused if it is not found, and the error lists the searched paths", () => {
    expect(() => resolveCommandProgramPath(["no-such"], { PATH: "/nowhere" })).toThrow(
      "no-such cannot be started: no executable file of that name in PATH (/nowhere)",
    );
    expect(() => resolveCommandProgramPath(["./no-such"], {})).toThrow(
      /^\.\/no-such cannot be started: no executable file of that name$/,
    );
    expect(() => resolveCommandProgramPath(["no-such"], {})).toThrow("in PATH (/usr/local/bin:/usr/bin:");
    expect(() => resolveCommandProgramPath([], {})).toThrow("no command was given; give one after --");
  });

  it.each<[number | null, NodeJS.Signals | null, number]>([
    [0, null, 0],
    [7, null, 7],
    [null, "SIGTERM", 143],
    [null, "SIGKILL", 137],
    [null, null, 128],
  ])("ending with exit code %s and signal %s maps to the shell exit status %i", (code, signal, result) => {
    expect(shellExitCode(code, signal)).toBe(result);
  });
});

describe("choosing the unshare command for the worker's PID namespace", () => {
  /** Probes a fake host on which unshare succeeds only if a shell condition on its arguments ("$*") is true. */
  const host = (condition: string, root: boolean, settings: Record<string, string> = {}) => {
    const setpriv = program(
      "setpriv",
      `if ${condition}; then exit 7; fi; echo "unshare: unshare failed: Operation not permitted" >&2; exit 1`,
    );
    return findUnshareCommand({
      root,
      tool: (name) => (name === "setpriv" ? setpriv : `/tools/${name}`),
      read: (name) => settings[name],
    });
  };
  const has = (text: string) => `case "$*" in *${text}*) true;; *) false;; esac`;

  it("as root, the command mounts a new /proc and creates no user namespace", () => {
    expect(host("true", true).unshare?.slice(1)).toEqual([
      "--pdeathsig",
      "KILL",
      "--",
      "/tools/unshare",
      "--pid",
      "--fork",
      "--kill-child=KILL",
      "--mount-proc",
      "--propagation",
      "slave",
      "--",
    ]);
  });

  it("--mount-proc is dropped if /proc cannot be mounted, and --user is added if the PID namespace needs a user namespace", () => {
    const unmounted = host(`! ${has("--mount-proc")}`, true).unshare ?? [];
    expect(unmounted).not.toContain("--user");
    expect(unmounted.slice(-2)).toEqual(["--kill-child=KILL", "--"]);
    expect(host(has("--user"), true).unshare).toEqual(
      expect.arrayContaining(["--user", "--map-current-user", "--mount-proc"]),
    );
    expect(host("true", false).unshare).toEqual(
      expect.arrayContaining(["--user", "--map-current-user", "--mount-proc"]),
    );
  });

  it.each([
    ["kernel.apparmor_restrict_unprivileged_userns", "1", "0"],
    ["kernel.unprivileged_userns_clone", "0", "1"],
    ["user.max_user_namespaces", "0", "15000"],
  ])(
    "if the sysctl %s forbids user namespaces, the error names it and gives the command that changes it",
    (name, is, allow) => {
      const { problem, unshare } = host("false", false, { [name]: is });
      expect(unshare).toBeUndefined();
      expect(problem).toContain(
        "no PID namespace can be created for the worker (unshare: unshare failed: Operation not permitted). Nothing is started",
      );
      expect(problem).toContain(`${name} is ${is}`);
      expect(problem).toContain(`echo '${name} = ${allow}' | sudo tee /etc/sysctl.d/`);
      expect(problem).toContain("run this program as root, and the command as its user: ... -- setpriv --reuid USER");
      expect(problem).not.toContain("seccomp");
    },
  );

  it("if unshare fails for an unknown reason, the error suggests util-linux and Docker's seccomp=unconfined", () => {
    expect(host("false", true, { "user.max_user_namespaces": "96365" }).problem).toMatch(
      /use util-linux .*\n.*--security-opt seccomp=unconfined$/,
    );
  });

  it.each([
    [0, false],
    [1_000, true],
  ])("for the user id %d, the command includes --user = %s", (user, expected) => {
    replace(process, "geteuid", () => user);
    const setpriv = program("setpriv", "exit 7");
    expect(findUnshareCommand({ tool: () => setpriv }).unshare?.includes("--user")).toBe(expected);
  });

  it("if unshare or setpriv is not installed, the error names the missing tools and the package to install", () => {
    expect(
      findUnshareCommand({ root: true, tool: (name) => (name === "unshare" ? undefined : name), read: () => undefined })
        .problem,
    ).toMatch(/^unshare not found\. .*apt-get install util-linux$/);
    expect(findUnshareCommand({ tool: (name) => (name === "setpriv" ? undefined : name) }).problem).toMatch(
      /^setpriv not found/,
    );
    expect(findUnshareCommand({ root: true, tool: () => undefined, read: () => undefined }).problem).toMatch(
      /^setpriv and unshare not found/,
    );
  });
});
