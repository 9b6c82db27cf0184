/**
 * Checks the local machine for the programs and credentials that a diff or a deploy needs. Credentials are checked only
 * for presence.
 */
import { execFile } from "node:child_process";
import { compareVersions } from "../../../contracts/versions";
import { readEnvironmentImageLock } from "../../../environments/files";
import { findPlaceholders, hasClusterPlaceholders, type PlaceholderValue } from "../../../environments/placeholders";
import type { Environment } from "../../../environments/schema";
import { GVFX_BASE_COMMAND, gvfxInvocation } from "../../command/invocation";
import { formatImageBuildCommands, lacksAppImages } from "../first-deploy/pin-images";
import { readFirstDeployProgress } from "../first-deploy/progress";
import { terraformBinary } from "../../systems/terraform/binary";
import { hcpTokenVariableName } from "../../systems/terraform/token";
import { pluralize } from "../../command/format";
import { isDisposableEnvironment, SANDBOX } from "../../../environments/sandbox";

export interface PrerequisiteCheck {
  readonly name: string;
  readonly present: boolean;
  /** True if a deploy may work without this prerequisite. @default false */
  readonly optional?: boolean;
  /** What was found, such as a version. For a missing prerequisite, its purpose and how to get it. */
  readonly detail: string;
}

export interface PrerequisiteReport {
  /** Fields of the environment that still have the shipped example's placeholder values. */
  readonly toFillIn: readonly PlaceholderValue[];
  readonly checks: readonly PrerequisiteCheck[];
  readonly next: { readonly command: string; readonly why: string };
}

/** Minimum Terraform version: 1.11 introduced write-only arguments, which keep secrets out of the state. */
export const MIN_TERRAFORM_VERSION = "1.11";

/**
 * Time after which a program is reported without its version. Short, because the operator is waiting for the preview.
 */
const PROGRAM_TIMEOUT_MS = 1_500;

export interface ProgramResult {
  readonly stdout: string;
  /** Why the program failed: it is not installed, timed out, or exited with an error. Undefined on success. */
  readonly failure: string | undefined;
  /** Whether the program started, but did not finish in time. @default false */
  readonly timedOut?: boolean;
}

/** Runs a program and returns its output. Tests replace it. */
export type RunProgram = (program: string, args: readonly string[]) => Promise<ProgramResult>;

/**
 * Checks the local prerequisites, and chooses the next command to suggest.
 * @param variables environment variables; credentials are checked only for presence
 * @param run runs a program.
 * @default starts a real process
 */
export async function checkPrerequisites(
  env: Environment,
  variables: Readonly<Record<string, string | undefined>>,
  run: RunProgram = createProgramRunner(variables),
): Promise<PrerequisiteReport> {
  const [terraform, docker, ssh] = await Promise.all([
    terraformCheck(terraformBinary(variables), run),
    dockerCheck(run),
    sshCheck(variables, run),
  ]);
  const credentials = listDeployCredentials(env, variables).map((credential) => credentialCheck(credential, variables));
  const checks = [terraform, { ...docker, optional: true }, ssh, ...credentials];
  const toFillIn = findPlaceholders(env);
  return { checks, toFillIn, next: nextStep(env, toFillIn, checks) };
}

async function terraformCheck(binary: string, run: RunProgram): Promise<PrerequisiteCheck> {
  const name = binary === "terraform" ? "Terraform" : binary;
  const need = `${MIN_TERRAFORM_VERSION} or later is needed to diff and deploy: https://developer.hashicorp.com/terraform/install`;
  const { stdout, failure, timedOut } = await run(binary, ["version", "-json"]);
  if (timedOut) return { name, present: true, detail: `version not checked: ${failure}` };
  if (failure) return { name, present: false, detail: `${failure}; ${need}` };
  const version = /"terraform_version":\s*"([^"]+)"/.exec(stdout)?.[1] ?? "";
  return compareVersions(version, MIN_TERRAFORM_VERSION) >= 0
    ? { name, present: true, detail: version }
    : { name, present: false, detail: `${version || "no version"} is installed; ${need}` };
}

async function dockerCheck(run: RunProgram): Promise<PrerequisiteCheck> {
  const name = "Docker daemon";
  const { stdout, failure, timedOut } = await run("docker", ["version", "--format", "{{.Server.Version}}"]);
  if (timedOut) return { name, present: true, detail: `only its CLI; the daemon was not checked: ${failure}` };
  if (failure)
    return {
      name,
      present: false,
      detail: `${failure}; only ${SANDBOX ? `the ${SANDBOX.name} (npm run ${SANDBOX.name}) and ` : ""}image builds need it: install Docker or start the daemon`,
    };
  return { name, present: true, detail: stdout.trim() };
}

async function sshCheck(
  variables: Readonly<Record<string, string | undefined>>,
  run: RunProgram,
): Promise<PrerequisiteCheck> {
  const name = "SSH agent";
  const purpose = "foundation delivers node bundles over SSH";
  if (!variables.SSH_AUTH_SOCK) return { name, present: false, detail: `${purpose}: eval $(ssh-agent) && ssh-add` };
  const { stdout, failure, timedOut } = await run("ssh-add", ["-l"]);
  if (timedOut) return { name, present: true, detail: `keys not checked: ${failure}` };
  return failure
    ? { name, present: false, detail: `${purpose}, and the agent offers no key: ssh-add` }
    : { name, present: true, detail: pluralize(stdout.trim().split("\n").length, "key") };
}

