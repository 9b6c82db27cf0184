/**
 * The two ways into an environment. An operator's door leads over the tailnet, by credentials in variables; a lab's leads
 * through ports on this machine, by what its states hold. Which of the two an environment has, nothing else asks.
 */
import type { Environment, Lab } from "../../environments/schema";
import { readText } from "../../contracts/text-file";
import type { Variables } from "../command/io";
import { Engine } from "./docker";
import type { Connection, CommandHints, OpenOptions } from "./connection";
import { connectToLab } from "./lab/connection";
import { formatLabEndpoints } from "./lab/endpoints";
import { labHints } from "./lab/hints";
import { labVariables } from "./lab/variables";
import { connectAsOperator } from "./operator/connection";
import { formatOperatorEndpoints, operatorExports } from "./operator/endpoints";
import { operatorHints } from "./operator/hints";
import { operatorVariables } from "./operator/variables";

/** Nothing is asked, and no credential is looked for, before it is used. @param engine in which a lab's machines run */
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

/** Whether it may be disturbed without a word: no user is on it, and what a person makes elsewhere is made by `npm run lab`. */
export function isDisposable({ lab }: Pick<Environment, "lab">): boolean {
  return lab !== undefined;
}

/** With what Terraform logs in when it plans or deploys a stack; undefined removes a variable of this process. */
export function stackVariables(env: Environment, stack: string): Variables {
  return env.lab ? labVariables(env, stack) : operatorVariables(env, stack);
}

/** Where its pages and APIs are, and what each is opened with. */
export function formatEndpoints(env: Environment, options: OpenOptions): string {
  if (env.lab) return formatLabEndpoints(env, env.lab, options);
  return options.env ? operatorExports(env) : formatOperatorEndpoints(env);
}

/** @throws Error when the environment has no lab section */
export function requireLab(env: Environment): Lab {
  if (!env.lab)
    throw new Error(
      `"${env.name}" is no lab: its machines exist, and nothing here may touch them; gvfx lab works with GVFX_ENV=lab, which is its default`,
    );
  return env.lab;
}
