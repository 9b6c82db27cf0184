/**
 * Prevents commands from connecting to the example configuration's placeholder addresses. Every command is guarded
 * unless it is exempted here.
 */
import type { Command } from "commander";
import { filledIn } from "../../environments/documentation";
import { fileOf } from "../../environments/load";
import type { Environment } from "../../environments/schema";
import { blockExampleHosts, refuseExampleHost } from "./example-hosts";
import { commandPath } from "../command/invocation";

/**
 * Commands exempt from the guard. They never connect to the cluster, except `doctor`, which lists the example values
 * instead, and `lab`, which requires a lab.
 */
const WITHOUT_CLUSTER = /^(preview|render|docs|review|images|hcp|doctor|lab)\b/;
/** Commands that connect through Docker, and so bypass the check in the HTTP and SSH transports. */
const PUSHING = ["images push", "images mirror"];

const guarded = new WeakSet<Command>();

/** Guards every command below `program`, including those that load their own environment. */
export function guardCommands(program: Command): Command {
  return program.hook("preAction", (_, command) => void guarded.add(command));
}

/** Returns the environment if the command may use it. @throws ProblemError that lists what to fill in */
export function checkEnvironment(command: Command, env: Environment): Environment {
  if (!guarded.has(command)) return env;
  const [name, file] = [commandPath(command), fileOf(env.name)];
  blockExampleHosts(env, file);
  if (PUSHING.includes(name)) refuseExampleHost(env.images.registry.host);
  return WITHOUT_CLUSTER.test(name) ? env : filledIn(env, file);
}
