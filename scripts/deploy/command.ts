/**
 * `gvfx deploy`: runs the complete first deploy, or deploys stacks in order. Each plan is summarized, confirmed, and
 * applied exactly as shown.
 */
import { existsSync } from "node:fs";
import { Command } from "commander";
import { ProblemError } from "../../contracts/problem";
import { findOpenPlaintextRpcChoice } from "../../environments/safeguards";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { GVFX_BASE_COMMAND, gvfxInvocation } from "../command/invocation";
import { EXIT_CODE, declareExitCodes } from "../command/exit-codes";
import { findPrompt, requireAnswerable, type Ask } from "../command/confirm";
import { synthesizeCached } from "../systems/terraform/synth-cache";
import { Terraform } from "../systems/terraform/terraform";
import { errorMessage } from "../command/format";
import { declareModes } from "../command/modes";
import { SecretValueSource, type SecretValueSourceDependencies } from "../keys/secrets/value-source";
import { readSecretInput } from "../keys/secrets/init";
import { connect } from "../systems/connect";
import type { Connection } from "../systems/connection";
import { readConsulMembers } from "../systems/consul/members";
import { approveNodeSshLogins } from "../systems/machines";
import { openRegistry } from "../systems/registry-access";
import { SshFailure } from "../systems/ssh";
import { requireNoVaultMountConflicts } from "../systems/vault-ownership";
import { describeNomadAdoptionPlan, refusePlaintextRpcChoice } from "./adopt/review";
import { pullAppImages } from "./first-deploy/app-images";
import {
  needsFirstDeploy,
  runFirstDeploy,
  type PlatformHealthCheck,
  type FirstDeployOptions,
} from "./first-deploy/procedure";
import {
  permitVolumeInitialization,
  createVolumeInitializationClients,
  type VolumeInitializationClients,
} from "./first-deploy/volumes";
import { requireNoRestoreInProgress, createLockedApplyRunner } from "./claim";
import { requireRestoredDataNode } from "./data-node-change";
import { createOperatorRegistryClient } from "./images/command";
import { checkPostgresImageCompatibility } from "./postgres-image";
import { describeMissingSecrets } from "./secrets";
import { deployStacks, type DeployStacksOptions } from "./stacks";
import { describeRemovedStacks } from "./removed-stacks";
import { parseStackNames, STACK_ARGUMENT_HELP } from "./stack-names";
import { checkConsulServersAcceptAgents, requireUsableVersions } from "./versions";

export interface DeployCommandDependencies
  extends
    CommandIo,
    Pick<SecretValueSourceDependencies, "prompt">,
    Partial<Pick<DeployStacksOptions, "synthesize" | "lackedSecrets" | "reviewFoundation">>,
    Partial<Pick<FirstDeployOptions, "connect" | "openRegistry" | "pullImages" | "volumes">> {
  /** Checks the platform's health. The command registry injects it, because deploy/ may not import health/. */
  readonly checkHealth: PlatformHealthCheck;
  /**
   * Prompts the operator. Set it to undefined to disable prompts.
   * @default a terminal prompt, if there is a terminal
   */
  readonly ask?: Ask;
  /** Creates the Terraform client. @default `new Terraform(env)` */
  readonly terraform?: (env: Environment) => Terraform;
}

interface Flags {
  readonly yes: boolean;
  readonly plan?: string;
  readonly alone: boolean;
  readonly dotenv?: string;
}

const HELP = `
Without a stack, on an environment that is not fully deployed, it also pins images, writes the CA file, \
stores the secrets, permits the volumes' first boot and checks the platform's health. Run it again to resume.
Needs Terraform and the credentials that gvfx preview lists. Without NOMAD_TOKEN, gvfx reads the right token from foundation's state, if that is a local file.
Holds a claim while it applies, which needs CONSUL_HTTP_TOKEN. If the claims cannot be read, it needs confirmation or --yes, also with --plan.
Ctrl-C or a closed terminal stops Terraform gracefully. A running provisioner is stopped, and the next deploy runs it again.
Exit status: 0 all stacks are up to date, 1 a stack was not deployed, 130 interrupted.`;

