/** `gvfx lab exec`: runs a command on a machine, or in a job's container. */
import type { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { readLabEndpointsAndCredentials } from "../systems/credentials";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { DockerClient } from "../../scripts/systems/docker";
import { listLabMachines, type LabMachineDefinition } from "../systems/machines";
import { createLabClients } from "../systems/clients";
import type { NomadAllocation } from "../../scripts/systems/nomad/client";
import { selectTask, runningTasks } from "../../scripts/health/logs-and-exec/tasks";
import { resolveJobName, type JobSections } from "../../scripts/systems/nomad/job-names";
import { declareExitCodes } from "../../scripts/command/exit-codes";
import { declareModes, refuseFlags } from "../../scripts/command/modes";
import { requireLab } from "../environments/require-lab";
import type { Lab } from "../environments/schema";

interface ExecOptions {
  /**
   * Node on which to run the command, if the job runs on several.
   * @default the first
   */
  readonly node?: string;
  /**
   * Task in which to run the command, if the job has several.
   * @default the first
   */
  readonly task?: string;
  /** Whether to allocate a TTY. */
  readonly terminal: boolean;
}

interface ExecDependencies extends CommandIo {
  /** Docker client. @default the local Docker daemon */
  readonly engine?: DockerClient;
  /** Lists the allocations. @default queries the lab's Nomad */
  readonly allocations?: (env: Environment, lab: Lab) => Promise<readonly NomadAllocation[]>;
  /** Whether to allocate a TTY. @default whether standard input and output are a terminal */
  readonly terminal?: boolean;
}

/**
 * Returns the `docker` arguments that run a command in the named machine or job.
 * @throws Error when the name is unknown, or the job is not running
 */
export function buildDockerExecArguments(
  name: string,
  command: readonly string[],
  { node, task, terminal }: ExecOptions,
  machines: readonly LabMachineDefinition[],
  allocations: readonly NomadAllocation[],
  env: JobSections = {},
): string[] {
  const exec = ["exec", terminal ? "-it" : "-i"];
  const machine = machines.find((candidate) => candidate.name === name);
  if (machine) return [...exec, machine.container, ...command];
  const job = resolveJobName(name, env);
  if (!job)
    throw new Error(
      `nothing in the lab is named ${name}; machines: ${machines.map((it) => it.name).join(", ")}; jobs are named gvfx-..., see: npm run gvfx -- lab status`,
    );
  const tasks = runningTasks(allocations, machines, job);
  const fits = selectTask(tasks, { node, task }, job, "npm run gvfx -- lab status");
  return [...exec, fits.node.container, "docker", ...exec, fits.container, ...command];
}

export function registerExecCommand(lab: Command, environment: () => Environment, io: ExecDependencies = {}): void {
  const {
    engine = new DockerClient(),
    allocations = listLabAllocations,
    terminal = process.stdin.isTTY && process.stdout.isTTY,
  } = io;
  const run = createCommandActionFactory(environment, io);
  declareModes(declareExitCodes(lab.command("exec"), { meanings: "the command's own" }), "writes")
    .description("run a command on a machine or in a job's container")
    .argument("<machine|job>", "for example device, server-1, gvfx-api")
    .argument("<command...>", "after --, for example: -- sh")
    .option("--node <name>", "which node, for a job that runs on several")
    .option("--task <name>", "which task, for a job with several")
    .addHelpText("after", "\nExample: gvfx lab exec device -- curl -s http://gvfx-api.service.consul:8787/health")
    .action(
      run(
        async (
          { env },
          name: string,
          command: string[],
          choice: { readonly node?: string; readonly task?: string },
          exec: Command,
        ) => {
          const section = requireLab(env);
          const machines = listLabMachines(env, section);
          const isMachine = machines.some((machine) => machine.name === name);
          if (isMachine) refuseFlags(exec, ["--node", "--task"], "a machine");
          const running = isMachine || !resolveJobName(name, env) ? [] : await allocations(env, section);
          return engine.runInteractive(
            buildDockerExecArguments(name, command, { ...choice, terminal: terminal ?? false }, machines, running, env),
          );
        },
      ),
    );
}

async function listLabAllocations(env: Environment, lab: Lab): Promise<readonly NomadAllocation[]> {
  const { nomad } = createLabClients(env, lab, readLabEndpointsAndCredentials(env));
  if (!nomad) throw new Error("Nomad is not deployed, so no job runs; bring the lab up with: npm run lab");
  return nomad.allocations();
}
