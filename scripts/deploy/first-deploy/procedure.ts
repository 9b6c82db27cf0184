/**
 * The first deploy: all steps from an environment file to a healthy platform. Each step checks what already exists, so
 * running it again resumes it.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import { errorMessage } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { formatRecoveryKitCreateCommand } from "../../keys/kit/status";
import { writeCaFile } from "../../keys/rotation/files";
import { describeDotenvSettingDifferences, initSecrets, type OperatorSuppliedSecrets } from "../../keys/secrets/init";
import { readSecretPaths, type SecretPathReadResult } from "../../keys/secrets/state";
import { acquireLockFile } from "../../procedure/lock";
import type { StepReporter } from "../../procedure/reporter";
import { runProcedure } from "../../procedure/runner";
import type { RunnableProcedureStep } from "../../procedure/step";
import type { Connection } from "../../systems/connection";
import { imageLockPath } from "../../systems/image-lock";
import { replaceFile } from "../../systems/replace-file";
import type { StackId, Terraform } from "../../systems/terraform/terraform";
import { isFirstDeploy, DISABLE_VOLUME_INIT_INSTRUCTION } from "../next-steps";
import { describeMissingSecrets } from "../secrets";
import { parseStackNames } from "../stack-names";
import { deployOneStack, type DeployStacksOptions } from "../stacks";
import type { pullAppImages } from "./app-images";
import { pinMissingImages, type RegistryClientFactory } from "./pin-images";
import { firstDeployMarkerPath } from "./progress";
import { untaintProtectedJobs } from "./protected-jobs";
import { promptForMissingSecrets } from "./secrets";
import { permitVolumeInitialization, type VolumeInitializationClients } from "./volumes";
import { isDisposableEnvironment } from "../../../environments/sandbox";

/**
 * Waits until the platform is confirmed healthy.
 * @returns a summary
 * @throws Error that lists the unhealthy or unknown components
 */
export type PlatformHealthCheck = (connection: Connection, signal: AbortSignal) => Promise<string>;

export interface FirstDeployOptions {
  readonly stacks: DeployStacksOptions;
  /** Connects with the given Nomad token or, without one, with the operator's credentials. */
  readonly connect: (nomadToken?: string) => Connection;
  readonly secrets: OperatorSuppliedSecrets;
  readonly openRegistry: RegistryClientFactory;
  readonly volumes: (connection: Connection) => VolumeInitializationClients;
  readonly pullImages: typeof pullAppImages;
  readonly checkHealth: PlatformHealthCheck;
}

const SECRET_STORE_PERMISSIONS = "read, create and update the secrets";

/**
 * Returns whether the first deploy has not run or not finished. Returns false if a state cannot be read, so that the
 * regular deploy reports the error. The stacks must be synthesized.
 */
export async function needsFirstDeploy(env: Environment, terraform: Pick<Terraform, "deployed">): Promise<boolean> {
  if (isDisposableEnvironment(env)) return false;
  try {
    const isUndeployed = async (stack: StackId) => isFirstDeploy(stack, await terraform.deployed(stack));
    return (
      (await isUndeployed("foundation")) || existsSync(firstDeployMarkerPath(env)) || (await isUndeployed("cutover"))
    );
  } catch {
    return false;
  }
}

export async function runFirstDeploy(env: Environment, options: FirstDeployOptions): Promise<void> {
  const { write, signal } = options.stacks;
  const gvfx = gvfxInvocation(env.name);
  const steps = createSteps(env, parseStackNames([], (await options.stacks.synthesize(env)).stacks), options);
  const reporter: StepReporter = {
    start(step) {
      write(`== ${steps.indexOf(step) + 1}/${steps.length} ${step.title}`);
      return { report: write, done: (note) => note && write(note) };
    },
  };
  const differences = describeDotenvSettingDifferences(env, options.secrets);
  for (const line of differences) write(line);
  await runProcedure(
    {
      steps,
      mutex: () => ({
        release: acquireLockFile(
          join(".gvfx", env.name, "first-deploy.lock"),
          (pid) => `another first deploy of "${env.name}" is running (process ${pid}).\nFix: wait for it`,
        ),
      }),
      beforeStep: async () => replaceFile(firstDeployMarkerPath(env), ""),
      onFailure: (step) => write(`The first deploy stopped at "${step}". To resume it, run the same command again.`),
      onSuccess: async () => rmSync(firstDeployMarkerPath(env)),
    },
    { signal, reporter },
  );
  write(
    [
      `"${env.name}" is deployed. Legacy keeps trading until the cutover.`,
      `Commit ${imageLockPath(env)} and ${env.nomad.caFile}.`,
      ...(env.dataPlane.initializeEmptyVolumes ? [`Now ${DISABLE_VOLUME_INIT_INSTRUCTION}.`] : []),
      ...(differences.length > 0
        ? [`Before the cutover, resolve the differing settings. To list them again: ${gvfx} data move --dry-run`]
        : []),
      ...(env.declined?.recoveryKit
        ? []
        : [
            `Create a recovery kit now. Until then, the CA's key and the backups' key have no copy: ${formatRecoveryKitCreateCommand(env)}`,
          ]),
    ].join("\n"),
  );
}

