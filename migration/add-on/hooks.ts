/**
 * Hooks that the migration adds to other gvfx commands. Once legacy is retired, they do not load the other modules in
 * migration/.
 */
import type { Command } from "commander";
import { requireNoClusterPlaceholders } from "../../environments/placeholders";
import type { Environment } from "../../environments/schema";
import { addPostActionHook } from "../../scripts/command/modes";
import { isDisposableEnvironment } from "../../environments/sandbox";

export function addHooks(program: Command, environment: () => Environment): void {
  addPostActionHook(program, async (command) => {
    const env = loadEnvironmentIfMigrating(environment);
    if (env) await (await import("../checklist/next-step")).printNextStep(command, env);
  });
}

/**
 * Returns the environment if it is still being migrated. Returns undefined for a sandbox, an example, an invalid
 * environment file, and once legacy is retired.
 */
export function loadEnvironmentIfMigrating(load: () => Environment): Environment | undefined {
  try {
    const env = requireNoClusterPlaceholders(load(), "");
    return env.legacy.retired || isDisposableEnvironment(env) ? undefined : env;
  } catch {
    return undefined;
  }
}
