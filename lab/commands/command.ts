/** `gvfx lab`: the whole platform in containers on this machine. */
import { Command, Option } from "commander";
import { loadEnvironment } from "../../environments/load";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { formatLabUrls, deployLab, formatLabComponentsTable } from "./up";
import { readAppCheckoutSettings } from "./app-source";
import { registerBreakCommand, registerHealCommand } from "./break/command";
import { tearDownLab } from "./down";
import { registerLogsAndExecCommands } from "./logs-and-exec";
import { registerOutagesCommand } from "./outages/command";
import { registerLabStatusCommand } from "./status/command";
import { createPrintUrlsCommand } from "../../scripts/health/open";
import type { Environment } from "../../environments/schema";
import type { StepTiming } from "../../scripts/procedure/runner";
import { CUTOVER_SIDES, type CutoverSide } from "../../scripts/systems/sides";
import { declareExitCodes, EXIT_CODE } from "../../scripts/command/exit-codes";
import { declareModes, refuseFlags } from "../../scripts/command/modes";
import { requireLab } from "../environments/require-lab";

interface LabCommandDependencies extends CommandIo {
  /** Whether to show progress as a live task list. @default whether standard output is a terminal */
  readonly terminal?: boolean;
}

export function createLabCommand(io: LabCommandDependencies = {}): Command {
  const { variables = process.env } = io;
  const { terminal = (process.stdout.isTTY ?? false) && !variables.CI } = io;
  const environment = () => loadEnvironment(variables.GVFX_ENV ?? "lab");
  const run = createCommandActionFactory(environment, io);
  const command = declareExitCodes(new Command("lab"), { onError: EXIT_CODE.failed }).description(
    "run the four stacks in local containers, with doubles for the app, Convex and the exchange",
  );

  declareModes(command.command("up"), "writes")
    .description("build and deploy the lab, and wait until it is healthy; resumes an earlier run")
    .option("--timings", "print how long each step took", false)
    .addOption(
      new Option(
        "--owner <side>",
        "who runs the worker: nomad always hands it to Nomad, legacy keeps the current owner (default: Nomad, on the first run only)",
      ).choices(CUTOVER_SIDES),
    )
    .addHelpText(
      "after",
      "\nGVFX_APP_SOURCE=CHECKOUT builds and runs the real app in place of its doubles;\n" +
        "GVFX_APP_IMAGES=backend,frontend limits it to some of its images (the RL service downloads 4 GB).\n" +
        "GVFX_LAB_CONVEX=official (or an image) runs the real Convex on both sides, with the checkout's functions;\n" +
        "an empty GVFX_APP_IMAGES then keeps the app's doubles.",
    )
    .action(
      run(async ({ env, write }, { timings, owner }: { timings: boolean; owner?: CutoverSide }, up: Command) => {
        const lab = requireLab(env);
        const appSource = readAppCheckoutSettings(variables);
        if (lab.existing) {
          refuseFlags(up, ["--owner"], "a lab of existing machines");
          const timed = await deployLab(env, lab, { appSource, terminal, write });
          if (timings) write(`\n${formatStepTimingsTable(timed)}`);
          return write("\nThe machines are up, without the platform. Next: lab/README.md#existing-machines");
        }
        write(
          `The lab "${env.name}" on this machine. What is real, and what is a double:\n${formatLabComponentsTable(lab, appSource)}\n`,
        );
        const began = Date.now();
        const timed = await deployLab(env, lab, { appSource, owner, terminal, write });
        write(`\nThe lab is up, after ${((Date.now() - began) / 1000).toFixed(0)} s:\n${formatLabUrls(env, lab)}`);
        if (timings) write(`\n${formatStepTimingsTable(timed)}`);
      }),
    );

  declareModes(command.command("down"), "writes")
    .description("permanently delete the lab's containers, volumes, network and Terraform state")
    .option("--stacks", "first destroy the stacks in reverse order, as on real machines", false)
    .action(
      run(async ({ env, write }, { stacks }: { stacks: boolean }) => {
        await tearDownLab(env, requireLab(env), { stacks, terminal, write });
      }),
    );

  const registers = [
    registerLabStatusCommand,
    registerOpenCommand,
    registerLogsAndExecCommands,
    registerBreakCommand,
    registerHealCommand,
    registerOutagesCommand,
  ];
  for (const register of registers) register(command, environment, { ...io, variables });
  return command;
}

/** Adds the platform's `open`, restricted to a lab. */
function registerOpenCommand(lab: Command, environment: () => Environment, io: CommandIo): void {
  const labEnvironment = (): Environment => {
    const env = environment();
    requireLab(env);
    return env;
  };
  const open = createPrintUrlsCommand(labEnvironment, io).copyInheritedSettings(lab);
  lab.addCommand(open.description("print the URLs of the UIs and APIs, and how to log in"));
}

/** Formats each step's duration as a Markdown table, for lab/README.md. */
export function formatStepTimingsTable(timed: readonly StepTiming[]): string {
  return [
    "| step | seconds |",
    "|---|---|",
    ...timed.map(({ title, seconds }) => `| ${title} | ${seconds.toFixed(1)} |`),
  ].join("\n");
}
