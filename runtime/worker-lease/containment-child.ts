/** Finds and spawns programs. A failure to start is thrown, and an exit is reported as a shell exit code. */
import { spawn, type ChildProcess } from "node:child_process";
import { accessSync, constants as files, statSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, isAbsolute, join } from "node:path";
import type { Duplex } from "node:stream";

/** Directories to search for programs if PATH is unset or lacks the system directories. */
const SYSTEM_PATH = ["/usr/local/bin", "/usr/bin", "/bin", "/usr/sbin", "/sbin"];

function isExecutable(path: string) {
  try {
    accessSync(path, files.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * Returns the executable file for a command's first word, found as a shell would find it.
 * @param path a directory list in the format of PATH
 */
export function findProgram(word: string, path: string | undefined): string | undefined {
  if (word.includes("/")) return isExecutable(word) ? word : undefined;
  return (path ? path.split(delimiter) : SYSTEM_PATH)
    .filter(isAbsolute)
    .map((folder) => join(folder, word))
    .find(isExecutable);
}

/** Returns the path of a tool, searching PATH and then the system directories. */
export function findSystemTool(name: string): string | undefined {
  return findProgram(name, [...(process.env.PATH ?? "").split(delimiter), ...SYSTEM_PATH].join(delimiter));
}

/** Replaces the command's program name with its path, so that a shell cannot interpret the name differently. */
export function resolveCommandProgramPath(
  command: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): string[] {
  if (command.length === 0)
    throw new Error("no command was given; give one after --, for example: -- bun run worker.ts");
  const program = findProgram(command[0], env.PATH);
  if (program === undefined)
    throw new Error(
      `${command[0]} cannot be started: no executable file of that name${command[0].includes("/") ? "" : ` in PATH (${env.PATH ?? SYSTEM_PATH.join(delimiter)})`}`,
    );
  return [program, ...command.slice(1)];
}

/** Returns the exit code that a shell would report: 128 + n if signal n ended the process. */
export function shellExitCode(code: number | null, signal: NodeJS.Signals | null) {
  return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
}

export interface SpawnedProcess {
  child: ChildProcess;
  pid: number;
  exited: Promise<{ code: number }>;
  /** The lease program's end of the channel to the child's file descriptor 3. Set only if the caller requested one. */
  channel?: Duplex;
}

/**
 * Spawns a program in a new session, so that Ctrl-C in a terminal reaches only the lease program, which then decides
 * how to stop the worker.
 */
export function spawnDetached(
  command: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  input: "ignore" | "pipe",
  { channel = false }: { readonly channel?: boolean } = {},
): SpawnedProcess {
  const child = spawn(command[0], command.slice(1), {
    env,
    stdio: [input, "inherit", "inherit", ...(channel ? ["pipe" as const] : [])],
    detached: true,
  });
  // A failed spawn is detected by the missing PID. Its later "error" event would crash this program if unhandled.
  child.on("error", () => {});
  if (child.pid === undefined)
    throw new Error(
      `${command[0]} cannot be started: no process could be created. Check the system's limits on processes, open files and memory.`,
    );
  const exited = new Promise<{ code: number }>((done) =>
    child.once("exit", (code, signal) => done({ code: shellExitCode(code, signal) })),
  );
  return {
    child,
    pid: child.pid,
    exited,
    ...(channel ? { channel: child.stdio[3] as Duplex } : {}),
  };
}
