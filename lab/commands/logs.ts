/** `gvfx lab logs`: shows the logs of a machine, one of its systemd units, or a job's tasks. */
import { Option, type Command } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { declareModes } from "../../scripts/command/modes";
import { readLabEndpointsAndCredentials } from "../systems/credentials";
import { DockerClient } from "../../scripts/systems/docker";
import { listLabMachines, type LabMachineDefinition } from "../systems/machines";
import { createLabClients } from "../systems/clients";
import type { NomadClient } from "../../scripts/systems/nomad/client";
import { printJobLogs } from "../../scripts/health/logs-and-exec/job-logs";
import { SYSTEMD_UNITS_WITH_VIEWABLE_LOGS, parseLineCount } from "../../scripts/health/logs-and-exec/options";
import { resolveJobName } from "../../scripts/systems/nomad/job-names";
import { requireLab } from "../environments/require-lab";
import type { Lab } from "../environments/schema";

type SystemdLogUnit = (typeof SYSTEMD_UNITS_WITH_VIEWABLE_LOGS)[number];

interface LogOptions {
  readonly follow: boolean;
  /** Number of lines to show from the end of the log. */
  readonly tail: number;
  /**
   * systemd unit whose log to show, on an app node or the witness (the third Nomad server).
   * @default the machine's entire log
   */
  readonly unit?: SystemdLogUnit;
  readonly signal?: AbortSignal;
}

interface LabLogClients {
  /** Docker client. @default the local Docker daemon */
  readonly engine?: DockerClient;
  /** Creates the Nomad client. @default the lab's Nomad, with credentials from the Terraform states */
  readonly nomad?: (env: Environment, lab: Lab) => NomadClient | undefined;
}

/** Prints the logs of the named machine or job. @throws Error when the name is unknown, or no logs are available */
export async function printLabLogs(
  env: Environment,
  name: string,
  options: LogOptions,
  write: (text: string) => void,
  { engine = new DockerClient(), nomad = labNomadClient }: LabLogClients = {},
): Promise<void> {
  const lab = requireLab(env);
  const machines = listLabMachines(env, lab);
  const machine = machines.find((candidate) => candidate.name === name);
  if (machine) return writeMachineLogs(machine, options, engine, write);
  const job = resolveJobName(name, env);
  if (!job)
    throw new Error(
      `nothing in the lab is named ${name}; machines: ${machines.map((it) => it.name).join(", ")}; jobs are named gvfx-..., see: npm run gvfx -- lab status`,
    );
  if (options.unit)
    throw new Error(`${job} is a job and has no units; --unit is for server-1, server-2 and the witness`);
  const client = nomad(env, lab);
  if (!client) throw new Error(`Nomad is not deployed, so ${job} has no logs; bring the lab up with: npm run lab`);
  await printJobLogs(job, options, {
    client,
    nodes: machines,
    write,
    docker: (node, args, line) => engine.inside(node.container).follow(args, line, { signal: options.signal }),
    status: "npm run gvfx -- lab status",
  });
}

async function writeMachineLogs(
  machine: LabMachineDefinition,
  { follow, tail, unit, signal }: LogOptions,
  engine: DockerClient,
  write: (line: string) => void,
): Promise<void> {
  const { name, role, container } = machine;
  const hasUnits = role === "node" || role === "witness";
  if (unit && !hasUnits) throw new Error(`${name} runs one program and has no units; remove --unit`);
  const args = hasUnits
    ? [
        ...["exec", container, "journalctl", "--no-pager", "-n", `${tail}`],
        ...(unit ? ["-u", unit] : []),
        ...(follow ? ["-f"] : []),
      ]
    : ["logs", "--tail", `${tail}`, ...(follow ? ["--follow"] : []), container];
  const status = await engine.follow(args, write, { signal });
  if (status !== 0 && !signal?.aborted)
    throw new Error(
      `the log of ${name}${unit ? `, unit ${unit},` : ""} could not be read (status ${status}); check that it is running: npm run gvfx -- lab status`,
    );
}

function labNomadClient(env: Environment, lab: Lab): NomadClient | undefined {
  return createLabClients(env, lab, readLabEndpointsAndCredentials(env)).nomad;
}

interface LogsDependencies extends CommandIo {
  /** Clients that the logs are read from. @default the local lab */
  readonly sources?: LabLogClients;
}

export function registerLogsCommand(lab: Command, environment: () => Environment, io: LogsDependencies = {}): void {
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
      createCommandActionFactory(environment, io, { interrupt: {} })(
        ({ env, writeLog, signal }, name: string, options: Omit<LogOptions, "signal">) =>
          printLabLogs(env, name, { ...options, signal }, writeLog, io.sources),
      ),
    );
}
