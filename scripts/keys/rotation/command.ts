/** `gvfx rotate`: rotates the cluster's keys, certificates and ACL tokens. */
import { Argument, Command } from "commander";
import {
  planNextRotationStep,
  CLUSTER_WIDE_KEY_NAMES,
  currentRotationStep,
  type ClusterWideKeyName,
} from "../../../contracts/rotation";
import type { Environment } from "../../../environments/schema";
import { requireConfirmation } from "../../systems/confirm";
import { formatRecoveryKitCreateCommand } from "../kit/status";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { runProcedure } from "../../procedure/runner";
import type { ProcedureStepSequence } from "../../procedure/step";
import { acquireDeployClaim, createContinueWithoutClaimOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { Terraform, type TerraformDeployOperations } from "../../systems/terraform/terraform";
import { assessLease } from "../../worker/assess";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../worker/lease-access";
import { readLease } from "../../worker/read-lease";
import { readEarliestCertificateExpiry } from "../../systems/nomad/certificates";
import { planCertificateRotation } from "./certificates";
import { isCaFileStale, syncCaFile, openKeyRotationStateFile, writeCaFile } from "./files";
import { planManagementTokenRotation, type AclBootstrapClient } from "./management-token";
import { createAclBootstrapClient } from "./acl-bootstrap";
import { formatCaOrGossipKeyCliName, planCaOrGossipKeyRotation, type KeyRotationStateFile } from "./shared-keys";
import { ACL_TOKEN_HOLDER_NAMES, planTokenRotation, type AclTokenHolderName } from "./tokens";
import { approveNodeSshLogins } from "../../systems/machines";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";

const SHARED_KEYS_BY_NAME = Object.fromEntries(
  CLUSTER_WIDE_KEY_NAMES.map((key) => [formatCaOrGossipKeyCliName(key), key]),
) as Readonly<Record<string, ClusterWideKeyName>>;
const ROTATION_TARGETS = [
  "certificates",
  ...Object.keys(SHARED_KEYS_BY_NAME),
  "management-token",
  ...ACL_TOKEN_HOLDER_NAMES,
] as const;

interface RotationDependencies extends CommandIo {
  readonly deployer?: (env: Environment) => TerraformDeployOperations;
  readonly file?: (env: Environment) => KeyRotationStateFile;
  readonly management?: (connection: Connection, deployer: TerraformDeployOperations) => AclBootstrapClient;
  /** Updates the CA file with the deployed CA certificate. Returns whether the file changed. */
  readonly syncCaFile?: (env: Environment, deployer: TerraformDeployOperations) => Promise<boolean>;
  /** Returns whether the local CA file exists and differs from the CA certificate in the foundation stack's outputs. */
  readonly isCaFileStale?: (env: Environment, deployer: TerraformDeployOperations) => Promise<boolean>;
  /** Returns whether the trading worker on the legacy host holds the worker lease (a Consul lock). */
  readonly legacyHolds?: (connection: Connection) => Promise<boolean>;
  readonly certificateExpiry?: typeof readEarliestCertificateExpiry;
}

interface RotateFlags {
  readonly writeOnly: boolean;
  readonly confirm?: string;
  readonly yes: boolean;
}

export function rotateCommand(environment: () => Environment, io: RotationDependencies = {}): Command {
  const {
    file = openKeyRotationStateFile,
    deployer: deployerFor = (env) => new Terraform(env),
    management = createAclBootstrapClient,
    isCaFileStale: stale = isCaFileStale,
    syncCaFile: follow = syncCaFile,
    legacyHolds = isLeaseHeldByLegacy,
    certificateExpiry = readEarliestCertificateExpiry,
  } = io;
  const deployed = async (
    env: Environment,
    deployer: TerraformDeployOperations,
    log: (line: string) => void,
  ): Promise<void> => {
    if (await follow(env, deployer)) log(`${env.nomad.caFile}: updated`);
  };

  const targets = new Argument("[what...]", "what to rotate").choices(ROTATION_TARGETS);

  return declareModes(declareExitCodes(new Command("rotate"), { onError: EXIT_CODE.failed }), {
    "<what> --write-only": "writes",
    "<what> [--confirm --yes]": "writes",
    "": "reads",
  })
    .description("rotate cluster keys, certificates or tokens; without an argument, show their generations")
    .addArgument(targets)
    .option(
      "--write-only",
      "ca and gossip-key: write the next of the three steps to the rotation file, for a pull request to deploy",
      false,
    )
    .option("--confirm <environment>", "environment name; required for real machines, because agents are restarted")
    .addOption(createContinueWithoutClaimOption())
    .addHelpText("after", ROTATE_HELP)
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(async (task, what: readonly string[], { writeOnly, confirm, yes }: RotateFlags) => {
        const { env, connection, write, logError: say } = task;
        const rotations = file(env);
        if (what.length === 0) return write(formatRotationStatus(rotations));
        const shared = what.flatMap((name) => SHARED_KEYS_BY_NAME[name] ?? []);
        if (writeOnly && shared.length < what.length)
          throw new Error(
            `--write-only applies only to ${Object.keys(SHARED_KEYS_BY_NAME).join(" and ")}, which are rotated over several deploys; ` +
              `to rotate anything else, omit the flag`,
          );
        if (!writeOnly)
          requireConfirmation(
            env,
            confirm,
            `permanently replaces the named credentials of "${env.name}", and its deploy may restart the Nomad agents one at a time`,
            `rotate ${what.join(" ")}`,
          );
        if (!writeOnly && !io.deployer) await approveNodeSshLogins(env, task.variables);
        const deployer = deployerFor(env);
        const keys = [...new Set(shared)];
        const holders = [...new Set(what)].filter(isHolder);
        const options = { deployer, file: rotations, say };
        let claimToken: string | undefined;
        await runProcedure(
          {
            claim: writeOnly
              ? undefined
              : () => acquireDeployClaim({ ...task, yes }, ["foundation", "cutover"], () => claimToken),
            steps: [
              () => (keys.length > 0 ? planKeys() : []),
              async () =>
                what.includes("certificates")
                  ? planCertificateRotation({ ...options, expiry: await certificateExpiry(connection) })
                  : [],
              // Rotate the other ACL tokens before the management token, which is needed to replace the cutover stack's
              // tokens.
              () =>
                holders.length > 0
                  ? planTokenRotation(holders, {
                      ...options,
                      legacyHolds: () => legacyHolds(connection),
                      onOperatorToken: (token) => (claimToken = token),
                    })
                  : [],
              () =>
                what.includes("management-token")
                  ? planManagementTokenRotation({ ...options, bootstrapClient: management(connection, deployer) })
                  : [],
            ],
            interruptMessage: "interrupted between two steps; run the same command to resume",
          },
          { trapInterrupt: say },
        );
        if (what.includes("management-token")) say(`commit ${rotations.path}`);
        if (!writeOnly) say(`create a new recovery kit: ${formatRecoveryKitCreateCommand(env)}`);

        async function planKeys(): Promise<ProcedureStepSequence> {
          if (
            writeOnly &&
            keys.includes("authority") &&
            planNextRotationStep(rotations.read().authority).step === "use" &&
            (await stale(env, deployer))
          )
            throw new Error(
              `${env.nomad.caFile} differs from the foundation stack's CA, so nothing was written. ` +
                `Once the new CA is in use, the data-plane, app and cutover stacks would no longer trust Nomad.\n` +
                `Fix: regenerate the file (npm run gvfx -- ca), repeat this command, and commit the changes of both together`,
            );
          const files = `${rotations.path}${keys.includes("authority") ? `, and ${env.nomad.caFile} where it is in use` : ""}`;
          const advice = writeOnly
            ? `commit ${files}; deploy foundation; ${deployer.gvfx} ca, where its file is in use; and repeat this command`
            : `done; commit ${files}. Replace any other copy of the CA certificate (NOMAD_CACERT) with the output of: ${deployer.commandIn("foundation")} output -raw nomad-ca`;
          return [
            () =>
              planCaOrGossipKeyRotation(keys, { ...options, writeOnly, deployed: () => deployed(env, deployer, say) }),
            { title: "name the files to commit", uninterruptible: true, run: async () => say(advice) },
          ];
        }
      }),
    );
}

