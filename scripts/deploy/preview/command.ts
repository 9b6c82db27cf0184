/**
 * `gvfx preview`, which `npm start` runs: synthesizes and checks the stacks, prints a summary, and writes an HTML page.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Command } from "commander";
import { imageLock } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { gvfxFor } from "../../command/invocation";
import { machineReport } from "./machine";
import { previewPage } from "./page";
import { readSynthesized } from "../../systems/terraform/manifest";
import { machineText, previewText, summaryText, type TextOptions } from "./text";
import { declareExitCodes, EXIT } from "../../command/exit-codes";

const PAGE = join("dist", "preview", "index.html");

/** Output width in columns. The tables do not fit below the minimum, and lines are hard to follow above the maximum. */
const WIDTH = { least: 88, most: 120, unknown: 100 } as const;

export interface PreviewDependencies extends CommandIo {
  /** Width and color of the output. @default detected from the terminal */
  readonly look?: TextOptions;
}

export function previewCommand(environment: () => Environment, io: PreviewDependencies = {}): Command {
  const { look = terminalLook(), write = (text) => void process.stdout.write(text) } = io;
  return declareExitCodes(new Command("preview"), { onError: EXIT.failed })
    .description("summarize what would be deployed, and write the details as an HTML page")
    .option("--all", "also print the details, and missing prerequisites", false)
    .action(
      createActionFactory(environment, { ...io, write })((task, { all }: { readonly all: boolean }) =>
        preview(task, look, all),
      ),
    );
}

async function preview(task: CommandContext, look: TextOptions, all: boolean): Promise<void> {
  // An invalid environment throws here, before anything is written.
  const environment = task.env;
  // Check the installed programs concurrently with synthesis.
  const asked = machineReport(environment, task.variables);
  // Imported lazily: loading cdktf takes longer than any other command takes to run.
  const [{ synthesizeInPlace }, { platformModel }] = await Promise.all([import("../../../synth"), import("./model")]);
  const model = platformModel(environment, imageLock(environment), readSynthesized(synthesizeInPlace(environment)));
  mkdirSync(dirname(PAGE), { recursive: true });
  writeFileSync(PAGE, previewPage(model));

  const report = await asked;
  const details = `${PAGE}, or ${gvfxFor(environment.name)} preview --all`;
  task.write(
    all
      ? [previewText(model, look), `With a topology diagram: ${PAGE}\n`, machineText(report, look)].join("\n")
      : summaryText(model, report, details, look),
  );
}

function terminalLook(): TextOptions {
  return {
    width: Math.min(WIDTH.most, Math.max(WIDTH.least, process.stdout.columns ?? WIDTH.unknown)),
    colour: Boolean(process.stdout.isTTY && !process.env.NO_COLOR),
  };
}
