/**
 * `gvfx lab logs` and `gvfx lab exec`. Unlike the platform's commands, they go through Docker instead of SSH, and so
 * reach every machine of the lab, even one that is cut off.
 */
import { Option, type Command } from "commander";
import type { Environment } from "../../environments/schema";
import { declareExitCodes } from "../../scripts/command/exit-codes";
import type { CommandIo } from "../../scripts/command/io";
import { declareModes, refuseFlags } from "../../scripts/command/modes";
import { printJobLogs } from "../../scripts/health/logs-and-exec/job-logs";
import { SYSTEMD_UNITS_WITH_VIEWABLE_LOGS, parseLineCount } from "../../scripts/health/logs-and-exec/options";
import { runningTasks, selectTask } from "../../scripts/health/logs-and-exec/tasks";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import { LabDockerClient } from "../systems/docker";
import type { NomadClient } from "../../scripts/systems/nomad/client";
import { resolveJobName } from "../../scripts/systems/nomad/job-names";
import { requireLab } from "../environments/require-lab";
import { connectToLabNomad } from "../systems/clients";
import { listLabMachines, type LabMachineDefinition } from "../systems/machines";

export interface LabLogsAndExecDependencies extends CommandIo {
  /** Docker client. @default the local Docker daemon */
  readonly engine?: LabDockerClient;
  /** Creates the Nomad client. @default the lab's Nomad, with credentials from the Terraform states */
  readonly nomad?: (env: Environment) => Pick<NomadClient, "allocations" | "taskLog">;
  /** Whether `exec` allocates a TTY. @default whether standard input and output are a terminal */
  readonly terminal?: boolean;
}

interface LogFlags {
  readonly follow: boolean;
  readonly tail: number;
  readonly unit?: string;
}

const STATUS_COMMAND = "npm run gvfx -- lab status";

export function registerLogsAndExecCommands(
  lab: Command,
  environment: () => Environment,
  io: LabLogsAndExecDependencies = {},
): void {
  const { engine = new LabDockerClient(), nomad = connectToLabNomad } = io;
  const { terminal = process.stdin.isTTY && process.stdout.isTTY } = io;
  const run = createCommandActionFactory(environment, io);

  declareModes(lab.command("logs"), "reads")
    .description("show the logs of a machine or a job, including its last failed allocation")
    .argument("<machine|job>", "for example server-1, consul-2, gvfx-api")
    .option("-f, --follow", "follow new output", false)
    .addOption(new Option("-n, --tail <lines>", "lines from the end").argParser(parseLineCount).default(100))
    .addOption(
      new Option("--unit <unit>", "systemd unit on server-1, server-2 or the witness").choices(
        SYSTEMD_UNITS_WITH_VIEWABLE_LOGS,
      ),
    )
    .action(
      run(
        async ({ env, writeLog: write, signal }, name: string, flags: LogFlags) => {
          const place = resolveMachineOrJob(env, name);
          if ("job" in place) {
            if (flags.unit)
              throw new Error(
                `${place.job} is a job and has no units; --unit is for server-1, server-2 and the witness`,
              );
            return printJobLogs(place.job, flags, {
              client: nomad(env),
              nodes: place.machines,
              write,
              docker: (node, args, line) => engine.inside(node.container).follow(args, line, { signal }),
              status: STATUS_COMMAND,
            });
          }
          const status = await engine.follow(buildMachineLogArguments(place, flags), write, { signal });
          if (status !== 0 && !signal.aborted)
            throw new Error(
              `the log of ${name}${flags.unit ? `, unit ${flags.unit},` : ""} could not be read (status ${status}); check that it is running: ${STATUS_COMMAND}`,
            );
        },
        { interrupt: {} },
      ),
    );

  const exec: Command = declareModes(declareExitCodes(lab.command("exec"), { meanings: "the command's own" }), "writes")
    .description("run a command on a machine or in a job's container")
    .argument("<machine|job>", "for example device, server-1, gvfx-api")
    .argument("<command...>", "after --, for example: -- sh")
    .option("--node <name>", "which node, for a job that runs on several")
    .option("--task <name>", "which task, for a job with several")
    .addHelpText("after", "\nExample: gvfx lab exec device -- curl -s http://gvfx-api.service.consul:8787/health")
    .action(
      run(async ({ env }, name: string, command: string[], choice: { node?: string; task?: string }) => {
        const place = resolveMachineOrJob(env, name);
        const enter = ["exec", terminal ? "-it" : "-i"];
        if (!("job" in place)) {
          refuseFlags(exec, ["--node", "--task"], "a machine");
          return engine.runInteractive([...enter, place.container, ...command]);
        }
        const tasks = runningTasks(await nomad(env).allocations(), place.machines, place.job);
        const { node, container } = selectTask(tasks, choice, place.job, STATUS_COMMAND);
        return engine.runInteractive([...enter, node.container, "docker", ...enter, container, ...command]);
      }),
    );
}

/** @throws Error listing the machines if the name is neither a machine's nor a job's */
function resolveMachineOrJob(
  env: Environment,
  name: string,
): LabMachineDefinition | { readonly job: string; readonly machines: readonly LabMachineDefinition[] } {
  const machines = listLabMachines(env, requireLab(env));
  const machine = machines.find((candidate) => candidate.name === name);
  if (machine) return machine;
  const job = resolveJobName(name, env);
  if (job) return { job, machines };
  throw new Error(
    `nothing in the lab is named ${name}; machines: ${machines.map((it) => it.name).join(", ")}; jobs are named gvfx-..., see: ${STATUS_COMMAND}`,
  );
}

/** Returns the `docker` arguments that print a Nomad server's journal, or the output of any other machine. */
function buildMachineLogArguments(
  { name, role, container }: LabMachineDefinition,
  { follow, tail, unit }: LogFlags,
): string[] {
  if (role === "node" || role === "witness") {
    const journal = ["journalctl", "--no-pager", "-n", `${tail}`, ...(unit ? ["-u", unit] : [])];
    return ["exec", container, ...journal, ...(follow ? ["-f"] : [])];
  }
  if (unit) throw new Error(`${name} runs one program and has no units; remove --unit`);
  return ["logs", "--tail", `${tail}`, ...(follow ? ["--follow"] : []), container];
}
