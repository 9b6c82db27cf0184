/**
 * `gvfx preview`, which `npm start` runs: synthesizes and checks the stacks, prints a summary, and writes an HTML page.
 */
import { join } from "node:path";
import { Command } from "commander";
import { readEnvironmentImageLock } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { allowInDryRun } from "../../command/write-guard";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { gvfxInvocation } from "../../command/invocation";
import { replaceFile } from "../../systems/replace-file";
import { checkPrerequisites } from "./prerequisites";
import { synthesizeUncached } from "../../systems/terraform/synth-cache";
import {
  renderPrerequisitesText,
  renderPreviewText,
  renderPreviewSummary,
  type TerminalTextOptions,
} from "./format-preview";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";
import { writeColoured } from "../../command/output";

const PREVIEW_PAGE_PATH = join("dist", "preview", "index.html");

/**
 * Minimum, maximum and fallback width of the preview, in columns. Narrower output does not fit the tables, and wider
 * lines are hard to follow.
 */
const WIDTH = { least: 88, most: 120, unknown: 100 } as const;

interface PreviewCommandDependencies extends CommandIo {
  /** Width and color of the output. @default detected from the terminal */
  readonly terminal?: TerminalTextOptions;
}

export function previewCommand(environment: () => Environment, io: PreviewCommandDependencies = {}): Command {
  const { terminal = detectTerminalOptions(), write = (text) => writeColoured(text, "") } = io;
  return declareModes(declareExitCodes(new Command("preview"), { onError: EXIT_CODE.failed }), "dry-run")
    .description("summarize what would be deployed, and write the details as an HTML page")
    .option("--all", "also print the details, and missing prerequisites", false)
    .action(
      createCommandActionFactory(environment, { ...io, write })((task, { all }: { readonly all: boolean }) =>
        runPreview(task, terminal, all),
      ),
    );
}

async function runPreview(task: CommandContext, terminal: TerminalTextOptions, all: boolean): Promise<void> {
  // Load the environment first, so that an invalid one fails before any file is written.
  const environment = task.env;
  // Check the installed programs concurrently with synthesis.
  const pendingReport = checkPrerequisites(environment, task.variables);
  // Imported lazily, so that other commands start faster.
  const [{ stacks }, { buildPlatformModel: platformModel }, { renderPreviewPage }] = await Promise.all([
    synthesizeUncached(environment),
    import("./model"),
    import("./page"),
  ]);
  const model = platformModel(environment, readEnvironmentImageLock(environment), stacks);
  const page = await renderPreviewPage(model);
  allowInDryRun("requested", () => replaceFile(PREVIEW_PAGE_PATH, page));

  const report = await pendingReport;
  const details = `${PREVIEW_PAGE_PATH}, or ${gvfxInvocation(environment.name)} preview --all`;
  task.write(
    all
      ? [
          renderPreviewText(model, terminal),
          `With a topology diagram: ${PREVIEW_PAGE_PATH}\n`,
          renderPrerequisitesText(report, terminal),
        ].join("\n")
      : renderPreviewSummary(model, report, details, terminal),
  );
}

function detectTerminalOptions(): TerminalTextOptions {
  return {
    width: Math.min(WIDTH.most, Math.max(WIDTH.least, process.stdout.columns ?? WIDTH.unknown)),
    colour: Boolean(process.stdout.isTTY && !process.env.NO_COLOR),
  };
}
