/** The core gvfx commands, which operate the platform. registry.ts adds the others. */
import { Command } from "commander";
import type { EnvironmentParser } from "../environments/parse";
import type { Environment } from "../environments/schema";
import { version } from "../package.json";
import { acceptanceCommands } from "./health/acceptance/command";
import { alertsCommand } from "./health/alerts/command";
import { dataCommand, type CommandSection } from "./data/command";
import { deployCommand } from "./deploy/command";
import { initCommand } from "./deploy/init/command";
import { explainFailedDeploymentCommand } from "./deploy/why/command";
import { diffCommand } from "./deploy/diff/command";
import { waitUntilHealthy } from "./health/post-deploy-check";
import { doctorCommand } from "./health/doctor/command";
import { hcpCommand } from "./deploy/hcp/command";
import { imagesCommand } from "./deploy/images/command";
import { addExampleEnvironmentGuard } from "./systems/example-guard";
import { createLeaseCommand } from "./worker/command";
import { previewCommand } from "./deploy/preview/command";
import { createPrintUrlsCommand } from "./health/open";
import { logsAndExecCommands } from "./health/logs-and-exec/command";
import { statusCommand } from "./health/status/command";
import { createReleaseCommand } from "./release/command";
import { reviewCommand } from "./deploy/review/command";
import { caCertificateCommand, rotateCommand } from "./keys/rotation/command";
import { recoveryKitCommand } from "./keys/kit/command";
import { secretsCommand } from "./keys/secrets/command";
import { createTradingCommand } from "./trading/command";
import { parseEnvironmentForTradingCommands } from "./trading/emergency/environment";

export type EnvironmentLoader = (parse?: EnvironmentParser) => Environment;

/** Additional gvfx commands, grouped by the section of `--help` in which they appear. */
export interface ExtraCommandsByHelpSection {
  readonly data?: readonly CommandSection[];
  readonly migration?: readonly Command[];
  readonly development?: readonly Command[];
}

export function createCoreProgram(environment: EnvironmentLoader, optional: ExtraCommandsByHelpSection = {}): Command {
  const { data = [], migration = [], development = [] } = optional;
  const program = new Command("gvfx")
    .description(
      "Operates the tv-goldviewfx platform. GVFX_ENV selects the environment, by name or file path (default: production).",
    )
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .version(version);
  const groups: Readonly<Record<string, readonly Command[]>> = {
    "Get started:": [
      initCommand(),
      previewCommand(environment),
      doctorCommand(),
      deployCommand(environment, { checkHealth: waitUntilHealthy }),
    ],
    "Release the app:": [createReleaseCommand(environment)],
    "Stop and resume orders:": [createTradingCommand(() => environment(parseEnvironmentForTradingCommands))],
    "Check and troubleshoot:": [
      statusCommand(environment),
      explainFailedDeploymentCommand(environment),
      ...logsAndExecCommands(environment),
      createPrintUrlsCommand(environment),
      alertsCommand(environment),
      ...acceptanceCommands(environment),
    ],
    "Change the platform:": [diffCommand(environment), imagesCommand(environment), hcpCommand(environment)],
    "Manage secrets and keys:": [
      secretsCommand(environment),
      rotateCommand(environment),
      caCertificateCommand(environment),
      recoveryKitCommand(environment),
    ],
    "Move data and the worker:": [dataCommand(environment, data), ...migration, createLeaseCommand(environment)],
    "Rehearse and develop:": [...development, reviewCommand(environment)],
  };
  for (const [heading, commands] of Object.entries(groups))
    for (const command of commands) program.addCommand(command.helpGroup(heading));
  program.commandsGroup("Help:").helpCommand(true);
  return addExampleEnvironmentGuard(program);
}
