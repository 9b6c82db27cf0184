/** Runs a command as gvfx does: a thrown error is printed and determines the exit status. */
import { Command } from "commander";
import { exitWithError } from "../../../scripts/command/exit";
import { ExitError } from "../../../scripts/command/errors";

export async function parsed(
  command: Command,
  args: readonly string[],
  logError: (text: string) => void,
): Promise<void> {
  // Runs under gvfx, as in production, because a command's exit codes depend on its name.
  const [program, typed] = command.name() === "" ? [command, args] : [gvfx(command), [command.name(), ...args]];
  await program.parseAsync([...typed], { from: "user" }).catch((error: unknown) => {
    if (!(error instanceof ExitError)) throw error;
    exitWithError(error, logError);
  });
}

function gvfx(command: Command): Command {
  return (command.parent as Command | null) ?? new Command().addCommand(command);
}
