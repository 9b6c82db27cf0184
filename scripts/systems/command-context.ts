/** Gives a command's handler its environment, and the connection to that environment's systems. */
import type { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { runAction, type ActionOptions, type HandlerResult } from "../command/action";
import { applyCommandIoDefaults, type CommandIo, type ResolvedCommandIo } from "../command/io";
import { connect } from "./connect";
import type { Connection } from "./connection";
import { refuseExampleEnvironment } from "./example-guard";

/** The context passed to a command's handler. `env` and `connection` are loaded on first use. */
export interface CommandContext extends ResolvedCommandIo {
  readonly env: Environment;
  readonly connection: Connection;
  /** Aborted when the process is interrupted (Ctrl-C), if the command sets the `interrupt` option. */
  readonly signal: AbortSignal;
}

export type CommandHandler<Args extends unknown[]> = (context: CommandContext, ...args: Args) => HandlerResult;
export type CommandOptions = ActionOptions<CommandContext>;

/** Turns a command handler into a callback for `action()` of the Commander CLI library. */
export type CommandActionFactory = <Args extends unknown[]>(
  handler: CommandHandler<Args>,
  options?: CommandOptions,
) => (...args: [...Args, Command]) => Promise<void>;

export function createCommandActionFactory(
  environment: () => Environment,
  io: CommandIo = {},
  defaults: CommandOptions = {},
): CommandActionFactory {
  const createContext = (command: Command, signal: AbortSignal): CommandContext => {
    let env: Environment | undefined;
    let connection: Connection | undefined;
    return {
      ...applyCommandIoDefaults(io, command.optsWithGlobals<{ json?: boolean }>().json === true),
      signal,
      get env() {
        return (env ??= refuseExampleEnvironment(command, environment()));
      },
      get connection() {
        return (connection ??= connect(this.env, this.variables, this.readFile));
      },
    };
  };
  return <Args extends unknown[]>(handler: CommandHandler<Args>, options = defaults) =>
    (...args: [...Args, Command]) => {
      const command = args.at(-1) as Command;
      return runAction(
        command,
        (signal) => createContext(command, signal),
        (context) => handler(context, ...(args as unknown as Args)),
        options,
      );
    };
}