interface Credential {
  /** Alternative sets of environment variables. One complete set is enough. */
  readonly anyOf: readonly (readonly string[])[];
  readonly purpose: string;
  readonly optional?: boolean;
}

/** Lists the credentials that a deploy of this environment needs, in stack order. */
function listDeployCredentials(
  env: Environment,
  variables: Readonly<Record<string, string | undefined>>,
): Credential[] {
  return [
    ...(env.vultr.enabled
      ? [{ anyOf: [["VULTR_API_KEY"]], purpose: `foundation creates ${env.witness.name} at Vultr` }]
      : []),
    ...(env.tailnet.enabled
      ? [
          {
            anyOf: [["TAILSCALE_OAUTH_CLIENT_ID", "TAILSCALE_OAUTH_CLIENT_SECRET"], ["TAILSCALE_API_KEY"]],
            purpose: "foundation writes the tailnet policy, tags nodes and creates the witness's auth key",
          },
        ]
      : []),
    {
      anyOf: [variables.CONSUL_HTTP_TOKEN_FILE ? ["CONSUL_HTTP_TOKEN_FILE"] : ["CONSUL_HTTP_TOKEN"]],
      purpose: "foundation and cutover write Consul roles, policies and keys",
    },
    ...(env.vault
      ? [{ anyOf: [["VAULT_TOKEN"]], purpose: "foundation writes Vault's auth method, roles and policies" }]
      : []),
    ...caCredentials("Consul", env.consul.address),
    ...(env.vault ? caCredentials("Vault", env.vault.address) : []),
    ...(env.backend.kind === "hcp"
      ? [{ anyOf: [[hcpTokenVariableName(env.backend.hostname)]], purpose: "every stack's state is in HCP Terraform" }]
      : []),
  ];
}

function caCredentials(service: string, address: string): Credential[] {
  const purpose = `file with ${service}'s CA certificate, unless the system already trusts it`;
  return address.startsWith("https:")
    ? [{ anyOf: [[`${service.toUpperCase()}_CACERT`]], purpose, optional: true }]
    : [];
}

function credentialCheck(
  { anyOf, purpose, optional }: Credential,
  variables: Readonly<Record<string, string | undefined>>,
): PrerequisiteCheck {
  const set = anyOf.find((names) => names.every((name) => variables[name]));
  if (set) return { name: set.join(" and "), present: true, detail: "set" };
  return { name: anyOf.map((names) => names.join(" and ")).join(", or "), present: false, optional, detail: purpose };
}

function nextStep(
  env: Environment,
  toFillIn: readonly PlaceholderValue[],
  checks: readonly PrerequisiteCheck[],
): PrerequisiteReport["next"] {
  if (hasClusterPlaceholders(toFillIn))
    return {
      command: `${GVFX_BASE_COMMAND} init`,
      why: "discovers your machines and writes your environment file; changes no machine",
    };
  const gvfx = gvfxInvocation(env.name);
  const progress = readFirstDeployProgress(env);
  if (progress === "done") return { command: `${gvfx} status`, why: "shows whether the platform is healthy" };
  if (progress === "unfinished") return { command: `${gvfx} deploy`, why: "resumes the first deploy" };
  if (checks.some(({ present, optional }) => !present && !optional))
    return {
      command: `${gvfx} doctor`,
      why: "checks everything that a deploy needs, and prints the fixes; changes nothing",
    };
  if (!isDisposableEnvironment(env) && lacksAppImages(readEnvironmentImageLock(env)))
    return { command: formatImageBuildCommands(gvfx), why: "builds the app's commit, and pins its images" };
  return { command: `${gvfx} deploy`, why: "deploys the whole platform, and asks before each stack is applied" };
}

/**
 * Returns a program runner with a timeout. Disables Terraform's update check, because a preview uses no network. Kills
 * with SIGKILL, because after SIGTERM Terraform exits as if it had succeeded.
 */
function createProgramRunner(variables: Readonly<Record<string, string | undefined>>): RunProgram {
  return (program, args) =>
    new Promise((resolve) => {
      const child = execFile(
        program,
        args,
        {
          timeout: PROGRAM_TIMEOUT_MS,
          killSignal: "SIGKILL",
          windowsHide: true,
          env: { ...variables, CHECKPOINT_DISABLE: "1" },
        },
        (error, stdout) => {
          // Check `killed` first: under load, the timeout can discard a successful program's output without an error.
          if (child.killed)
            resolve({ stdout, timedOut: true, failure: `no response within ${PROGRAM_TIMEOUT_MS / 1_000} s` });
          else if (!error) resolve({ stdout, failure: undefined });
          else
            resolve({ stdout, failure: error.code === "ENOENT" ? "not installed" : "installed, but not responding" });
        },
      );
    });
}
