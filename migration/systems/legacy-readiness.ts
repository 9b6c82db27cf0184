/** Read-only checks that the legacy host supports every operation that the migration to Nomad will run on it. */
import { pathOperand, quoteShellWord, sh, shellCode } from "../../contracts/shell";
import { PROCESS_INSPECTION_SHELL_FUNCTIONS } from "../../scripts/systems/legacy/processes";
import { LOGIN_ENVIRONMENT_SCRIPT, markReadOnly, type ScriptRunner } from "../../scripts/systems/legacy/shell";
import { DATABASE_WRITER_PROCESSES, type HostStatus } from "../../scripts/systems/legacy/types";

interface HostRequirements {
  /** Shell commands from `legacy.commands` in the environment file that the migration will run on the legacy host. */
  readonly commands: readonly string[];
  /** Files in the app's checkout on the legacy host that the migration will replace if they exist. */
  readonly files: readonly string[];
}

interface Probe {
  /** Shell command that exits with 0 if the check passes. */
  readonly test: string;
  readonly problem: string;
}

/** Runs the readiness checks, and returns a message for each problem. @param run runs a script in the checkout */
export async function findReadinessProblems(
  run: ScriptRunner,
  status: HostStatus,
  needs: HostRequirements,
): Promise<string[]> {
  const commands = [...new Set(needs.commands)];
  const inSession = [...inspectionProbes(status), ...needs.files.map(fileProbe)];
  const inLogin = [...commands.flatMap(commandProbes), ...runtimeProbes(status, commands)];
  const probes = [...inSession, ...inLogin];
  const tests = (some: readonly Probe[]): string =>
    some
      .map(
        (probe) =>
          sh`if (${shellCode(probe.test)}) </dev/null >/dev/null 2>&1; then echo ok ${probes.indexOf(probe)}; fi`,
      )
      .join("\n");
  const lines = await markReadOnly(run)(
    `(\n${PROCESS_INSPECTION_SHELL_FUNCTIONS}\n${tests(inSession)}\n)\n${LOGIN_ENVIRONMENT_SCRIPT}\nload_login_environment\n${tests(inLogin)}`,
  );
  return probes.filter((_, index) => !lines.includes(`ok ${index}`)).map(({ problem }) => problem);
}

function inspectionProbes({ writers }: HostStatus): Probe[] {
  const running = DATABASE_WRITER_PROCESSES.flatMap((writer) =>
    writers[writer].ours ? [[writer, writers[writer].running!.pid] as const] : [],
  );
  return [
    ...["bash", "curl", "mktemp"].map((tool) => ({
      test: `command -v ${tool}`,
      problem: `${tool} is not on the PATH of an SSH session on the legacy host. Fix: install it`,
    })),
    {
      test: '[ "$(printf x | sum | wc -c)" -eq 65 ] && [ "$(field x | base64 --decode)" = x ]',
      problem:
        "the legacy host cannot hash or decode a file, so no env file could be replaced. Fix: install base64, and sha256sum or shasum",
    },
    {
      test: "directory_of $$ && peers_of $$",
      problem:
        "the legacy host does not show a process's working directory and connections, so a stray worker would go unnoticed. " +
        "Fix: on macOS make `lsof -p $$` work in an SSH session; on Linux mount /proc",
    },
    ...running.map(([writer, pid]) => ({
      test: `kill -0 ${pid}`,
      problem: `the SSH user may not signal the legacy ${writer} (process ${pid}), so it could not be stopped. Fix: set legacy.host.ssh.user to the user that it runs as`,
    })),
  ];
}

const fileProbe = (path: string): Probe => ({
  test: sh`file=$(target_of ${pathOperand(path)}); [ ! -e "$file" ] || { [ -w "$file" ] && [ -w "$(dirname "$file")" ] && [ -w "$(dirname ${pathOperand(path)})" ]; }`,
  problem: `the SSH user may not replace ${path} in the legacy checkout. Fix: make the file and its directory writable for that user`,
});

const executableTestCommand = (program: string): string =>
  program.includes("/") ? `[ -f ${program} ] && [ -x ${program} ]` : `bash -c 'command -v ${program}'`;

function commandProbes(command: string): Probe[] {
  const unit = /^systemctl ((?:--user )?)(?:start|stop) ([\w@.-]+)$/.exec(command);
  return [
    {
      test: `bash -n -c ${quoteShellWord(command)}`,
      problem: `bash on the legacy host cannot parse "${command}". Fix: correct it in legacy.commands`,
    },
    ...parseProgramNames(command).map((program) => ({
      test: executableTestCommand(program),
      problem:
        `"${command}" needs ${program}, which the login shell on the legacy host does not find or may not execute. ` +
        `Fix: install it, add it to that shell's PATH, or correct legacy.commands`,
    })),
    ...(unit
      ? [
          {
            test: `! command -v systemctl || systemctl ${unit[1]}cat ${unit[2]}`,
            problem: `"${command}" names a unit that systemd on the legacy host does not know. Fix: create it, or correct legacy.commands`,
          },
        ]
      : []),
  ];
}

/**
 * Returns checks that a start script can find the legacy worker's and API's runtime (`bun` or `node`) on the PATH.
 * Returns none if a service manager, which has its own PATH, starts both processes.
 */
function runtimeProbes({ writers }: HostStatus, commands: readonly string[]): Probe[] {
  if (!commands.flatMap(parseProgramNames).some((program) => /\/|^(ba|z)?sh$/.test(program))) return [];
  const runtimes = DATABASE_WRITER_PROCESSES.flatMap(
    (writer) => /^(bun|node)(?= )/.exec(writers[writer].running?.args ?? "")?.[0] ?? [],
  );
  return [...new Set(runtimes)].map((runtime) => ({
    test: executableTestCommand(runtime),
    problem:
      `the legacy processes run on ${runtime}, which the login shell on the legacy host does not find, ` +
      `so they could not be started again. Fix: add it to PATH in that shell's startup files`,
  }));
}

/** Returns the names of the programs that a shell command runs, stopping at any part that could change the PATH. */
export function parseProgramNames(command: string): string[] {
  // Include programs that the command itself checks for with `command -v`, even inside quotes.
  const programs = [...command.matchAll(/command -v ([\w-]+) >\/dev\/null \|\| \{ echo/g)].map(([, name]) => name);
  for (const part of command.replace(/\\.|'[^']*'|"(?:\\.|[^"\\])*"|\$\([^)]*\)|\d?>&\d?|&>/g, "?").split(/[;&|\n]+/)) {
    if (/^[\s({]*(\.|source|for|case)\s|\bPATH=/.test(part)) break;
    const program = part.split(/[\s()]+/).find((word) => !/^(|\{|\w+=.*|nohup|exec|env)$/.test(word)) ?? "";
    const isRelative = /^[^~/].*\//.test(program);
    if (/^[\w.~/][\w./+-]*$/.test(program) && !(isRelative && programs.includes("cd"))) programs.push(program);
  }
  return [...new Set(programs)];
}
