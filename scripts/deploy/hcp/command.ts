/** `gvfx hcp`: HCP Terraform, or Terraform Enterprise, made ready for an environment. */
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { UnexpectedResponse } from "../../systems/http";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT, declareExitCodes } from "../../command/exit-codes";
import { gvfxFor } from "../../command/invocation";
import { pluralize } from "../../command/format";
import { HcpClient } from "../../systems/hcp";
import { findFormerStates, findLeftoverStateFiles } from "../../systems/terraform/former-states";
import { initializeHcp } from "./init";
import { moveStates } from "./move";
import { hostTokenVariable } from "../../systems/terraform/token";
import { wantedWorkspaces, type HcpBackend } from "./wanted";

export interface HcpDependencies extends CommandIo {
  /** @default by TLS at the backend's host */
  readonly client?: (backend: HcpBackend, token: string) => HcpClient;
}

export function hcpCommand(environment: () => Environment, io: HcpDependencies = {}): Command {
  const { client = (backend, token) => new HcpClient(`https://${backend.hostname}`, backend.organization, token) } = io;
  const run = createActionFactory(environment, io);
  const command = declareExitCodes(new Command("hcp"), { onError: EXIT.failed }).description(
    "HCP Terraform, where an environment keeps its states there",
  );
  /** @param may what the token must be good for */
  const login = (
    { env, variables }: CommandContext,
    may: string,
  ): { readonly backend: HcpBackend; readonly token: string } => {
    const { backend } = env;
    if (backend.kind !== "hcp")
      throw new Error(
        `"${env.name}" keeps its states in files; for HCP Terraform write backend: { kind: "hcp", hostname, organization, project, workspacePrefix } in its environment file`,
      );
    const token = (variables.TFE_TOKEN || variables[hostTokenVariable(backend.hostname)])?.trim();
    if (!token)
      throw new Error(
        `TFE_TOKEN is not set: a token of ${backend.organization} at ${backend.hostname} that ${may} (a team's, or a user's)`,
      );
    return { backend, token };
  };
  declareExitCodes(command.command("init"), {
    meanings: "0 all is there, 1 variables are missing, 2 with --plan when something would be changed",
  })
    .description(
      "make project and workspaces, share states in the direction of the stacks, let applies of foundation and data-plane make runs, give variables",
    )
    .requiredOption("--agent-pool <name>", "whose agents are on the tailnet")
    .option("--plan", "say what would be done, and do nothing", false)
    .addHelpText(
      "after",
      "\nReads TFE_TOKEN: a token that may manage workspaces. " +
        "Credentials of runs are taken from variables of this shell, for each\n" +
        "workspace HCP_<STACK>_<KEY>, for example HCP_APP_NOMAD_TOKEN; what is there is left as it is.\n" +
        "Exit status: 0 when all is there, 1 when variables are missing, 2 with --plan when something would be changed.",
    )
    .action(
      run(async (task, { agentPool, plan }: { readonly agentPool: string; readonly plan: boolean }) => {
        const { env, variables, write } = task;
        const { backend, token } = login(task, "may manage workspaces");
        const { changes, missing } = await initializeHcp({
          client: client(backend, token),
          project: backend.project,
          agentPool,
          workspaces: wantedWorkspaces(env, backend),
          variables,
          dryRun: plan,
          say: write,
        }).catch(refusedTo(backend));
        for (const { workspace, variable } of missing)
          write(
            `missing in ${workspace}: ${variable.key} (${variable.purpose}): set ${variable.from.join(" or ")}, and run this again`,
          );
        write(
          changes === 0
            ? "everything else is as it must be"
            : `${pluralize(changes, "change")} ${plan ? "would be " : ""}made`,
        );
        return plan && changes > 0 ? 2 : missing.length > 0 ? EXIT.failed : EXIT.ok;
      }),
    );
  command
    .command("move-state")
    .description(
      "move the states that were kept in files to their workspaces; can be repeated, and overwrites no other state",
    )
    .option(
      "--from <folder>",
      "where they are, when neither Terraform remembers it nor it is .gvfx/state/<environment>",
    )
    .addHelpText(
      "after",
      "\nReads TFE_TOKEN: a token that may write the workspaces' states. " +
        "The workspaces are made by `gvfx hcp init`.\n" +
        "An old file gets the ending .moved once its workspace has given the same state back.",
    )
    .action(
      run(async (task, { from }: { readonly from?: string }) => {
        const { env, write } = task;
        const { backend, token } = login(task, "may write states");
        const gvfx = gvfxFor(env.name);
        const states = findFormerStates(env, from);
        await moveStates({
          client: client(backend, token),
          workspacePrefix: backend.workspacePrefix,
          states,
          init: `${gvfx} hcp init --agent-pool <name>`,
          say: write,
        }).catch(refusedTo(backend));
        if (states.length === 0) write("no state is in a file any more");
        const left = findLeftoverStateFiles(env, from);
        if (left.length > 0)
          write(
            `Next:\n  ${gvfx} diff\n  shred -u ${left.join(" ")}\n` +
              `The old files hold every secret of the platform: destroy them, and copies elsewhere, once diff shows what you expect.`,
          );
      }),
    );
  return command;
}

function refusedTo({ organization }: HcpBackend): (error: unknown) => never {
  return (error) => {
    if (error instanceof UnexpectedResponse && [401, 403, 404].includes(error.status))
      throw new Error(
        `${error.message}: TFE_TOKEN is not one of ${organization}, or may not do this (it answers 404 to who may not see)`,
        { cause: error },
      );
    throw error;
  };
}