export function deployCommand(environment: () => Environment, io: DeployCommandDependencies): Command {
  const { terraform = (env) => new Terraform(env), synthesize = synthesizeCached } = io;
  const ask = findPrompt(io);
  return declareModes(declareExitCodes(new Command("deploy"), { onError: EXIT_CODE.failed }), {
    "--plan [<stack> --yes --alone]": "writes",
    "<stack> [--yes --alone]": "writes",
    "[--yes --dotenv]": "writes",
  })
    .description("plan, confirm and apply all stacks, or the named ones")
    .argument("[stack...]", `${STACK_ARGUMENT_HELP} (default: all, in dependency order)`)
    .option("-y, --yes", "do not ask for confirmation, even if the claims cannot be read", false)
    .option("--plan <file>", "apply a reviewed plan of one stack, as saved by `gvfx diff --save`, without prompting")
    .option("--alone", "deploy even if an earlier stack has pending changes", false)
    .option(
      "--dotenv <path>",
      "first deploy: read your secrets from a file of KEY=value lines, and list its settings that differ; - is standard input",
    )
    .addHelpText("after", HELP)
    .action(
      createCommandActionFactory(environment, io, { interrupt: { notice: () => INTERRUPT_NOTICE } })(
        async (
          { env, connection, variables, readFile, write, logError, signal },
          names: readonly string[],
          { yes, plan: reviewed, alone, dotenv }: Flags,
        ) => {
          if (names.length === 0 || names.includes("foundation")) {
            requireUsableVersions(env);
            refusePlaintextRpcChoice(findOpenPlaintextRpcChoice(env));
          }
          const made = await synthesize(env);
          const stacks = parseStackNames(names, made.stacks);
          for (const warning of describeRemovedStacks(env, made.stacks)) logError(warning);
          await requireNoRestoreInProgress(connection, stacks);
          if (reviewed !== undefined && names.length !== 1)
            throw new Error(
              `--plan takes the plan of one stack: name that stack.\nFix: ${GVFX_BASE_COMMAND} deploy STACK --plan ${reviewed}`,
            );
          const consent = { ask, accepted: yes || reviewed !== undefined };
          requireAnswerable(consent, {
            refusal: "Nothing was deployed",
            flag: "--yes, or --plan FILE with a reviewed plan",
          });
          const deployer = terraform(env);
          const { volumes = (to: Connection) => createVolumeInitializationClients(to, deployer) } = io;
          const options: DeployStacksOptions = {
            synthesize,
            lackedSecrets: (_, jobs) => describeMissingSecrets(connection, jobs),
            reviewFoundation: () => reviewFoundation(connection, signal),
            ...io,
            permitFirstBoot: () => tryPermitFirstBoot(env, volumes(connection), write),
            reviewDataNode: (change) => requireRestoredDataNode(connection, change, ask),
            reviewPostgresImage: (change) =>
              checkPostgresImageCompatibility(env, change, {
                onDataNode: volumes(connection).onDataNode,
                openRegistry: (host) => createOperatorRegistryClient(connection, host),
              }),
            terraform: deployer,
            consent,
            underClaim: createLockedApplyRunner({ connection, logError, signal, yes, ask }),
            reviewed,
            alone,
            write,
            signal,
          };
          if (names.length === 0 && (await needsFirstDeploy(env, deployer))) {
            await runFirstDeploy(env, {
              connect: (token) => (token ? connect(env, { ...variables, NOMAD_TOKEN: token }, readFile) : connection),
              openRegistry: (host) => openRegistry(env, connection.credentials(), variables, host),
              pullImages: pullAppImages,
              ...io,
              volumes,
              stacks: options,
              secrets: readSecretInput(new SecretValueSource(io, variables), dotenv, logError, env),
            });
            return EXIT_CODE.ok;
          }
          if (dotenv !== undefined)
            logError(
              `${dotenv} is not read after the first deploy. To add its secrets and compare its settings: ${gvfxInvocation(env.name)} secrets init --dotenv ${dotenv}`,
            );
          // All stacks come from one run of main.ts. Only the first deploy changes what it reads.
          const done = await deployStacks(env, stacks, { ...options, synthesize: async () => made });
          return signal.aborted ? EXIT_CODE.interrupted : done ? EXIT_CODE.ok : EXIT_CODE.failed;
        },
      ),
    );
}

async function reviewFoundation(connection: Connection, signal: AbortSignal): Promise<string | undefined> {
  await requireNoVaultMountConflicts(connection);
  const skew = await checkConsulServersAcceptAgents(connection.env, () => readConsulMembers(connection));
  await approveNodeSshLogins(connection.env, connection.variables, signal);
  const adoption = await describeNomadAdoptionPlan(connection, signal).catch((error: unknown) => {
    // Tolerate an SSH failure once the foundation stack is fully deployed (only then does Nomad's CA file exist), so
    // that a CI pipeline without SSH access can deploy.
    if (error instanceof SshFailure && existsSync(connection.env.nomad.caFile))
      return `the nodes were not checked for an adoption: ${error.message}`;
    throw error;
  });
  return [skew, adoption].filter(Boolean).join("\n") || undefined;
}

/**
 * Writes the marker files that permit jobs to initialize empty data volumes. Throws if a volume has lost its data.
 * Other errors, such as no SSH access, are only printed: without the file, a job refuses to start on an empty volume.
 */
async function tryPermitFirstBoot(
  env: Environment,
  volumes: VolumeInitializationClients,
  write: (text: string) => void,
): Promise<void> {
  try {
    write(await permitVolumeInitialization(env, volumes));
  } catch (error) {
    if (error instanceof ProblemError && error.id === "volume-lost") throw error;
    write(`no first boot was permitted, so an empty volume will be refused: ${errorMessage(error)}`);
  }
}

const INTERRUPT_NOTICE =
  "interrupted: Terraform starts nothing new, stops a running provisioner, writes its state and releases its lock. Deploy again to resume";
