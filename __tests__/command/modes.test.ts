/** Walks the real command tree: every command declares its modes, and each mode refuses the inputs that it ignores. */
import { Command } from "commander";
import { runAction } from "../../scripts/command/action";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { applyCommandIoDefaults } from "../../scripts/command/io";
import { addPostActionHook, declareModes, DryRunOption, listModes } from "../../scripts/command/modes";
import { isDryRun } from "../../scripts/command/write-guard";
import { logsAndExecCommands } from "../../scripts/health/logs-and-exec/command";
import { createPrintUrlsCommand } from "../../scripts/health/open";
import { createLabCommand } from "../../lab/commands/command";
import { createProgram } from "../../scripts/registry";
import { createLeaseCommand } from "../../scripts/worker/command";
import { environment } from "../jobs/support/example-environment";
import { buildLine, findDeclarationProblems, listCommands, listDryRunLines, listInputs } from "./support/command-tree";
import { parsed } from "./support/parsed";
import { expectTranscript } from "./support/transcript";

/** The real tree, with handlers that only record that they ran, and whether as a dry run. */
const program = createProgram(() => environment);
let ran: Record<string, boolean> = {};
for (const command of listCommands(program))
  command
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .action(() =>
      runAction(
        command,
        () => applyCommandIoDefaults({}, false),
        () => void (ran.handler = isDryRun()),
        {},
      ),
    );
addPostActionHook(program, async () => void (ran.hook = isDryRun()));
afterEach(() => void (process.exitCode = undefined));

async function run(line: readonly string[]): Promise<object> {
  ran = {};
  const refusal = await program.parseAsync(line, { from: "user" }).then(
    () => ({}),
    ({ cause, message }) => (cause?.id === "unread-flag" ? { unread: cause.data.unread } : { message }),
  );
  return { line: line.join(" "), ...ran, ...refusal };
}

test("every command declares its modes, each flag belongs to one, and whatever promises no change is a dry run", () => {
  expect(listCommands(program).length).toBeGreaterThan(70);
  expect(findDeclarationProblems(program)).toEqual([]);
});

test.each<[problem: string, planted: () => Command]>([
  ["declares no modes", () => new Command("purge")],
  ["--dry-run is not a DryRunOption", () => declareModes(new Command("purge"), "writes").option("--dry-run")],
  [
    "--show is not a DryRunOption",
    () => declareModes(new Command("purge"), "writes").option("--show", "change nothing"),
  ],
  ["is not a dry run", () => declareModes(new Command("plan"), "reads")],
  ["reads --all in no mode", () => declareModes(new Command("purge"), { "": "writes" }).option("--all")],
  ["has no --al", () => declareModes(new Command("purge"), { "[--al]": "writes" })],
  ["has no default mode", () => declareModes(new Command("purge"), { "--all": "writes" }).option("--all")],
])("a planted command is caught: %s", (problem, planted) => {
  const command = planted().action(() => undefined);
  const tree = createProgram(() => environment).addCommand(command);
  expect(findDeclarationProblems(tree)).toEqual([`${command.name()}: ${problem}`]);
});

test.each(listCommands(program).map((command) => [fullSubcommandName(command), command] as const))(
  "each mode of %s accepts its own inputs, and refuses every other before the handler runs",
  async (_, command) => {
    const modes = listModes(command);
    for (const { selectors } of modes)
      for (const input of listInputs(command)) {
        const given = [...selectors, input];
        // The added input may select another mode.
        const mode = modes.find((it) => it.selectors.every((selector) => given.includes(selector)))!;
        const unread = given.filter((it) => ![...mode.selectors, ...mode.optional].includes(it));
        const line = buildLine(command, given);
        const expected =
          unread.length > 0
            ? { unread: expect.arrayContaining(unread) }
            : { handler: expect.any(Boolean), hook: expect.any(Boolean) };
        expect(await run(line)).toEqual({ line: line.join(" "), ...expected });
      }
  },
);

test("the handler and the hooks of every dry run run as a dry run, whichever other flag is given", async () => {
  const lines = listCommands(program).flatMap(listDryRunLines);
  expect(lines.map((line) => line.join(" "))).toContain("data restore --discard-old --plan --confirm tree");
  for (const line of lines) expect(await run(line)).toEqual({ line: line.join(" "), handler: true, hook: true });
  expect(await run(["data", "move"])).toMatchObject({ handler: false, hook: false });
});

test("a new dry-run flag makes a dry run of every mode that reads it", async () => {
  const command = declareModes(new Command("purge"), "writes").addOption(new DryRunOption("--plan", ""));
  let wasDry: boolean | undefined;
  command.action(() =>
    runAction(
      command,
      () => applyCommandIoDefaults({}, false),
      () => void (wasDry = isDryRun()),
      {},
    ),
  );
  await command.parseAsync(["--plan"], { from: "user" });
  expect(wasDry).toBe(true);
});

test.each([
  ["data restore --undo --node server-2 --confirm production", "--node"],
  ["data restore --start --at 2h", "--at"],
  ["data restore --discard-old --snapshot 0123", "--snapshot"],
  ["data restore --discard-old --undo", "--discard-old"],
  ["data restore --in-place --rehearse", "--rehearse"],
  ["data move --dry-run undo", "--dry-run"],
  ["data move undo --dry-run", "--dry-run"],
  ["data move --resume --dry-run", "--dry-run"],
  ["release --image-tag v1 roll-back", "--image-tag"],
  ["rotate --write-only", "--write-only"],
  ["deploy app --plan app.tfplan --dotenv .env", "--dotenv"],
  ["diff --from plans --save other", "--save"],
  ["diff --revision abc", "--revision"],
  ["cutover plan --data", "--data"],
  ["cutover roll-back --plan saved.json --data", "--data"],
  ["alerts silence --end", "--end"],
  ["drill recovery --quick --lasts 20s", "--lasts"],
])("gvfx %s is refused because of %s", async (line, flag) => {
  expect(await run(line.split(" "))).toEqual({ line, unread: [flag] });
});

test.each([
  ["logs gvfx-api --unit nomad", "--unit"],
  ["exec server-1 --task api true", "--task"],
  ["open --tokens", "--tokens"],
  ["lease give legacy --legacy-worker-stopped", "--legacy-worker-stopped"],
  ["lab break kill server-1 --delay 1s", "--delay"],
  ["lab exec server-1 --node server-2 true", "--node"],
])("the handler of gvfx %s refuses %s, which only another value or environment reads", async (line, flag) => {
  const args = line.split(" ");
  const tree = new Command();
  if (args[0] === "lab") tree.addCommand(createLabCommand({ variables: {} }));
  else if (args[0] === "lease") tree.addCommand(createLeaseCommand(() => environment));
  else
    for (const command of [...logsAndExecCommands(() => environment), createPrintUrlsCommand(() => environment)])
      tree.addCommand(command);
  await expect(tree.parseAsync(args, { from: "user" })).rejects.toMatchObject({
    status: 1,
    cause: { cause: { id: "unread-flag", data: { unread: [flag] } } },
  });
});

test("the refusal names the flag, the mode, and the modes that read the flag", async () => {
  const [args, errors] = [["--undo", "--at", "2h"], [] as string[]];
  const tree = createProgram(() => environment).name("");
  await parsed(tree, ["data", "restore", ...args], (text) => void errors.push(text));
  const said = { written: "", errorOutput: errors.join("\n"), status: process.exitCode };
  expectTranscript("data restore", args, said, [], "a flag of another mode");
});
