/** `gvfx doctor`: checks that the nodes and services match the environment file, before the first deploy. */
import { Command } from "commander";
import { Duration } from "../../../contracts/units";
import { findPlaceholders, hasClusterPlaceholders } from "../../../environments/placeholders";
import { environmentFilePath, loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT_CODE, declareExitCodes } from "../../command/exit-codes";
import { overallVerdict } from "../acceptance/result";
import type { DoctorCheck, DoctorCheckSelection } from "./check";
import { failedOutcome } from "../../command/outcome";
import { declareModes } from "../../command/modes";
import { nomadClusterAdoptionChecks } from "./checks/adoption";
import { createBackupBucketCheckOrSkip } from "./checks/backup-bucket";
import { consulChecks } from "./checks/consul";
import { localMachineChecks } from "./checks/local-machine";
import { imageChecks } from "./checks/images";
import { convexMemoryCheck } from "./checks/convex-memory";
import { memoryCheck } from "./checks/memory";
import { nodeChecks } from "./checks/nodes";
import { registryChecks } from "./checks/registry";
import { tailnetChecks } from "./checks/tailnet";
import { vaultChecks } from "./checks/vault";
import { vultrChecks } from "./checks/vultr";
import { EXTERNAL_API_URLS, createDoctorContext, type ExternalApiUrls } from "./context";
import { listSecretValues, omitCredentialVariables } from "../../systems/credentials";
import { listSkippedChecks } from "./not-checked";
import { SILENT_PROGRESS_DISPLAY, startTerminalProgress } from "./progress";
import { DOCTOR_EXIT_CODE_BY_VERDICT, formatJsonReport, redactSecrets, formatTextReport } from "./report";
import { createTimeoutSignal, runChecks } from "./runner";
import { createSafeguardChecks } from "./checks/safeguards";
import { createSettingWarningChecks, createUnusableVersionChecks } from "./checks/settings";
import { writeText } from "../../command/output";

/**
 * Time limit for all checks: enough for a node with a slow login and a slow disk, and short enough for an operator to
 * wait.
 */
const RUN_TIMEOUT = Duration.seconds(60);

export interface DoctorDependencies extends CommandIo {
  /** Loads the environment's configuration. @default the environment named by GVFX_ENV */
  readonly environment?: () => Environment;
  /**
   * Finds the placeholder values in an environment.
   * @default finds values left over from the example environment
   */
  readonly toFillIn?: typeof findPlaceholders;
  readonly apis?: ExternalApiUrls;
  /** Show progress while checks run. @default whether standard output is a terminal */
  readonly terminal?: boolean;
  /** Time limit for all checks. @default 60 s */
  readonly limit?: Duration;
}

/** Returns every check that applies to the environment. */
export function listDoctorChecks(env: Environment, scope: DoctorCheckSelection = {}): DoctorCheck[] {
  return [
    ...(scope.forDeploy ? [...createUnusableVersionChecks(env), ...createSafeguardChecks(env)] : []),
    ...nodeChecks(env),
    memoryCheck(env),
    convexMemoryCheck(env),
    ...createSettingWarningChecks(env),
    ...(scope.forDeploy ? nomadClusterAdoptionChecks(env) : []),
    ...consulChecks(env),
    ...vaultChecks(env),
    ...registryChecks(env),
    ...imageChecks(env),
    ...tailnetChecks(env, scope),
    ...vultrChecks(env),
    ...localMachineChecks(env, scope),
  ];
}

/**
 * Returns a failing check for each placeholder value left over from the example environment. These replace the real
 * checks, which would contact nonexistent addresses.
 */
function placeholderChecks(env: Environment, values: ReturnType<typeof findPlaceholders>): DoctorCheck[] {
  const file = environmentFilePath(env.name);
  return values.map(({ path, value }) => ({
    id: `environment.${path}`,
    target: file,
    title: path,
    needs: [],
    run: async () =>
      failedOutcome(
        `still a placeholder: ${value.split("\n")[0].replace(/^(.{60}).+$/, "$1…")}`,
        `enter your own values in ${file} (README, "Your own platform"); until then no other check runs`,
      ),
  }));
}

export function doctorCommand(io: DoctorDependencies = {}): Command {
  const {
    environment = () => loadEnvironment(process.env.GVFX_ENV),
    toFillIn = findPlaceholders,
    apis = EXTERNAL_API_URLS,
    write = writeText,
    terminal = process.stdout.isTTY,
    limit = RUN_TIMEOUT,
  } = io;
  return declareModes(declareExitCodes(new Command("doctor"), { onError: EXIT_CODE.failed }), "writes")
    .description("check nodes, Consul, Vault, registry and tailnet before a deploy, and print fixes")
    .option("--json", "print the results as JSON", false)
    .addHelpText("after", HELP)
    .action(
      createCommandActionFactory(environment, io, { interrupt: {} })(
        async ({ connection, variables, json, signal }) => {
          const { env } = connection;
          const credentials = connection.credentials();
          const left = toFillIn(env);
          const nowhere = hasClusterPlaceholders(left);
          const bucket = nowhere ? undefined : await createBackupBucketCheckOrSkip(connection);
          const checks = bucket
            ? [...listDoctorChecks(env, { forDeploy: true }), ...bucket.checks]
            : placeholderChecks(env, left);
          const run = createTimeoutSignal(limit, signal);
          try {
            const progress = terminal && !json ? await startTerminalProgress(checks) : SILENT_PROGRESS_DISPLAY;
            const seen = await runChecks(
              checks,
              createDoctorContext(env, credentials, {
                signal: run.signal,
                apis,
                sshVariables: omitCredentialVariables(variables),
                identityFile: nowhere ? undefined : connection.identityFile(),
                reach: connection.translateAddress,
              }),
              { signal: run.signal, onResult: progress.onResult },
            );
            await progress.done();
            const results = seen.map((result) => redactSecrets(result, listSecretValues(credentials)));
            write(
              (json ? formatJsonReport : formatTextReport)(
                env.name,
                results,
                bucket ? [...listSkippedChecks(env), ...bucket.skipped] : [],
              ),
            );
            return signal.aborted ? EXIT_CODE.interrupted : DOCTOR_EXIT_CODE_BY_VERDICT[overallVerdict(results)];
          } finally {
            run.release();
          }
        },
      ),
    );
}

const HELP = `
Reads these environment variables. Checks that need a missing one are inconclusive:
  CONSUL_HTTP_TOKEN, CONSUL_CACERT (PEM file)
  VAULT_TOKEN, VAULT_CACERT (PEM file), where the environment has a Vault
  REGISTRY_USERNAME and REGISTRY_PASSWORD (default: your docker login), REGISTRY_CACERT (PEM file)
  TAILSCALE_API_KEY, or TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET
  VULTR_API_KEY, where Vultr creates the witness
Nodes are reached by ssh with your own keys and agent. On each node, a file of 400 KiB
is written and removed to time the disk, and so is one small object in the off-site
bucket once its key is stored; nothing else is changed.

Exit status: 0 all passed (warnings included), 1 any failed, 3 inconclusive.`;
