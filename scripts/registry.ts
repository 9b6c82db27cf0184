/** Registers all gvfx commands. No other source file imports migration/. */
import { Command } from "commander";
import type { EnvironmentParser } from "../environments/parse";
import type { Environment } from "../environments/schema";
import { version } from "../package.json";
import { acceptanceCommands } from "./health/acceptance/command";
import { acceptanceDrillCommands } from "./drill/acceptance/command";
import { alertsCommand } from "./health/alerts/command";
import { dataCommand } from "./data/command";
import { deployCommand } from "./deploy/command";
import { initCommand } from "./deploy/init/command";
import { explainFailedDeploymentCommand } from "./deploy/why/command";
import { docsCommand, generateDocsPages, type DocsPageGenerator } from "./build/docs/command";
import { diffCommand } from "./deploy/diff/command";
import { waitUntilHealthy } from "./health/post-deploy-check";
import { doctorCommand } from "./health/doctor/command";
import { drillCommand } from "./drill/command";
import { hcpCommand } from "./deploy/hcp/command";
import { imagesCommand } from "./deploy/images/command";
import { addExampleEnvironmentGuard } from "./systems/example-guard";
import { requireSourceCheckout } from "./command/invocation";
import { createLabCommand } from "./lab/command";
import { createLeaseCommand } from "./worker/command";
import { previewCommand } from "./deploy/preview/command";
import { openCommand } from "./health/open";
import { logsAndExecCommands } from "./health/logs-and-exec/command";
import { statusCommand } from "./health/status/command";
import { releaseCommand } from "./release/command";
import { renderCommand } from "./build/render";
import { reviewCommand } from "./deploy/review/command";
import { caCertificateCommand, rotateCommand } from "./keys/rotation/command";
import { kitCommand } from "./keys/kit/command";
import { secretsCommand } from "./keys/secrets/command";
import { createTradingCommand } from "./trading/command";
import { parseForTrading } from "./trading/emergency/environment";
import { migration } from "./migration/extension";

/** An optional feature that adds commands and documentation pages, and can be removed as a unit. */
interface Extension {
  readonly commands: (environment: () => Environment) => Command[];
  readonly dataCommands: (environment: () => Environment) => readonly Command[];
  readonly addHooks: (program: Command, environment: () => Environment) => void;
  readonly pages: DocsPageGenerator;
}

const extensions: Extension[] = [];
extensions.push(migration);

export function renderDocs(program: Command): ReturnType<typeof generateDocsPages> {
  return generateDocsPages(
    program,
    extensions.map(({ pages }) => pages),
  );
}

export function createProgram(environment: (parse?: EnvironmentParser) => Environment): Command {
  const program = new Command("gvfx")
    .description(
      "Operates the tv-goldviewfx platform. GVFX_ENV selects the environment, by name or file path (default: production).",
    )
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .version(version);
  const [lab, docs, drill] = [createLabCommand(), docsCommand(() => renderDocs(program)), drillCommand()];
  for (const command of [lab, docs, ...drill.commands])
    command.hook("preAction", (_, action) => requireSourceCheckout(action));
  for (const command of acceptanceDrillCommands(environment)) drill.addCommand(command);
  const groups: Readonly<Record<string, readonly Command[]>> = {
    "Get started:": [
      initCommand(),
      previewCommand(environment),
      doctorCommand(),
      deployCommand(environment, { checkHealth: waitUntilHealthy }),
    ],
    "Release the app:": [releaseCommand(environment)],
    "Stop and resume orders:": [createTradingCommand(() => environment(parseForTrading))],
    "Check and troubleshoot:": [
      statusCommand(environment),
      explainFailedDeploymentCommand(environment),
      ...logsAndExecCommands(environment),
      openCommand(environment),
      alertsCommand(environment),
      ...acceptanceCommands(environment),
    ],
    "Change the platform:": [diffCommand(environment), imagesCommand(environment), hcpCommand(environment)],
    "Manage secrets and keys:": [
      secretsCommand(environment),
      rotateCommand(environment),
      caCertificateCommand(environment),
      kitCommand(environment),
    ],
    "Move data and the worker:": [
      dataCommand(
        environment,
        extensions.flatMap(({ dataCommands }) => dataCommands(environment)),
      ),
      ...extensions.flatMap(({ commands }) => commands(environment)),
      createLeaseCommand(environment),
    ],
    "Rehearse and develop:": [lab, drill, reviewCommand(environment), renderCommand(environment), docs],
  };
  for (const [heading, commands] of Object.entries(groups))
    for (const command of commands) program.addCommand(command.helpGroup(heading));
  program.commandsGroup("Help:").helpCommand(true);
  for (const { addHooks } of extensions) addHooks(program, environment);
  return addExampleEnvironmentGuard(program);
}
