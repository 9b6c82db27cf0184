/** `gvfx release`: releases a commit of the app, lists the releases, and rolls back to one. */
import { hostname, userInfo } from "node:os";
import { Command, InvalidArgumentError, Option } from "commander";
import type { Environment } from "../../environments/schema";
import { declareExitCodes, EXIT_CODE } from "../command/exit-codes";
import { gvfxInvocation } from "../command/invocation";
import type { CommandIo } from "../command/io";
import { findPrompt, requireAnswerable, type Ask } from "../command/confirm";
import { declareModes } from "../command/modes";
import { addBuildOptions, type ImageBuildCliFlags } from "../deploy/images/build";
import { createLogReporter } from "../procedure/reporter";
import { createGitRunner } from "../systems/app/repository";
import { createCommandActionFactory, type CommandContext } from "../systems/command-context";
import { imageLockPath } from "../systems/image-lock";
import { AppSourceCodeReader } from "./app-source";
import { createReleaseOperations, releasesFolder, UNCONFIRMED_RELEASE, type PlatformReleaseOptions } from "./platform";
import { ReleaseProcedure, type ReleaseResult } from "./procedure";
import { formatReleaseHistory, formatReleaseResult } from "./format-release";
import type { ReleaseOperations } from "./operations";

export interface ReleaseCommandDependencies extends CommandIo {
  /** Prompts the operator. Set it to undefined to disable prompts. @default a terminal prompt, if there is a terminal */
  readonly ask?: Ask;
  /** Creates the operations that a release performs. Tests replace it. @default the environment's real systems */
  readonly createOperations?: (context: CommandContext, options: PlatformReleaseOptions) => ReleaseOperations;
}

interface Flags extends ImageBuildCliFlags {
  readonly source?: string;
  readonly imageTag?: string;
  readonly yes: boolean;
}

interface OpenedRelease {
  readonly procedure: ReleaseProcedure;
  readonly operations: ReleaseOperations;
  readonly source: AppSourceCodeReader;
}

const EXIT_CODES =
  "0 done, and every check passed; 1 rolled back, declined or blocked by a claim; 2 it could not start or finish; " +
  "3 done, but a check did not pass; 130 interrupted";
const HELP = `
Builds and pushes the images that changed, pulls them onto the nodes, shows the plan, deploys its Convex functions and the app stack, \
watches the gateways' error rate and the worker for rollout.watch, runs the smoke checks, and pins the images. Commit the lock file afterwards.
A release that fails is rolled back. After an interrupt, run the same command to resume.
Needs Docker, Terraform, CONSUL_HTTP_TOKEN, and access to the secret store. See docs/guides/release.md.
Exit status: ${EXIT_CODES}.`;
const INTERRUPT_NOTICE = "interrupted: stopping at the next safe point. Nothing is rolled back";

export function createReleaseCommand(environment: () => Environment, io: ReleaseCommandDependencies = {}): Command {
  const { createOperations = createReleaseOperations } = io;
  const run = createCommandActionFactory(environment, io, { interrupt: { notice: () => INTERRUPT_NOTICE } });

  const open = (context: CommandContext, flags: Flags): OpenedRelease => {
    const { env, variables, write, now, signal } = context;
    const { app } = env.dataMove;
    const source = new AppSourceCodeReader({
      checkout: findCheckout(context, flags),
      store: releasesFolder(env.name),
      dataMoveFolder: app?.from === "folder" ? app.folder : undefined,
      declared: env,
      git: createGitRunner(variables, signal),
    });
    const consent = { ask: findPrompt(io), accepted: flags.yes };
    requireAnswerable(consent, UNCONFIRMED_RELEASE);
    const operations = createOperations(context, { ...flags, source, consent });
    const author = { at: now().toISOString(), by: `${userInfo().username}@${hostname()}` };
    const reporter = createLogReporter(write);
    const procedure = new ReleaseProcedure(operations, {
      author,
      gvfx: gvfxInvocation(env.name),
      write,
      reporter,
      signal,
    });
    return { procedure, operations, source };
  };

  const command = declareModes(declareExitCodes(new Command("release"), { meanings: EXIT_CODES }), {
    "--image-tag [<commit> --source --yes]": "writes",
    "[<commit> --source --ca-file --build-arg --yes]": "writes",
  })
    .description("release a commit of the app, and roll it back if it fails")
    .argument("[commit]", "a commit, branch or tag of the app (default: the checkout's HEAD)")
    .option("--source <checkout>", "the app's checkout (default: GVFX_APP_SOURCE)")
    .addOption(
      new Option(
        "--image-tag <tag>",
        "release the images that were built elsewhere and pushed under this tag",
      ).argParser(parseImageTag),
    )
    .option("-y, --yes", "do not ask for confirmation, even if the claims cannot be read", false)
    .addHelpText("after", HELP);
  addBuildOptions(command).action(
    run(async (context, revision: string | undefined, flags: Flags) => {
      const { procedure, operations, source } = open(context, flags);
      const { pending } = await operations.history.read();
      // An unfinished release can be resumed without a checkout, because its images and functions are stored.
      const named = revision === undefined || (revision.length >= 7 && pending?.commit?.startsWith(revision));
      if (pending && named && findCheckout(context, flags) === undefined)
        return report(context, await procedure.resume());
      const wanted = await source.resolveCommit(revision);
      return report(
        context,
        await (pending?.commit === wanted.commit ? procedure.resume() : procedure.release(wanted)),
      );
    }),
  );

  declareModes(command.command("list"), "reads")
    .description("list the releases, newest first")
    .option("--json", "print the result as JSON", false)
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(async (context) => {
        const history = await open(context, { yes: true }).operations.history.read();
        context.printResult(history, () => formatReleaseHistory(history));
      }),
    );

  declareModes(declareExitCodes(command.command("roll-back"), { meanings: EXIT_CODES }), {
    "[<id> --source --yes]": "writes",
  })
    .description("restore a release's images and Convex functions, without a build")
    .argument("[id]", "a release from `release list` (default: the previous one)", parseReleaseId)
    .configureHelp({ showGlobalOptions: true })
    .action(
      run(async (context, id: number | undefined) =>
        // Read the parent's options: Commander assigns --source and --yes to `release`, wherever they appear.
        report(context, await open(context, command.opts<Flags>()).procedure.rollBack(id)),
      ),
    );
  return command;
}

function findCheckout({ variables }: CommandContext, { source }: Flags): string | undefined {
  return source ?? (variables.GVFX_APP_SOURCE || undefined);
}

/** Prints the result. @returns the exit code */
function report({ env, write }: CommandContext, result: ReleaseResult): number {
  write(formatReleaseResult(result, imageLockPath(env), gvfxInvocation(env.name)));
  if (result.outcome === "declined" || result.outcome === "reverted") return EXIT_CODE.failed;
  return result.warnings.length > 0 ? EXIT_CODE.inconclusive : EXIT_CODE.ok;
}

function parseImageTag(text: string): string {
  if (!/^\w[\w.-]{0,127}$/.test(text))
    throw new InvalidArgumentError("Give only the tag that the app's three images share, without an image name.");
  return text;
}

function parseReleaseId(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text))
    throw new InvalidArgumentError("Use a number from the first column of `release list`.");
  return Number(text);
}
