/** Generates docs/reference/commands.md: every gvfx command, its exit codes, and the claims that commands take. */
import type { Command } from "commander";
import { EXIT_CODE, readExitCodes } from "../../scripts/command/exit-codes";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { DryRunOption, listModes } from "../../scripts/command/modes";
import { GENERATED_PAGE_FOOTER } from "./page";

export const COMMANDS_PAGE_PATH = "docs/reference/commands.md";

const CLAIMS = `## Claims

A command that changes the worker, data, traffic or jobs holds a *claim* in Consul, which blocks conflicting commands on every machine. To take or read claims, export a \`CONSUL_HTTP_TOKEN\`, such as the cutover operator's. Without one, \`gvfx status\` exits with 3. With one, it lists each claim's state (\`claims.value\` with \`--json\`):

- \`running\`: a process has renewed the claim within 13 s.
- \`half-done\`: a data move, restore, cutover or rollback was interrupted. \`gvfx status\` prints how to resume or revert it.
- \`stale\`: another command left the claim behind. It blocks nothing.

### Deploys

\`gvfx deploy\`, \`gvfx rotate\` and \`gvfx release\` hold a claim. **\`cdktf deploy\`, \`terraform apply\`, \`gvfx lab up\` and runs started in HCP Terraform neither take nor check one**, so run \`gvfx status\` before them.

Every \`running\` claim except a backfill's blocks a deploy, so you cannot deploy while \`gvfx cutover run\` is watching. A \`half-done\` data move, cutover or rollback allows deploys, which may be the fix. A \`half-done\` restore allows deploying only foundation, cutover, and the stacks that [its runbook](../runbooks/data-node-lost.md) tells you to deploy. A \`half-done\` data move or restore blocks releases and their rollbacks.

\`gvfx cutover roll-back\` and \`gvfx lease give legacy\` never wait for a deploy.

### When your computer sleeps or goes offline

While your computer sleeps, another machine can revoke your command's claim. After waking, the command continues if it still has the claim. If the claim is gone, or Consul stays unreachable for a minute, the command exits with 1 without a rollback.

Revoking a claim does not stop work already started. A script on a node keeps running, and a local subprocess may act for a few seconds after waking.

### When the claims cannot be read

A data move, a cutover and \`gvfx lease give\` fail without Consul. Other commands that take a claim ask for confirmation: make sure that no other procedure is in progress, then confirm or add \`--yes\`. A restore's \`--confirm\` implies \`--yes\`. No flag overrides a conflicting claim that the command can read.

### Planned downtime

A claim alone suppresses no alert. A step that stops the worker or the data plane declares a planned downtime, which suppresses the outage's alerts until the step ends, its process exits or a time limit passes. That limit is 60 s for \`gvfx lease give\`, 3 minutes per restarted job, and 2 minutes per job in \`gvfx drill data-plane\`. \`gvfx status\` shows the limits of other steps.`;

export function renderCommandsPage(program: Command): string {
  const commands = listRunnableCommands(program);
  return `# Commands

Run each command through npm. \`--help\` lists a command's options, and \`GVFX_ENV\` selects the environment.

\`\`\`sh
npm run gvfx -- status --help
\`\`\`

Without the \`--\`, npm keeps the flags for itself. The CLI detects this in npm's log, prints the corrected command and refuses to run. Only \`trading halt\` runs anyway, unless npm 12 itself rejects the flag. If npm cannot write its log, a swallowed \`--only\` or misspelled flag goes unnoticed.

A command asks for confirmation only in a terminal, and never with \`--json\`. Where it cannot ask, it refuses, and names the flag that confirms.

## Exit status

Unless a command's entry says otherwise:

- ${EXIT_CODE.ok}: healthy, or done.
- ${EXIT_CODE.failed}: unhealthy, or refused. Commands marked ¹ also exit with ${EXIT_CODE.failed} after an error.
- ${EXIT_CODE.error}: an error kept the command from finishing.
- ${EXIT_CODE.inconclusive}: no problem was found, but some checks could not run.
- ${EXIT_CODE.interrupted}: interrupted.

## All commands

A trading halt's two *layers* are the gateways' block on orders and the app's own [kill switch](../guides/trading.md#halt-and-resume-trading).

${commands
  .filter((command) => !isLabCommand(command))
  .map(formatCommandEntry)
  .join("\n")}

The [tutorial](../guides/tutorial.md) introduces the lab, which has these commands: ${commands
    .filter(isLabCommand)
    .map((command) => `\`${fullSubcommandName(command)}\`${formatErrorMark(command)}`)
    .join(", ")}.

To release a branch named "rollback", write \`heads/rollback\`: the bare word is refused as a misspelling of \`roll-back\`.

## Modes

Some commands have several modes, which \`--help\` lists. A command refuses a flag that the selected mode would ignore. So that a typo cannot prevent a halt, \`trading halt\` records unknown flags as its reason.

These dry runs write only caches and the files that you ask for: ${commands.flatMap(listDryRuns).join(", ")}.

${CLAIMS}
${GENERATED_PAGE_FOOTER.join("\n")}`;
}

function listRunnableCommands(command: Command): Command[] {
  const own = command.parent && (command.commands.length === 0 || hasActionHandler(command)) ? [command] : [];
  return [
    ...own,
    ...command
      .createHelp()
      .visibleCommands(command)
      .filter((sub) => sub.parent)
      .flatMap(listRunnableCommands),
  ];
}

/** Returns whether a command has an action handler, which lets a command group run without a subcommand. */
export function hasActionHandler(command: Command): boolean {
  return Boolean((command as unknown as { _actionHandler: unknown })._actionHandler);
}

const isLabCommand = (command: Command): boolean => command.parent?.name() === "lab";

function formatErrorMark(command: Command): string {
  const { meanings, onError } = readExitCodes(command);
  return !meanings && onError === EXIT_CODE.failed ? "¹" : "";
}

function listDryRuns(command: Command): string[] {
  const name = fullSubcommandName(command);
  if (listModes(command).some(({ effect }) => effect === "dry-run")) return [`\`${name}\``];
  return command.options.flatMap((option) => (option instanceof DryRunOption ? `\`${name} ${option.long}\`` : []));
}

function formatCommandEntry(command: Command, index: number, commands: readonly Command[]): string {
  const given = command.registeredArguments.map((argument) =>
    argument.required ? `<${argument.name()}>` : `[${argument.name()}]`,
  );
  const { meanings } = readExitCodes(command);
  const twin = commands.slice(0, index).find((other) => readExitCodes(other).meanings === meanings);
  const statuses = meanings && `Exit status: ${twin ? `as for \`${fullSubcommandName(twin)}\`` : meanings}.`;
  const text = [command.description().replace(/\.?$/, "."), statuses].filter(Boolean).join(" ");
  return `- \`${[fullSubcommandName(command), ...given].join(" ")}\`${formatErrorMark(command)}: ${text}`;
}
