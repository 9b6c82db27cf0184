/** `gvfx hcp`: sets up HCP Terraform or Terraform Enterprise as an environment's state backend. */
import { existsSync } from "node:fs";
import { Command } from "commander";
import { readConsulToken } from "../../systems/client-variables";
import type { Environment } from "../../../environments/schema";
import { UnexpectedResponse } from "../../systems/http";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT_CODE, declareExitCodes } from "../../command/exit-codes";
import { gvfxInvocation } from "../../command/invocation";
import { pluralize } from "../../command/format";
import { declareModes, DryRunOption } from "../../command/modes";
import { HcpClient, HcpError } from "../../systems/hcp";
import { findUnmigratedLocalStates, findLeftoverStateFiles } from "../../../constructs/state/former-states";
import { reconcileHcpWorkspaces, type WorkspaceVariableProblem } from "./init";
import { migrateStatesToHcp } from "./move";
import { formatRemainingSteps } from "./remaining-steps";
import { synthesizeCached, type SynthResult } from "../../systems/terraform/synth-cache";
import { hcpTokenVariableName } from "../../systems/terraform/token";
import { desiredWorkspaces, type HcpBackend } from "./desired-workspaces";

const RETRY_HELP = "Rate limits, server errors and network failures are retried eight times, over about 30 seconds.";

interface HcpCommandDependencies extends CommandIo {
  /** Creates the API client. @default an HTTPS client for the backend's hostname */
  readonly client?: (backend: HcpBackend, token: string) => HcpClient;
  /** Synthesizes the stacks. @default cached synthesis into the environment's output folder */
  readonly synthesize?: (env: Environment) => Promise<Pick<SynthResult, "stacks">>;
}

