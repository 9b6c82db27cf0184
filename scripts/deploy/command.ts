/** `gvfx deploy`: plans one stack after the other, describes each plan, asks for confirmation, and applies exactly that plan. */
import { Command } from "commander";
import { STACK_IDS } from "../../contracts/stacks";
import type { Environment } from "../../environments/schema";
import { createActionFactory } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { GVFX } from "../command/invocation";
import { EXIT, declareExitCodes } from "../command/exit-codes";
import { promptLine } from "../command/terminal";
import { synthesizeCached } from "../systems/terraform/synthesized";
import { Terraform } from "../systems/terraform/terraform";
import { refuseDuringRestore, underDeployClaim } from "./claim";
import { lackedSecrets } from "./secrets";
import { deployStacks, type DeployStacksOptions } from "./stacks";
import { stacksNamed } from "./stack-names";

export interface DeployDependencies
  extends CommandIo, Partial<Pick<DeployStacksOptions, "synthesize" | "lackedSecrets">> {
  /** Undefined where no operator can be asked. @default the terminal, where there is one */
  readonly ask?: DeployStacksOptions["ask"];
  /** @default the environment's */
  readonly terraform?: (env: Environment) => Terraform;
}

interface Flags {
  readonly yes: boolean;
  readonly plan?: string;
  readonly alone: boolean;
}

const HELP = `
Needs Terraform and the credentials that gvfx preview lists. Without NOMAD_TOKEN, gvfx reads the right token from foundation's state, if that is a local file.
Holds a claim while it applies, which needs CONSUL_HTTP_TOKEN. If the claims cannot be read, it needs confirmation or --yes, also with --plan.
Ctrl-C or a closed terminal stops Terraform in order. A running provisioner is stopped, and the next deploy runs it again.
Exit status: 0 when all stacks are up to date, 1 when one was not deployed, 130 after Ctrl-C.`;

export function deployCommand(environment: () => Environment, io: DeployDependencies = {}): Command {
  const { terraform = (env) => new Terraform(env) } = io;
  const ask = "ask" in io ? io.ask : process.stdin.isTTY ? promptLine : undefined;
  return declareExitCodes(new Command("deploy"), { onError: EXIT.failed })
    .description(
      "deploy stacks: plan each one, describe the changes, ask for confirmation, apply exactly that plan, and wait until it is healthy",
    )
    .argument("[stack...]", `of ${STACK_IDS.join(", ")}; all of them, in this order, when none is named`)
    .option("-y, --yes", "do not ask for confirmation, even if the claims cannot be read", false)
    .option("--plan <file>", "apply a reviewed plan of one stack, as saved by `gvfx diff --save`, without a question")
    .option("--alone", "deploy even if an earlier stack has changes of its own", false)
    .addHelpText("after", HELP)
    .action(
      createActionFactory(environment, io, { interrupt: { notice: () => INTERRUPT_NOTICE } })(
        async (
          { env, connection, write, logError, signal },
          names: readonly string[],
          { yes, plan: reviewed, alone }: Flags,
        ) => {
          const stacks = stacksNamed(names);
          await refuseDuringRestore(connection, stacks);
          if (reviewed !== undefined && names.length !== 1)
            throw new Error(
              `--plan takes the plan of one stack: name that stack.\nFix: ${GVFX} deploy <stack> --plan ${reviewed}`,
            );
          const silent = yes || reviewed !== undefined;
          if (!silent && !ask)
            throw new Error(
              "there is no terminal to ask for confirmation, so nothing was deployed.\nFix: add --yes, or --plan <file> with a reviewed plan",
            );
          const done = await deployStacks(env, stacks, {
            synthesize: synthesizeCached,
            lackedSecrets: (_, jobs) => lackedSecrets(connection, jobs),
            ...io,
            terraform: terraform(env),
            ask: silent ? undefined : ask,
            underClaim: underDeployClaim({ connection, logError, signal, yes, ask }),
            reviewed,
            alone,
            write,
            signal,
          });
          return signal.aborted ? EXIT.interrupted : done ? EXIT.ok : EXIT.failed;
        },
      ),
    );
}

const INTERRUPT_NOTICE =
  "interrupted: Terraform starts nothing new, stops a running provisioner, writes its state and releases its lock. Deploy again to resume";
