/**
 * `gvfx logs` and `gvfx exec`. They locate a job through Nomad, and reach its node over SSH, as a foundation deploy
 * does.
 */
import { Command, Option } from "commander";
import { quoted } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { gvfxInvocation } from "../../command/invocation";
import { EXIT_CODE, declareExitCodes } from "../../command/exit-codes";
import type { Connection } from "../../systems/connection";
import { NomadClient } from "../../systems/nomad/client";
import { runInteractive, runScript, type SshTarget } from "../../systems/ssh";
import { printJobLogs } from "./job-logs";
import { LOG_UNITS, parseLineCount } from "./options";
import { selectTask, resolveJobName, runningTasks } from "./tasks";

export interface LogsAndExecDependencies extends CommandIo {
  /** Whether the session is interactive. @default whether standard input and output are a terminal */
  readonly terminal?: boolean;
  /** Creates the Nomad client. @default a client with the environment's reader token */
  readonly nomad?: (connection: Connection) => Pick<NomadClient, "allocations" | "taskLog">;
  /** Runs a shell script on a node, passing each output line to `onLine`. @default over SSH */
  readonly script?: (
    node: SshTarget,
    text: string,
    onLine: (line: string) => void,
    signal: AbortSignal,
  ) => Promise<unknown>;
  /** Runs a command on a node, attached to the operator's terminal. @default over SSH */
  readonly attach?: (node: SshTarget, command: readonly string[], terminal: boolean) => Promise<number>;
}

interface LogFlags {
  readonly follow: boolean;
  readonly tail: number;
  readonly unit: string;
}

const CREDENTIALS_HELP =
  "\nNeeds NOMAD_TOKEN (the reader token is enough) to locate a job, and the node's key in the SSH agent, as a deploy does. The lab needs neither.";

export function logsAndExecCommands(environment: () => Environment, io: LogsAndExecDependencies = {}): Command[] {
  const {
    terminal = Boolean(process.stdin.isTTY && process.stdout.isTTY),
    nomad = (connection) => new NomadClient(connection.nomad("reader")),
    script = (node, text, onLine, signal) => runScript(node, text, { onLine, signal }),
    attach = (node, command, interactive) => runInteractive(node, command, { terminal: interactive }),
  } = io;
  const run = createCommandActionFactory(environment, io);
  const logs = new Command("logs")
    .description("print the logs of a node, or of a job and its last failed allocation")
    .argument("<job|node>", "for example gvfx-api, server-1")
    .option("-f, --follow", "keep printing new lines", false)
    .addOption(
      new Option("-n, --tail <lines>", "number of recent lines to print").argParser(parseLineCount).default(100),
    )
    .addOption(new Option("--unit <unit>", "systemd unit, for a node").choices(LOG_UNITS).default("nomad"))
    .addHelpText("after", CREDENTIALS_HELP)
    .action(
      run(
        async ({ env, connection, write, signal }, name: string, { follow, tail, unit }: LogFlags) => {
          const status = `${gvfxInvocation(env.name)} status`;
          const place = resolveNodeOrJob(env, name);
          let silent = false;
          // A node that cannot be reached does not hide the logs of the others.
          const on = (node: string, command: readonly string[], onLine: (line: string) => void) =>
            script(connection.machine(node), killOnDisconnectScript(command), onLine, signal).catch((error: Error) => {
              if (signal.aborted) return;
              write(`The logs on ${node} could not be read: ${error.message}. Fix: check the node with ${status}`);
              silent = true;
            });
          if ("node" in place) {
            const journal = ["journalctl", "--no-pager", "--unit", unit, "--lines", `${tail}`];
            await on(place.node, [...journal, ...(follow ? ["--follow"] : [])], write);
          } else
            await printJobLogs(
              place.job,
              { follow, tail },
              {
                client: nomad(connection),
                nodes: env.nodes,
                write,
                docker: ({ name: node }, args, onLine) => on(node, ["docker", ...args], onLine),
                status,
              },
            );
          return silent ? EXIT_CODE.failed : EXIT_CODE.ok;
        },
        { interrupt: {} },
      ),
    );

  const exec = declareExitCodes(new Command("exec"), { meanings: "the exit status of the command" })
    .description("run a command in a job's container or on a node, and exit with its status")
    .argument("<job|node>", "for example gvfx-api, server-1")
    .argument("<command...>", "after --, for example: -- sh")
    .option("--node <name>", "which node, for a job that runs on several")
    .option("--task <name>", "which task, for a job with several")
    .addHelpText("after", CREDENTIALS_HELP)
    .action(
      run(
        async (
          { env, connection },
          name: string,
          command: string[],
          choice: { readonly node?: string; readonly task?: string },
        ) => {
          const place = resolveNodeOrJob(env, name);
          if ("node" in place) return attach(connection.machine(place.node), command, terminal);
          const tasks = runningTasks(await nomad(connection).allocations(), env.nodes, place.job);
          const { node, container } = selectTask(tasks, choice, place.job, `${gvfxInvocation(env.name)} status`);
          const inside = ["docker", "exec", terminal ? "-it" : "-i", container, ...command];
          return attach(connection.machine(node.name), inside, terminal);
        },
      ),
    );
  return [logs, exec];
}

/**
 * Returns a script that kills `command` when the SSH connection closes. Otherwise a command that is waiting for new log
 * lines would stay on the node. The braces make the shell read the whole script first, because `cat` shares its
 * standard input.
 */
export function killOnDisconnectScript(command: readonly string[]): string {
  return `{ exec 3<&0
${command.map(quoted).join(" ")} 2>&1 </dev/null & it=$!
{ cat <&3; kill $it; } >/dev/null 2>&1 & watch=$!
wait $it; status=$?; kill $watch; exit $status; }
`;
}

/** Resolves a name to an app node or a job. @throws Error listing the nodes if it is neither */
function resolveNodeOrJob(env: Environment, name: string): { readonly node: string } | { readonly job: string } {
  if (env.nodes.some((node) => node.name === name)) return { node: name };
  const job = resolveJobName(name);
  if (job) return { job };
  const nodes = env.nodes.map((node) => node.name).join(", ");
  throw new Error(
    `"${name}" is neither a job nor an app node of "${env.name}"\n` +
      `Nothing was read or run.\nFix: name a node (${nodes}), or a job listed by: ${gvfxInvocation(env.name)} status`,
  );
}
