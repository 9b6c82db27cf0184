/** The operator's command line: every command there is. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { version } from "../../package.json";
import { acceptanceCommands } from "../health/acceptance/command";
import { acceptanceDrillCommands } from "../health/acceptance/drills/command";
import { alertsCommand } from "../health/alerts/command";
import { cutoverCommand } from "../migration/cutover/command";
import { dataCommand } from "../data/command";
import { deployCommand } from "../deploy/command";
import { whyCommand } from "../deploy/why/command";
import { docsCommand } from "../build/docs/command";
import { diffCommand } from "../deploy/diff/command";
import { doctorCommand } from "../health/doctor/command";
import { drillCommand } from "../drill/command";
import { hcpCommand } from "../deploy/hcp/command";
import { imagesCommand } from "../deploy/images/command";
import { guardCommands } from "./example-guard";
import { mustBeCheckout } from "./invocation";
import { labCommand } from "../lab/command";
import { leaseCommand } from "../worker/command";
import { previewCommand } from "../deploy/preview/command";
import { openCommand } from "../health/inside/open";
import { insideCommands } from "../health/inside/command";
import { statusCommand } from "../health/status/command";
import { renderCommand } from "../build/render";
import { reviewCommand } from "../deploy/review/command";
import { authorityCommand, rotateCommand } from "../keys/rotation/command";
import { secretsCommand } from "../keys/secrets/command";

export function gvfxProgram(environment: () => Environment): Command {
  const program = new Command("gvfx")
    .description(
      "Operates the tv-goldviewfx platform. GVFX_ENV selects the environment, by its name or the path of its file (default: production).",
    )
    .version(version);
  const [lab, docs, drill] = [labCommand(), docsCommand(), drillCommand()];
  for (const command of [lab, docs, ...drill.commands])
    command.hook("preAction", (_, action) => mustBeCheckout(action));
  for (const command of acceptanceDrillCommands(environment)) drill.addCommand(command);
  const commands = [
    previewCommand(environment),
    doctorCommand(),
    statusCommand(environment),
    alertsCommand(environment),
    ...insideCommands(environment),
    openCommand(environment),
    diffCommand(environment),
    deployCommand(environment),
    reviewCommand(environment),
    secretsCommand(environment),
    rotateCommand(environment),
    authorityCommand(environment),
    imagesCommand(environment),
    hcpCommand(environment),
    whyCommand(environment),
    leaseCommand(environment),
    dataCommand(environment),
    cutoverCommand(environment),
    ...acceptanceCommands(environment),
    lab,
    drill,
    renderCommand(environment),
    docs,
  ];
  for (const command of commands) program.addCommand(command);
  return guardCommands(program);
}
