/** `gvfx docs`: generates pages of docs/ from the code, so that they cannot drift from it. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { EXIT_CODE, declareExitCodes } from "../../scripts/command/exit-codes";
import { declareModes, DryRunOption } from "../../scripts/command/modes";
import { replaceFile } from "../../scripts/systems/replace-file";
import { DRILL_PAGE_PATH, copyPreviousDrillMeasurements, readLastDrillResults, renderDrillPage } from "./drill";
import { renderFoundationPage, type TerraformStackJson } from "./foundation";
import { renderGuardrailsPage } from "./guardrails";
import { COMMANDS_PAGE_PATH, renderCommandsPage } from "./reference-commands";
import { CONTRACTS_PAGE_PATH, renderContractsPage } from "./reference-contracts";
import { README_PAGE_PATH, renderReadmePage } from "./readme";
import { WORKER_PAGE_PATH, renderWorkerPage } from "./worker";
import type { GeneratedDocsPage } from "./page";
import { renderMigrationRunbooks } from "./migration/runbooks";

const productionExample = () => parseEnvironment("production", production);

/**
 * Returns the path and text of each generated page. Names, addresses and values come from the production example, never
 * from the operator's environments.
 */
export async function generateDocsPages(program: Command): Promise<GeneratedDocsPage[]> {
  // Imported lazily, so that other commands load neither cdktf nor the parser that reads the schema's source files.
  const { synthesize } = await import("../../synth");
  const { ENVIRONMENT_PAGE_PATH: ENVIRONMENT_PAGE, renderEnvironmentPage: environmentPage } =
    await import("./reference-environment");
  const env = productionExample();
  const record = readLastDrillResults();
  const worker = renderWorkerPage(env, record);
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-docs-"));
  try {
    synthesize(env, outdir);
    const foundation = JSON.parse(
      readFileSync(join(outdir, "stacks", "foundation", "cdk.tf.json"), "utf8"),
    ) as TerraformStackJson;
    return [
      { file: "docs/reference/guardrails.md", text: renderGuardrailsPage() },
      { file: "docs/reference/foundation.md", text: renderFoundationPage(foundation) },
      { file: README_PAGE_PATH, text: renderReadmePage() },
      {
        file: WORKER_PAGE_PATH,
        text: record ? worker : copyPreviousDrillMeasurements(worker, readFileSync(WORKER_PAGE_PATH, "utf8")),
      },
      { file: DRILL_PAGE_PATH, text: renderDrillPage(readFileSync(DRILL_PAGE_PATH, "utf8"), record) },
      { file: ENVIRONMENT_PAGE, text: environmentPage(".") },
      { file: CONTRACTS_PAGE_PATH, text: renderContractsPage(env) },
      { file: COMMANDS_PAGE_PATH, text: renderCommandsPage(program) },
      ...renderMigrationRunbooks(env),
    ];
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
}

export function docsCommand(pages: () => Promise<GeneratedDocsPage[]>, io: CommandIo = {}): Command {
  const run = createCommandActionFactory(productionExample, io);
  return declareModes(declareExitCodes(new Command("docs"), { onError: EXIT_CODE.failed }), "reads")
    .description("regenerate the generated pages of docs/")
    .addOption(new DryRunOption("--check", "write nothing; fail if a page is out of date"))
    .action(
      run(async ({ write, logError }, { check }: { readonly check?: boolean }) => {
        const stale = (await pages()).filter(
          ({ file, text }) => !existsSync(file) || readFileSync(file, "utf8") !== text,
        );
        for (const { file, text } of stale) {
          if (check) logError(`${file} differs from the code that generates it. Fix: npm run docs`);
          else {
            replaceFile(file, text);
            write(file);
          }
        }
        return check && stale.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );
}
