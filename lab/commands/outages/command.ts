/** `gvfx lab outages`: takes down Consul, OpenBao and the Nomad quorum in turn, and checks that tasks keep running. */
import { Option, type Command } from "commander";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import {
  OUTAGE_TARGETS,
  formatOutageTable,
  hasOutageTestPassed,
  runOutageTest,
  type OutageTarget,
  type OutageResult,
  type OutageTestOperations,
} from "./outage";
import { createLabOutageOperations } from "./operations";
import { createCommandActionFactory } from "../../../scripts/systems/command-context";
import type { CommandIo } from "../../../scripts/command/io";
import { createChoiceListParser } from "../options";
import { parsePositiveNumber } from "../options";
import { EXIT_CODE } from "../../../scripts/command/exit-codes";
import { declareModes } from "../../../scripts/command/modes";
import { requireLab } from "../../environments/require-lab";
import type { Lab } from "../../environments/schema";

interface OutagesCommandDependencies extends CommandIo {
  /** Creates the operations with which an outage test injects faults and checks health. @default uses the local lab */
  readonly sources?: (env: Environment, lab: Lab, write: (line: string) => void) => Promise<OutageTestOperations>;
}

export function registerOutagesCommand(
  lab: Command,
  environment: () => Environment,
  io: OutagesCommandDependencies = {},
): void {
  const { sources = createLabOutageOperations } = io;
  declareModes(lab.command("outages"), "writes")
    .description("take down Consul, OpenBao and Nomad's quorum in turn, and check that tasks keep running")
    .addOption(new Option("--minutes <n>", "duration of each outage").argParser(parsePositiveNumber).default(10))
    .addOption(
      new Option("--only <names>", `some of ${OUTAGE_TARGETS.join(",")}`)
        .argParser(createChoiceListParser("outage", OUTAGE_TARGETS))
        .default(OUTAGE_TARGETS, OUTAGE_TARGETS.join(",")),
    )
    .option("--json", "print the results as JSON, and nothing else", false)
    .addHelpText(
      "after",
      "\nExit status: 0 if no task restarted and the lab always recovered within 3 minutes, otherwise 1. Ctrl-C ends the outage.",
    )
    .action(
      createCommandActionFactory(environment, io, { interrupt: {} })(
        async (
          { env, printResult, json, write, signal },
          { minutes, only }: { readonly minutes: number; readonly only: readonly OutageTarget[] },
        ) => {
          const outages = only.filter((outage) => outage !== "openbao" || env.vault);
          if (outages.length === 0)
            throw new Error(
              `"${env.name}" has no OpenBao, so its outage cannot be tested; pass another service to --only`,
            );
          const began = Date.now();
          const say = json
            ? () => undefined
            : (line: string): void => write(`[${((Date.now() - began) / 1_000).toFixed(0).padStart(5)} s] ${line}`);
          const seen = await sources(env, requireLab(env), say);
          const results: OutageResult[] = [];
          for (const outage of outages)
            if (!signal.aborted)
              results.push(await runOutageTest(outage, Duration.ms(Math.round(minutes * 60_000)), seen, signal));
          const all = results.every(hasOutageTestPassed);
          printResult({ passed: all, results }, () => `\n${formatOutageTable(results)}${formatOutageDetails(results)}`);
          return signal.aborted ? EXIT_CODE.interrupted : all ? EXIT_CODE.ok : EXIT_CODE.failed;
        },
      ),
    );
}

function formatOutageDetails(results: readonly OutageResult[]): string {
  const lines = results.flatMap(({ outage, restarted, firstFailures, problems }) => [
    ...restarted.map(({ task, afterSeconds }) => `${outage}: ${task} was restarted after ${afterSeconds.toFixed(0)} s`),
    ...firstFailures.map(
      ({ id, atSeconds, kind, detail }) =>
        `${outage}: request ${id} failed at ${atSeconds.toFixed(1)} s, ${kind}: ${detail}`,
    ),
    ...problems.map((problem) => `${outage}: unhealthy: ${problem}`),
  ]);
  return lines.length > 0 ? `\n\n${lines.join("\n")}` : "";
}