/** @param order every stack, in deploy order */
function createSteps(
  env: Environment,
  order: readonly StackId[],
  options: FirstDeployOptions,
): RunnableProcedureStep[] {
  const { terraform, synthesize, write } = options.stacks;
  let { secrets } = options;
  const resumed = existsSync(firstDeployMarkerPath(env));

  /** Connects with Nomad's management token. Returns undefined until the foundation stack has created it. */
  const connectWithManagementToken = async (): Promise<Connection | undefined> => {
    const token = (await terraform.outputs("foundation"))["management-token"];
    return token === undefined ? undefined : options.connect(token);
  };
  let connection = options.connect();

  /**
   * Reads the stored secrets. Returns an empty map if the secret store does not exist yet, or the error message if the
   * Nomad request fails, as it does when the foundation stack is only partly applied.
   */
  const readStored = async (): Promise<ReadonlyMap<string, SecretPathReadResult> | string> => {
    if (env.vault) return readSecretPaths(connection.secrets(SECRET_STORE_PERMISSIONS), env);
    const manager = await connectWithManagementToken();
    try {
      return manager ? await readSecretPaths(manager.secrets(SECRET_STORE_PERMISSIONS), env) : new Map();
    } catch (error) {
      return errorMessage(error).split("\n")[0];
    }
  };

  const deploy = (stack: StackId): RunnableProcedureStep => ({
    title: stack,
    async run({ report }) {
      for (const address of await untaintProtectedJobs(terraform, stack, (await synthesize(env)).stacks[stack]))
        report(`${address} is kept: an earlier deploy registered it, and did not see it become healthy`);
      const done = await deployOneStack(env, stack, {
        ...options.stacks,
        alone: true,
        lackedSecrets: (_, jobs) => describeMissingSecrets(connection, jobs),
        permitFirstBoot: undefined,
      });
      if (!done) throw new UserError(`${stack} was not confirmed`);
    },
  });

  const afterFoundation = order.indexOf("foundation") + 1;

  return [
    {
      title: "image digests",
      run: async () => (await pinMissingImages(env, options.openRegistry)).join("\n") || "all images are pinned",
    },
    {
      title: "your secrets",
      async run() {
        const stored = await readStored();
        if (typeof stored === "string")
          return `they are checked after foundation, because Nomad cannot be read yet: ${stored}`;
        secrets = await promptForMissingSecrets(env, stored, secrets);
        return "no required secret is missing";
      },
    },
    ...order.slice(0, afterFoundation).map(deploy),
    {
      title: "CA file",
      async run() {
        const changed = await writeCaFile(env, terraform);
        connection = (await connectWithManagementToken()) ?? connection;
        // A NOMAD_TOKEN exported in the operator's shell predates the tokens that the foundation stack just created.
        // Unset it, so that each stack reads its token from the foundation stack's state.
        if (env.backend.kind === "local") delete process.env.NOMAD_TOKEN;
        else
          write(
            `The other workspaces need foundation's tokens: ${gvfxInvocation(env.name)} hcp init --agent-pool NAME`,
          );
        return `${env.nomad.caFile}: ${changed ? "written" : "no change"}`;
      },
    },
    {
      title: "secret store",
      async run({ report }) {
        const state = await initSecrets(env, connection.secrets(SECRET_STORE_PERMISSIONS), secrets, report);
        const unset = state.secrets.flatMap(({ secret, state: of }) =>
          of === "missing" && secret.path.startsWith("app/") ? [secret.field] : [],
        );
        if (unset.length > 0)
          report(
            `the app starts without ${unset.join(", ")}. To set one: ${gvfxInvocation(env.name)} secrets put FIELD`,
          );
      },
    },
    {
      title: "app images",
      run: async (context) => (await options.pullImages(connection, context)).join("\n") || "both app nodes have them",
    },
    {
      title: "first-boot volumes",
      run: () => permitVolumeInitialization(env, options.volumes(connection), { resumed }),
    },
    ...order.slice(afterFoundation).map(deploy),
    { title: "health check", run: ({ signal }) => options.checkHealth(connection, signal) },
  ];
}
