/** `gvfx docs`: generates pages of docs/ from the code, so that they cannot drift from it. */
import { existsSync, readFileSync } from "node:fs";
import { Command } from "commander";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { EXIT_CODE, declareExitCodes } from "../../scripts/command/exit-codes";
import { declareModes, DryRunOption } from "../../scripts/command/modes";
import { replaceFile } from "../../scripts/systems/replace-file";
import {
  DRILL_PAGE_PATH,
  MEASUREMENTS_PAGE_PATH,
  readLastDrillResults,
  renderDrillPage,
  renderMeasurementsPage,
} from "./drill";
import { renderGuardrailsPage } from "./guardrails";
import { COMMANDS_PAGE_PATH, renderCommandsPage } from "./reference-commands";
import { CONTRACTS_PAGE_PATH, renderContractsPage } from "./reference-contracts";
import { LEASE_TIMINGS_PAGE_PATH, renderLeaseTimingsPage } from "./worker";
import type { GeneratedDocsPage } from "./page";
import { renderMigrationRunbooks } from "./migration/runbooks";

const productionExample = () => parseEnvironment("production", production);

/**
 * Returns the path and text of each generated page. Names, addresses and values come from the production example, never
 * from the operator's environments.
 */
export async function generateDocsPages(program: Command): Promise<GeneratedDocsPage[]> {
  // Imported lazily, so that other commands do not load the parser that reads the schema's source files.
  const { ENVIRONMENT_PAGE_PATH, renderEnvironmentPage } = await import("./environment-page");
  const env = productionExample();
  const record = readLastDrillResults();
  const update = (file: string, render: (page: string) => string) => ({
    file,
    text: render(readFileSync(file, "utf8")),
  });
  return [
    { file: "docs/reference/guardrails.md", text: renderGuardrailsPage() },
    update(LEASE_TIMINGS_PAGE_PATH, (page) => renderLeaseTimingsPage(page, env)),
    update(DRILL_PAGE_PATH, (page) => renderDrillPage(page, env, record)),
    update(MEASUREMENTS_PAGE_PATH, (page) => renderMeasurementsPage(page, env, record)),
    { file: ENVIRONMENT_PAGE_PATH, text: renderEnvironmentPage(".") },
    { file: CONTRACTS_PAGE_PATH, text: renderContractsPage(env) },
    { file: COMMANDS_PAGE_PATH, text: renderCommandsPage(program) },
    ...renderMigrationRunbooks(env),
  ];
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
