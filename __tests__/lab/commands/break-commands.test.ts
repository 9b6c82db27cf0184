import { Command } from "commander";
import { declareExitCodes } from "../../../scripts/command/exit-codes";
import { registerBreakCommand, registerHealCommand } from "../../../lab/commands/break/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { breaker, engine, env, freshLab, activeFaults } from "./support/break-fixture";

freshLab();

describe("the lab break and lab heal commands", () => {
  const lines: string[] = [];
  const errorLines: string[] = [];
  const command = () => {
    const root = declareExitCodes(new Command("lab"), { onError: 1 })
      .exitOverride()
      .configureOutput({ writeErr: () => undefined });
    const io = {
      write: (text: string) => void lines.push(text),
      breaker: () => breaker(),
    };
    registerBreakCommand(root, () => env, io);
    registerHealCommand(root, () => env, io);
    root.commands.forEach((sub) => sub.exitOverride().configureOutput({ writeErr: () => undefined }));
    return (...args: string[]) => parsed(root, args, (text) => void errorLines.push(text));
  };
  const says = async ([name, ...args]: readonly string[], scene?: string): Promise<void> => {
    lines.length = errorLines.length = 0;
    await command()(name, ...args);
    const said = { written: lines.join("\n"), errorOutput: errorLines.join("\n"), status: process.exitCode };
    expectTranscript(`lab ${name}`, args, said, [[/\d{4}-\d\d-\d\dT\S+Z/g, "‹time›"]], scene);
  };
  beforeEach(() => void (lines.length = 0));
  afterEach(() => void (process.exitCode = undefined));

  test("lab break prints how to undo the fault, and lab heal prints what it healed", async () => {
    await says(["break", "stop", "openbao"]);
    await says(["heal"]);
    await says(["heal"], "nothing is broken");
  });

  test("lab break --for undoes its own fault when the time is up, and leaves other faults in place", async () => {
    await command()("break", "pause", "device");
    await says(["break", "pause", "openbao", "--for", "50ms"], "for a time");
    expect(activeFaults.read().map(({ name }) => name)).toEqual(["device"]);
  });

  test("lab break --for undoes its fault immediately on SIGINT, and exits 130", async () => {
    const running = command()("break", "pause", "openbao", "--for", "1h");
    while (!lines.some((line) => line.includes(" 1h"))) await new Promise((resolve) => setTimeout(resolve, 5));
    process.emit("SIGINT");
    await running;
    expect(activeFaults.read()).toEqual([]);
    expect(process.exitCode).toBe(130);
  });

  test("lab break refuses an unknown fault name and an invalid --for duration", async () => {
    await expect(command()("break", "explode", "openbao")).rejects.toThrow(
      "Allowed choices are stop, kill, pause, partition, slow, restart",
    );
    await expect(command()("break", "stop", "openbao", "--for", "soon")).rejects.toMatchObject({
      code: "commander.invalidArgument",
      message: expect.stringContaining("--for"),
    });
  });

  test.each([
    ["a restart that ends by itself", "restart", "openbao", "--for", "1s"],
    ["a machine without an agent", "crash-nomad", "openbao"],
    ["another without an agent", "crash-consul", "consul-1"],
    ["an agent of a job", "crash-consul", "gvfx-worker"],
    ["the network of a job's agent", "cut-nomad", "gvfx-api"],
    ["a job that is stopped", "stop", "gvfx-api"],
    ["a job that is cut off", "partition", "gvfx-api"],
    ["a job that is slow", "slow", "gvfx-api"],
    ["a job that does not run", "kill", "gvfx-worker"],
    ["no such name", "stop", "consul-1", "consul-9"],
    ["the Nomad servers are only cut off", "stop", "nomad-servers"],
  ])("lab break refuses an unsupported request and changes nothing: %s", async (scene, ...args) => {
    await says(["break", ...args], scene);
    expect([engine.calls, activeFaults.read()]).toEqual([[], []]);
  });

  test("lab heal for one machine lists the faults that remain on other machines", async () => {
    await command()("break", "stop", "openbao", "device");
    await says(["heal", "device"], "another is still broken");
  });
});
