/** `gvfx preview`, which `npm start` runs: synthesize, check, print a summary, and write the page. */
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

/** Narrower, the tables do not fit however they wrap; wider, the eye loses the line. */
const WIDTH = { least: 88, most: 120, unknown: 100 } as const;

export interface PreviewDependencies extends CommandIo {
  /** @default the terminal's */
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
  // Wrong environments throw here, before anything is written.
  const environment = task.env;
  // Programs are asked while the stacks are synthesized.
  const asked = machineReport(environment, task.variables);
  // cdktf takes longer to load than every other command takes.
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
