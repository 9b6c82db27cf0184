/**
 * Prevents commands from connecting to the example configuration's placeholder addresses. Every command is guarded
 * unless it is exempted here.
 */
import type { Command } from "commander";
import { requireNoClusterPlaceholders } from "../../environments/placeholders";
import { environmentFilePath } from "../../environments/load";
import type { Environment } from "../../environments/schema";
import { blockExampleHosts, refuseExampleHost } from "./example-hosts";
import { fullSubcommandName } from "../command/invocation";
import { SANDBOX } from "../../environments/sandbox";

/**
 * Commands that may run with the example's placeholder addresses. Most never connect to the cluster; `doctor` lists the
 * placeholders instead of connecting. A sandbox's command is exempt too, because it refuses real machines.
 */
const EXEMPT_COMMAND_PATTERN = /^(preview|render|docs|review|images|hcp|doctor)\b/;
/** Commands that connect through Docker, which bypasses the HTTP and SSH clients' check for placeholder addresses. */
const IMAGE_PUSH_COMMANDS = ["images push", "images mirror"];

const guardedCommands = new WeakSet<Command>();

/**
 * Adds the check for placeholder addresses to every subcommand of `program`, including those that load their own
 * environment.
 */
export function addExampleEnvironmentGuard(program: Command): Command {
  return program.hook("preAction", (_, command) => void guardedCommands.add(command));
}

/**
 * Returns `env`, unless it still has placeholder addresses that the command would connect to.
 * @throws ProblemError that lists what to fill in
 */
export function refuseExampleEnvironment(command: Command, env: Environment): Environment {
  if (!guardedCommands.has(command)) return env;
  const [name, file] = [fullSubcommandName(command), environmentFilePath(env.name)];
  blockExampleHosts(env, file);
  if (IMAGE_PUSH_COMMANDS.includes(name)) refuseExampleHost(env.images.registry.host);
  const isExempt = EXEMPT_COMMAND_PATTERN.test(name) || name.split(" ")[0] === SANDBOX?.name;
  return isExempt ? env : requireNoClusterPlaceholders(env, file);
}
