/**
 * Selects how to reach an environment: over the tailnet with credentials from environment variables, or, for a lab,
 * through local ports with credentials from the lab's Terraform states. Callers do not need to know which.
 */
import type { Environment, Lab } from "../../environments/schema";
import { readText } from "../../contracts/text-file";
import type { ProcessEnvVariables } from "../command/io";
import { DockerClient } from "./docker";
import type { Connection, SuggestedCommandLines, EndpointListingOptions } from "./connection";
import { connectToLab } from "../../lab/systems/connection";
import { formatLabEndpoints } from "../../lab/systems/endpoints";
import { createLabCommandHints } from "../../lab/systems/hints";
import { buildLabTerraformEnv } from "../../lab/systems/variables";
import { connectAsOperator } from "./operator/connection";
import { formatOperatorEndpoints } from "./operator/endpoints";
import { createOperatorCommandHints } from "./operator/hints";
import { formatOperatorShellExports } from "./operator/shell-exports";
import { buildOperatorTerraformEnv } from "./operator/variables";

/**
 * Returns a lazy connection, which sends no request and reads no credential until it is used.
 * @param engine the Docker daemon that runs a lab's machines
 */
export function connect(
  env: Environment,
  variables: ProcessEnvVariables = process.env,
  readFile = readText,
  engine = new DockerClient(),
): Connection {
  return env.lab
    ? connectToLab(env, env.lab, variables, readFile, engine)
    : connectAsOperator(env, variables, readFile);
}

export function createCommandHints(env: Environment): SuggestedCommandLines {
  return env.lab ? createLabCommandHints(env.nomad.namespace) : createOperatorCommandHints(env);
}

/**
 * Whether an environment may be disrupted without confirmation. True for a lab: it has no users, and `npm run lab`
 * recreates it.
 */
export function isDisposableEnvironment({ lab }: Pick<Environment, "lab">): boolean {
  return lab !== undefined;
}

/**
 * Returns the environment variables with Terraform's credentials for a stack. An undefined value unsets an inherited
 * variable.
 */
export function buildTerraformCredentialEnv(env: Environment, stack: string): ProcessEnvVariables {
  return env.lab ? buildLabTerraformEnv(env, stack) : buildOperatorTerraformEnv(env, stack);
}

/** Lists the environment's UIs and APIs with their credentials. */
export function formatEndpoints(
  env: Environment,
  options: EndpointListingOptions,
  variables: ProcessEnvVariables,
): string {
  if (env.lab) return formatLabEndpoints(env, env.lab, options);
  return options.env ? formatOperatorShellExports(env, variables) : formatOperatorEndpoints(env);
}

/** @throws Error when the environment has no lab section */
export function requireLab(env: Environment): Lab {
  if (!env.lab)
    throw new Error(
      `"${env.name}" is not a lab, and lab commands never touch real machines. Fix: use GVFX_ENV=lab, which is the default for lab commands`,
    );
  return env.lab;
}
