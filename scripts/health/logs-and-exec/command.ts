/** `gvfx logs` and `gvfx exec`. Both locate a job through Nomad, and connect to its node over SSH. */
import { Command, Option } from "commander";
import { quoteShellWord } from "../../../contracts/shell";
import type { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { errorMessage } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { EXIT_CODE, declareExitCodes } from "../../command/exit-codes";
import { declareModes, refuseFlags } from "../../command/modes";
import { extendTransport, type Connection } from "../../systems/connection";
import { NomadClient } from "../../systems/nomad/client";
import { resolveJobName } from "../../systems/nomad/job-names";
import { NomadTaskLogs } from "../../systems/nomad/task-logs";
import { runInteractive, runScript, type SshTarget } from "../../systems/ssh";
import { printJobLogs } from "./job-logs";
import { SYSTEMD_UNITS_WITH_VIEWABLE_LOGS, parseLineCount, parsePattern, parseSince } from "./options";
import type { RunOnNode } from "./search/container";
import { JobLogSearch, type JobSearchContext } from "./search/job";
import { searchJournal } from "./search/journal";
import { belongsToJob, selectTask, runningTasks } from "./tasks";

export interface LogsAndExecDependencies extends CommandIo {
  /** Whether the session is interactive. @default whether standard input and output are a terminal */
  readonly terminal?: boolean;
  /** Creates the Nomad client. @default uses the operator's token for `logs`, and the read-only token for `exec` */
  readonly nomad?: (connection: Connection) => Pick<NomadClient, "allocations" | "taskLog">;
  /** Creates the client for Nomad's log files. @default a client with the operator's token */
  readonly taskLogs?: (connection: Connection, signal: AbortSignal) => JobSearchContext["nomad"];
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
  readonly tail?: number;
  readonly since?: Duration;
  readonly grep?: RegExp;
  readonly unit: string;
}

const CREDENTIALS_HELP =
  "\nNeeds NOMAD_TOKEN (the reader token is enough) to locate a job, and the node's key in the SSH agent, as a deploy does.";

const LOGS_HELP = `
With --since or --grep, all allocations that Nomad still has are searched, including replaced ones, and merged in time order.
Nomad stores no time per line, so --since keeps a line whose age is unknown, and says so.
Reading an allocation that has ended needs the operator's token; the reader's may not read Nomad's logs.`;

const DEFAULT_TAIL = 100;
/**
 * Default `--tail` for a log search: high enough to show all matches of most searches, but bounded, because lines are
 * merged in memory before printing.
 */
const DEFAULT_SEARCH_TAIL = 1_000;

export function logsAndExecCommands(environment: () => Environment, io: LogsAndExecDependencies = {}): Command[] {
  const {
    terminal = Boolean(process.stdin.isTTY && process.stdout.isTTY),
    taskLogs = (connection, signal) => {
      const endpoint = connection.nomad("operator");
      return new NomadTaskLogs({ ...endpoint, transport: { ...endpoint.transport, signal } });
    },
    script = (node, text, onLine, signal) => runScript(node, text, { onLine, signal, discardOutput: true }),
    attach = (node, command, interactive) => runInteractive(node, command, { terminal: interactive }),
  } = io;
  const nomad = (connection: Connection, role: "reader" | "operator"): Pick<NomadClient, "allocations" | "taskLog"> =>
    io.nomad?.(connection) ??
    new NomadClient(extendTransport(connection.nomad(role), { reuseConnections: true, compress: true }));
  const run = createCommandActionFactory(environment, io);
  const logs: Command = declareModes(new Command("logs"), "reads")
    .description("print or search the logs of a job or a node")
    .argument("<job|node>", "for example gvfx-api, server-1")
    .option("-f, --follow", "keep printing new lines", false)
    .option(
      "-n, --tail <lines>",
      `number of recent lines to print of each log (default: ${DEFAULT_TAIL}; ${DEFAULT_SEARCH_TAIL} with --since or --grep)`,
      parseLineCount,
    )
    .option("--since <duration>", "only lines of this last period, such as 15m or 2d", parseSince)
    .option("--grep <pattern>", "only lines that match this regular expression", parsePattern)
    .addOption(
      new Option("--unit <unit>", "systemd unit, for a node")
        .choices(SYSTEMD_UNITS_WITH_VIEWABLE_LOGS)
        .default("nomad"),
    )
    .addHelpText("after", LOGS_HELP + CREDENTIALS_HELP)
    .action(
      run(
        async ({ env, connection, writeLog: write, logError: note, signal }, name: string, flags: LogFlags) => {
          const { follow, grep, unit } = flags;
          const since = flags.since && Math.max(0, Date.now() - flags.since.milliseconds);
          const searching = since !== undefined || grep !== undefined;
          const tail = flags.tail ?? (searching ? DEFAULT_SEARCH_TAIL : DEFAULT_TAIL);
          const gvfx = gvfxInvocation(env.name);
          const status = `${gvfx} status`;
          const place = await resolveNodeOrJob(env, name, () => nomad(connection, "reader"));
          if ("job" in place) refuseFlags(logs, ["--unit"], "a job");
          const runOnNode: RunOnNode = async (node, command, onLine) =>
            script(connection.machine(node), buildKillOnSshDisconnectScript(command), onLine, signal);
          if ("job" in place && searching) {
            const context = { nomad: taskLogs(connection, signal), run: runOnNode, write, note, gvfx, signal };
            const search = new JobLogSearch(place.job, { since, grep, tail }, context);
            await search.printHistory();
            if (follow) await search.follow();
            return search.complete ? EXIT_CODE.ok : EXIT_CODE.failed;
          }
          let silent = false;
          // Report an unreachable node and continue, so that the other nodes' logs are still shown.
          const on = (node: string, command: readonly string[], onLine: (line: string) => void): Promise<boolean> =>
            runOnNode(node, command, onLine).then(
              () => true,
              (error: Error) => {
                if (signal.aborted) return false;
                write(`The logs on ${node} could not be read: ${error.message}. Fix: check the node with ${status}`);
                silent = true;
                return false;
              },
            );
          if ("job" in place)
            await printJobLogs(
              place.job,
              { follow, tail },
              {
                client: nomad(connection, "operator"),
                nodes: env.nodes,
                write,
                docker: ({ name: node }, args, onLine) => on(node, ["docker", ...args], onLine),
                status,
              },
            );
          else if (searching)
            await searchJournal(
              unit,
              { since, grep, tail, follow },
              { run: (command, onLine) => on(place.node, command, onLine), write, note },
            );
          else {
            const journal = ["journalctl", "--no-pager", "--unit", unit, "--lines", `${tail}`];
            await on(place.node, [...journal, ...(follow ? ["--follow"] : [])], write);
          }
          return silent ? EXIT_CODE.failed : EXIT_CODE.ok;
        },
        { interrupt: {} },
      ),
    );

  const exec: Command = declareModes(
    declareExitCodes(new Command("exec"), { meanings: "the exit status of the command" }),
    "writes",
  )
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
          const place = await resolveNodeOrJob(env, name, () => nomad(connection, "reader"));
          if ("node" in place) {
            refuseFlags(exec, ["--node", "--task"], "a node");
            return attach(connection.machine(place.node), command, terminal);
          }
          const tasks = runningTasks(await nomad(connection, "reader").allocations(), env.nodes, place.job);
          const { node, container } = selectTask(tasks, choice, place.job, `${gvfxInvocation(env.name)} status`);
          const inside = ["docker", "exec", terminal ? "-it" : "-i", container, ...command];
          return attach(connection.machine(node.name), inside, terminal);
        },
      ),
    );
  return [logs, exec];
}

