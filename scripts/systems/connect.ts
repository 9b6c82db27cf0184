/**
 * Selects how to reach an environment: over the tailnet with credentials from environment variables, or as its sandbox
 * prescribes. Callers do not need to know which.
 */
import { readText } from "../../contracts/text-file";
import { isDisposableEnvironment } from "../../environments/sandbox";
import type { Environment } from "../../environments/schema";
import type { ProcessEnvVariables } from "../command/io";
import { loadSandboxAccess } from "./add-ons";
import type { Connection, EndpointListingOptions, EnvironmentAccess, SuggestedCommandLines } from "./connection";
import { connectAsOperator } from "./operator/connection";
import { formatOperatorEndpoints } from "./operator/endpoints";
import { createOperatorCommandHints } from "./operator/hints";
import { formatOperatorShellExports } from "./operator/shell-exports";
import { buildOperatorTerraformEnv } from "./operator/variables";

const OPERATOR_ACCESS: EnvironmentAccess = {
  connect: connectAsOperator,
  createCommandHints: createOperatorCommandHints,
  buildTerraformEnv: buildOperatorTerraformEnv,
  formatEndpoints: (env, options, variables) =>
    options.env ? formatOperatorShellExports(env, variables) : formatOperatorEndpoints(env),
};

function selectAccess(env: Environment): EnvironmentAccess {
  return isDisposableEnvironment(env) ? loadSandboxAccess()!.access : OPERATOR_ACCESS;
}

/** Returns a lazy connection, which sends no request and reads no credential until it is used. */
export function connect(
  env: Environment,
  variables: ProcessEnvVariables = process.env,
  readFile: (path: string) => string = readText,
): Connection {
  return selectAccess(env).connect(env, variables, readFile);
}

export function createCommandHints(env: Environment): SuggestedCommandLines {
  return selectAccess(env).createCommandHints(env);
}

/**
 * Returns the environment variables with Terraform's credentials for a stack. An undefined value unsets an inherited
 * variable.
 */
export function buildTerraformCredentialEnv(env: Environment, stack: string): ProcessEnvVariables {
  return selectAccess(env).buildTerraformEnv(env, stack);
}

/** Lists the environment's UIs and APIs with their credentials. */
export function formatEndpoints(
  env: Environment,
  options: EndpointListingOptions,
  variables: ProcessEnvVariables,
): string {
  return selectAccess(env).formatEndpoints(env, options, variables);
}
