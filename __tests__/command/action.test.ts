/** The wrapper that runs every command: output, exit codes and interrupts. */
import { Command } from "commander";
import {
  createCommandActionFactory,
  type CommandHandler,
  type CommandOptions,
} from "../../scripts/systems/command-context";
import { runToCompletion } from "../../scripts/command/exit";
import { UserError } from "../../scripts/command/errors";
import { createProgram } from "../../scripts/registry";
import { declareExitCodes, EXIT_CODE, readExitCodes } from "../../scripts/command/exit-codes";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { environment } from "../jobs/support/example-environment";
import { parsed } from "./support/parsed";

afterEach(() => void (process.exitCode = undefined));

async function run(handler: CommandHandler<[]>, args: string[] = [], options: CommandOptions = {}, codes = {}) {
  const [written, errorOutput]: [string[], string[]] = [[], []];
  const io = {
    write: (text: string) => void written.push(text),
    logError: (text: string) => void errorOutput.push(text),
  };
  const command = declareExitCodes(new Command("restore"), codes)
    .option("--json", "", false)
    .action(createCommandActionFactory(() => environment, io, options)(handler));
  await parsed(command, args, io.logError);
  return { status: process.exitCode, written: written.join("\n"), errorOutput: errorOutput.join("\n") };
}

test("a command prints its result as text, or with --json as JSON without progress messages", async () => {
  const handler: CommandHandler<[]> = ({ env, printResult, say }) => {
    say("looks");
    printResult({ environment: env.name, names: new Set(["a"]) }, () => "all is well");
  };
  expect(await run(handler)).toEqual({ status: 0, written: "all is well", errorOutput: "looks" });
  const { written, errorOutput } = await run(handler, ["--json"]);
  expect([JSON.parse(written), errorOutput]).toEqual([{ environment: "production", names: ["a"] }, ""]);
});

test("a command exits with the code that its handler returns, with 1 if it throws a UserError, or with 2 for any other error", async () => {
  const failing = (error: Error) => (): never => {
    throw error;
  };
  expect(await run(() => EXIT_CODE.inconclusive)).toMatchObject({ status: 3 });
  expect(await run(failing(new UserError("not now")))).toMatchObject({ status: 1, errorOutput: "not now" });
  expect(await run(failing(new Error("no route")))).toMatchObject({ status: 2, errorOutput: "no route" });
  expect(await run(failing(new Error("no route")), [], {}, { onError: 1 })).toMatchObject({ status: 1 });
});

test("on SIGINT, a command prints a notice at once, then reports what it has changed, and exits with 130", async () => {
  const interrupt = { notice: () => "stops at the next safe point", result: "nothing was changed" };
  const seen = await run(
    async ({ signal }) => {
      process.emit("SIGINT");
      signal.throwIfAborted();
    },
    [],
    { interrupt },
  );
  expect(seen).toEqual({
    status: 130,
    written: "",
    errorOutput: "stops at the next safe point\nnothing was changed",
  });
});

test("a command exits with 2 on an error, except for those that keep exit code 1 for backward compatibility", () => {
  const ofOne: string[] = [];
  const walk = (command: Command): void => {
    if (command.commands.length === 0 && readExitCodes(command).onError === 1)
      ofOne.push(fullSubcommandName(command).split(" ")[0]);
    command.commands.forEach(walk);
  };
  walk(createProgram(() => environment));
  expect([...new Set(ofOne)].sort()).toEqual(
    "ca deploy diff docs doctor drill hcp images lab preview render review rotate why".split(" "),
  );
});

test("a command exits 1 with a message if Node's event loop empties before the command has finished, and not otherwise", async () => {
  const said: string[] = [];
  void runToCompletion(new Promise(() => undefined), (text) => void said.push(text));
  process.emit("beforeExit", 0);
  expect([said, process.exitCode]).toEqual([[expect.stringContaining("exited before it finished")], 1]);
  process.exitCode = undefined;
  await runToCompletion(Promise.resolve());
  process.emit("beforeExit", 0);
  expect(process.exitCode).toBeUndefined();
});