/**
 * Returns a shell script that runs `command` and kills it when the SSH connection closes, so that a log follower is not
 * left running on the node. The braces make the shell read the whole script before `cat` starts to consume the same
 * standard input.
 */
export function buildKillOnSshDisconnectScript(command: readonly string[]): string {
  return `{ exec 3<&0
${command.map(quoteShellWord).join(" ")} 2>&1 </dev/null & it=$!
{ cat <&3; kill $it; } >/dev/null 2>&1 & watch=$!
wait $it; status=$?; kill $watch; exit $status; }
`;
}

/**
 * Resolves a name to an app node or a job. Only Nomad knows the jobs that main.ts adds.
 * @throws Error listing the nodes if it is neither
 */
async function resolveNodeOrJob(
  env: Environment,
  name: string,
  nomad: () => Pick<NomadClient, "allocations">,
): Promise<{ readonly node: string } | { readonly job: string }> {
  if (env.nodes.some((node) => node.name === name)) return { node: name };
  const job = resolveJobName(name, env);
  if (job) return { job };
  let unread = "";
  try {
    if ((await nomad().allocations()).some(({ jobId }) => belongsToJob(jobId, name))) return { job: name };
  } catch (error) {
    unread = `Nomad could not be searched for a job that main.ts adds: ${errorMessage(error).split("\n")[0]}\n`;
  }
  const nodes = env.nodes.map((node) => node.name).join(", ");
  throw new Error(
    `"${name}" is neither a job nor an app node of "${env.name}"\n${unread}` +
      `Nothing was read or run.\nFix: name a node (${nodes}), or a job listed by: ${gvfxInvocation(env.name)} status`,
  );
}