async function isLeaseHeldByLegacy(connection: Connection): Promise<boolean> {
  const seen = await readLease(createWorkerLeaseClients(connection).sources);
  return assessLease(seen, buildLeaseCommandHints(connection.env)).holder?.side === "legacy";
}

/**
 * `gvfx ca`: writes Nomad's CA certificate to a file, so that other stacks can be planned without foundation's
 * state.
 */
export function caCertificateCommand(environment: () => Environment, io: RotationDependencies = {}): Command {
  const { deployer = (env) => new Terraform(env) } = io;
  return declareModes(declareExitCodes(new Command("ca"), { onError: EXIT_CODE.failed }), "reads")
    .description("write Nomad's CA certificate to a file, so later stacks need no access to foundation's state")
    .addHelpText(
      "after",
      "\nRun it after foundation's first deploy: it reads Terraform outputs. `gvfx rotate ca` keeps the file up to date.",
    )
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(async ({ env, write }) => {
        const changed = await writeCaFile(env, deployer(env));
        write(`${env.nomad.caFile}: ${changed ? "written; commit it" : "up to date"}`);
      }),
    );
}

function isHolder(name: string): name is AclTokenHolderName {
  return (ACL_TOKEN_HOLDER_NAMES as readonly string[]).includes(name);
}

function formatRotationStatus(file: KeyRotationStateFile): string {
  const rotation = file.read();
  return [
    ...CLUSTER_WIDE_KEY_NAMES.map((key) => {
      const { accepted, used } = rotation[key];
      const step = currentRotationStep(rotation[key]);
      return (
        `${formatCaOrGossipKeyCliName(key).padEnd(16)} generation ` +
        `${used}${step === undefined ? "" : `, ${accepted.join(" and ")} are accepted: a rotation is in progress (${step}); resume it: gvfx rotate ${formatCaOrGossipKeyCliName(key)}`}`
      );
    }),
    `${"management-token".padEnd(16)} generation ${rotation.managementToken}`,
    `recorded in ${file.path}; for certificate expiry dates: gvfx doctor`,
  ].join("\n");
}

const ROTATE_HELP = `
certificates      every node's key and certificate, also after they have expired
ca                Nomad's CA, in three deploys during which both the old and the new CA are trusted
gossip-key        Nomad's gossip key, likewise; "ca gossip-key" rotates both in the same three deploys
management-token  Nomad's ACL bootstrap token
consul-agents     the Consul tokens of every node's agents
deployer, operator, reader, guardian, cutover-operator, legacy-lease: their ACL tokens; the old ones stop working

Deploys foundation or cutover, one node at a time, and needs deploy credentials. After an interruption, run the same
command to resume. For the secrets that jobs read, use \`gvfx secrets rotate\`.`;
