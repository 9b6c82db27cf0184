/**
 * Selects how to reach an environment: over the tailnet with credentials from variables, or, for a lab, through
 * local ports with credentials from its states. Callers do not need to know which.
 */
import type { Environment, Lab } from "../../environments/schema";
import { readText } from "../../contracts/text-file";
import type { Variables } from "../command/io";
import { Engine } from "./docker";
import type { Connection, CommandHints, OpenOptions } from "./connection";
import { connectToLab } from "./lab/connection";
import { formatLabEndpoints } from "./lab/endpoints";
import { labHints } from "./lab/hints";
import { labTerraformVariables } from "./lab/variables";
import { connectAsOperator } from "./operator/connection";
import { formatOperatorEndpoints, operatorExports } from "./operator/endpoints";
import { operatorHints } from "./operator/hints";
import { operatorTerraformVariables } from "./operator/variables";

/**
 * Returns a lazy connection, which sends no request and reads no credential until it is used.
 * @param engine the Docker daemon that runs a lab's machines
 */
export function connect(
  env: Environment,
  variables: Variables = process.env,
  readFile = readText,
  engine = new Engine(),
): Connection {
  return env.lab
    ? connectToLab(env, env.lab, variables, readFile, engine)
    : connectAsOperator(env, variables, readFile);
}

export function commandHints(env: Environment): CommandHints {
  return env.lab ? labHints(env.nomad.namespace) : operatorHints(env);
}

/**
 * Whether an environment may be disrupted without confirmation. True for a lab: it has no users, and `npm run lab`
 * recreates it.
 */
export function isDisposable({ lab }: Pick<Environment, "lab">): boolean {
  return lab !== undefined;
}

/** Terraform's credentials for a stack; undefined unsets an inherited variable. */
export function stackVariables(env: Environment, stack: string): Variables {
  return env.lab ? labTerraformVariables(env, stack) : operatorTerraformVariables(env, stack);
}

/** Lists the environment's UIs and APIs with their credentials. */
export function formatEndpoints(env: Environment, options: OpenOptions): string {
  if (env.lab) return formatLabEndpoints(env, env.lab, options);
  return options.env ? operatorExports(env) : formatOperatorEndpoints(env);
}

/** @throws Error when the environment has no lab section */
export function requireLab(env: Environment): Lab {
  if (!env.lab)
    throw new Error(
      `"${env.name}" is not a lab, and lab commands never touch real machines. Fix: use GVFX_ENV=lab, their default`,
    );
  return env.lab;
}
