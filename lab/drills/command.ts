/** `gvfx drill`: injects faults into the lab, and measures whether exactly one worker runs. */
import { Option, type Command } from "commander";
import { loadEnvironment } from "../../environments/load";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { parseList, parsePositiveInteger } from "../../scripts/command/options";
import { EXIT_CODE, declareExitCodes } from "../../scripts/command/exit-codes";
import { declareModes } from "../../scripts/command/modes";
import { replaceFile } from "../../scripts/systems/replace-file";
import { DRILL_CASES, findCasesById } from "./cases";
import { openDrillLab } from "./local-lab";
import { createDrillProgressDisplay } from "./progress";
import { registerRecoveryDrill } from "./recovery/command";
import type { openRecoveryLab } from "./recovery/lab";
import { DRILL_SUMMARY_PATH, serializeReportSummary } from "./report/json";
import { hasRunPassed } from "./result";
import { ResultFolder } from "./result-folder";
import { runSingletonDrill, writeDrillReportFiles } from "./singleton";
import { requireLab } from "../environments/require-lab";

interface DrillDependencies extends CommandIo {
  /** Whether to show a live progress line. @default true if standard output is a terminal, outside CI */
  readonly terminal?: boolean;
  /** Runs the singleton drill. @default runSingletonDrill, on the local lab */
  readonly drill?: typeof runSingletonDrill;
  /** Opens the lab for the recovery drill. @default openRecoveryLab, on the local lab */
  readonly recovery?: typeof openRecoveryLab;
}

interface SingletonFlags {
  readonly cases?: readonly string[];
  readonly repeat: number;
  readonly skipLong: boolean;
  readonly continue: boolean;
  readonly again?: readonly string[];
}

/** Adds the drills that need a lab to `command`, and returns it. */
export function addLabDrills(command: Command, io: DrillDependencies = {}): Command {
  const { variables = process.env, drill = runSingletonDrill } = io;
  const { terminal = (process.stdout.isTTY ?? false) && !variables.CI } = io;
  const run = createCommandActionFactory(() => loadEnvironment(variables.GVFX_ENV ?? "lab"), io, { interrupt: {} });

  declareModes(declareExitCodes(command.command("singleton"), { onError: EXIT_CODE.failed }), {
    "--continue --cases [--repeat --skip-long --again]": "writes",
    "--continue [--again]": "writes",
    "[--cases --repeat --skip-long]": "writes",
  })
    .description("run the same faults against the worker with and without its lease")
    .addOption(new Option("--cases <ids>", "only these cases, comma-separated").argParser(parseList))
    .addOption(new Option("--repeat <n>", "runs of each case").argParser(parsePositiveInteger).default(3))
    .option("--skip-long", "skip the cases that take minutes", false)
    .option(
      "--continue",
      "resume the newest drill with its cases and repetitions; with --cases, run these up to --repeat times and keep the other results",
      false,
    )
    .addOption(
      new Option("--again <ids>", "with --continue: repeat the runs of these cases, also those that passed").argParser(
        parseList,
      ),
    )
    .addHelpText(
      "after",
      `\nCases:\n${DRILL_CASES.map(({ id, title, long }) => `  ${id.padEnd(22)}${title}${long ? " (long)" : ""}`).join("\n")}\n\n` +
        `It needs a healthy lab, and leaves it healthy; Ctrl-C heals it, too. Results are saved after each case.\n` +
        `Exit status: 0 every case met its expectations, 1 any did not, ${EXIT_CODE.interrupted} interrupted.`,
    )
    .action(
      run(async ({ env, write, signal }, flags: SingletonFlags) => {
        const requestedCases = flags.cases ? findCasesById(flags.cases) : DRILL_CASES;
        const cases = flags.skipLong ? requestedCases.filter(({ long }) => !long) : requestedCases;
        if (cases.length === 0)
          throw new Error(
            "--skip-long skips all the selected drill cases, because they are long-running; remove --skip-long",
          );
        const progress = createDrillProgressDisplay({
          terminal,
          write,
          writeRaw: (text) => void process.stdout.write(text),
          columns: process.stdout.columns,
        });
        try {
          const { report, folder } = await drill(env, requireLab(env), {
            cases,
            leftOut: requestedCases.filter((it) => !cases.includes(it)),
            repetitions: flags.repeat,
            resume: flags.continue ? (flags.cases ? "these" : "its") : undefined,
            again: findCasesById(flags.again ?? []),
            progress,
            signal,
          });
          progress.close();
          const good = report.runs.filter(hasRunPassed).length;
          write(
            `\n${good} of ${report.runs.length} runs are as expected` +
              `${report.notRun.length > 0 ? `, ${report.notRun.length} were not run` : ""}` +
              `${report.brokeOff?.length ? `, ${report.brokeOff.length} aborted earlier` : ""}: ` +
              `${folder}/report.html`,
          );
          if (signal.aborted) return EXIT_CODE.interrupted;
          return good === report.runs.length && good > 0 ? EXIT_CODE.ok : EXIT_CODE.failed;
        } finally {
          progress.close();
        }
      }),
    );

  registerRecoveryDrill(command, run, io.recovery);

  declareModes(declareExitCodes(command.command("report"), { onError: EXIT_CODE.failed }), "reads")
    .description("regenerate a drill's report.html and report.json")
    .argument("[folder]", "the drill's results folder", undefined)
    .option("--record", `also write ${DRILL_SUMMARY_PATH}, from which the docs are generated`, false)
    .action(
      run(({ write }, path: string | undefined, { record }: { record: boolean }) => {
        const folder = path === undefined ? ResultFolder.newest() : new ResultFolder(path);
        const report = folder.read();
        write(writeDrillReportFiles(folder.path, report));
        if (!record) return;
        replaceFile(DRILL_SUMMARY_PATH, serializeReportSummary(report));
        write(`${DRILL_SUMMARY_PATH}; now: npm run docs`);
      }),
    );

  declareModes(declareExitCodes(command.command("clean"), { onError: EXIT_CODE.failed }), "writes")
    .description("heal the lab and clean up after a killed drill")
    .action(
      run(async ({ env, write }) => {
        const signal = new AbortController().signal;
        const { close } = await openDrillLab(env, requireLab(env), { signal, say: write, bare: true });
        await close();
        write("cleaned up; check the lab with: npm run gvfx -- lab status");
      }),
    );
  return command;
}