export function hcpCommand(environment: () => Environment, io: HcpCommandDependencies = {}): Command {
  const {
    client = (backend, token) => new HcpClient(`https://${backend.hostname}`, backend.organization, token),
    synthesize = synthesizeCached,
  } = io;
  const run = createCommandActionFactory(environment, io);
  const command = declareExitCodes(new Command("hcp"), { onError: EXIT_CODE.failed }).description(
    "set up HCP Terraform as the state backend",
  );
  /**
   * Returns the HCP backend settings and the operator's API token.
   * @param may the permission that the token needs, for the error message
   */
  const login = (
    { env, variables }: CommandContext,
    may: string,
  ): { readonly backend: HcpBackend; readonly token: string } => {
    const { backend } = env;
    if (backend.kind !== "hcp")
      throw new Error(
        `"${env.name}" uses local state files.\nFix: set backend: { kind: "hcp", hostname, organization, project, workspacePrefix } in its environment file`,
      );
    const token = (variables.TFE_TOKEN || variables[hcpTokenVariableName(backend.hostname)])?.trim();
    if (!token)
      throw new Error(
        `TFE_TOKEN is not set.\nFix: export a team or user token of ${backend.organization} at ${backend.hostname} that ${may}`,
      );
    return { backend, token };
  };
  declareModes(
    declareExitCodes(command.command("init"), {
      meanings: "0 complete, 1 variables are missing, 2 --plan found changes",
    }),
    "writes",
  )
    .description(
      "create the project, workspaces, state sharing, run triggers and variables, and print the remaining steps",
    )
    .requiredOption("--agent-pool <name>", "an agent pool on the tailnet")
    .addOption(new DryRunOption("--plan", "show the plan and change nothing"))
    .addHelpText(
      "after",
      "\nReads TFE_TOKEN: a token that may manage workspaces. " +
        "Run credentials are read from this shell as\n" +
        "HCP_<STACK>_<KEY>, for example HCP_APP_NOMAD_TOKEN. Export one to replace a rotated token.\n" +
        `${RETRY_HELP}\n` +
        "Exit status: 0 complete, 1 variables are missing, 2 --plan found changes.",
    )
    .action(
      run(async (task, { agentPool, plan }: { readonly agentPool: string; readonly plan: boolean }) => {
        const { env, variables, write } = task;
        const { backend, token } = login(task, "may manage workspaces");
        const { changes, problems } = await reconcileHcpWorkspaces({
          client: client(backend, token),
          project: backend.project,
          agentPool,
          workspaces: desiredWorkspaces(env, backend, (await synthesize(env)).stacks),
          variables: { ...variables, CONSUL_HTTP_TOKEN: readConsulToken(variables, task.readFile) },
          dryRun: plan,
          say: write,
        }).catch(createErrorHandler(backend));
        for (const problem of problems) write(describeVariableProblem(problem));
        const missing = problems.filter(({ problem }) => problem === "missing");
        const incomplete = problems.some(({ problem }) => problem !== "unverified");
        write(
          changes === 0
            ? "everything else is up to date"
            : `${pluralize(changes, "change")} ${plan ? "would be " : ""}made`,
        );
        // Omit the remaining set-up steps after a dry run with pending changes: they assume that the workspaces are
        // ready.
        if (!plan || changes === 0)
          write(
            formatRemainingSteps({
              environment: env.name,
              agentPool,
              hasLocalStates: findUnmigratedLocalStates(env).length > 0,
              missingKeys: missing.map(({ variable }) => variable.key),
              missingCaFile: existsSync(env.nomad.caFile) ? undefined : env.nomad.caFile,
            }),
          );
        return plan && changes > 0 ? 2 : incomplete ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );
  declareModes(command.command("move-state"), "writes")
    .description("migrate local state files to their workspaces; safe to repeat, and overwrites no other state")
    .option(
      "--from <folder>",
      "folder of the state files (default: the previous backend's, or .gvfx/state/<environment>)",
    )
    .addHelpText(
      "after",
      "\nReads TFE_TOKEN: a token that may write the workspaces' states. " +
        "Create the workspaces first, with `gvfx hcp init`.\n" +
        "Each file gets the suffix .moved once its state has been read back from the workspace.\n" +
        "A lock that an earlier run left on a workspace is released; any other lock is kept.\n" +
        RETRY_HELP,
    )
    .action(
      run(async (task, { from }: { readonly from?: string }) => {
        const { env, write } = task;
        const { backend, token } = login(task, "may write states");
        const gvfx = gvfxInvocation(env.name);
        // Synthesize first: the states of the stacks in main.ts are found by their synthesized folders.
        const workspaces = desiredWorkspaces(env, backend, (await synthesize(env)).stacks);
        const states = findUnmigratedLocalStates(env, from);
        await migrateStatesToHcp({
          client: client(backend, token),
          workspacePrefix: backend.workspacePrefix,
          states,
          stacks: workspaces.map(({ stack }) => stack),
          init: `${gvfx} hcp init --agent-pool NAME`,
          say: write,
        }).catch(createErrorHandler(backend));
        if (states.length === 0) write("no local state files are left to move");
        const left = findLeftoverStateFiles(env, from);
        if (left.length > 0)
          write(
            `Next:\n  ${gvfx} diff\n  rm ${left.join(" ")}\n` +
              `The old files hold every secret of the platform: destroy them, and copies elsewhere, once diff shows what you expect.`,
          );
      }),
    );
  return command;
}

function describeVariableProblem({ workspace, variable, problem }: WorkspaceVariableProblem): string {
  const { key, purpose, from } = variable;
  switch (problem) {
    case "missing":
      return `missing in ${workspace}: ${key} (${purpose}): set ${from.join(" or ")}, and run this again`;
    case "unverified":
      return `not verified in ${workspace}: ${key} is kept; if it was rotated, set ${from[0]}, and run this again`;
    case "in-variable-set":
      return (
        `not replaced in ${workspace}: ${key} comes from a variable set, which this command does not change.\n` +
        `Fix: update the set in HCP Terraform and unset ${from[0]}, or remove ${key} from the set; then run this again`
      );
  }
}

function createErrorHandler({ organization }: HcpBackend): (error: unknown) => never {
  return (error) => {
    if (error instanceof UnexpectedResponse && [401, 403, 404].includes(error.status))
      throw new Error(
        `${error.message}: TFE_TOKEN does not belong to ${organization}, or lacks permission (HCP Terraform responds with 404 to unauthorized requests)`,
        { cause: error },
      );
    if (error instanceof HcpError && error.retried)
      throw new Error(
        `${error.message}\nThe request was retried, and an attempt may have taken effect.\nFix: run this again; it resumes`,
        { cause: error },
      );
    throw error;
  };
}
