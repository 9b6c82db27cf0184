/**
 * `gvfx drill recovery`: fails each component during each kind of operation, and checks that the platform recovers
 * without an operator.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Option, type Command } from "commander";
import { Duration } from "../../../contracts/units";
import type { CommandActionFactory } from "../../../scripts/systems/command-context";
import { parseList, parsePositiveInteger } from "../../../scripts/command/options";
import { createChoiceListParser } from "../../commands/options";
import { EXIT_CODE } from "../../../scripts/command/exit-codes";
import { formatJson } from "../../../scripts/command/json";
import { CommandInterrupted } from "../../../scripts/command/errors";
import { declareModes } from "../../../scripts/command/modes";
import {
  OUTAGE_ALERT_TIME_LIMIT,
  hasRecoveredInTime,
  runFaultRecoveryScenario,
  isUnalertedOutage,
  GUARANTEED_RECOVERY_TIME,
  type RecoveryResult,
} from "./cell";
import { replaceFile } from "../../../scripts/systems/replace-file";
import { openRecoveryLab } from "./lab";
import {
  listQuickRecoveryScenarios,
  RECOVERY_DRILL_FAULTS,
  OPERATIONS_TO_INTERRUPT_WITH_FAULT,
  sampleFaultRecoveryScenarios,
  findFaultSkipReason,
  type FaultRecoveryScenario,
} from "./matrix";
import { requireLab } from "../../environments/require-lab";

interface RecoveryFlags {
  readonly quick: boolean;
  readonly seed?: number;
  readonly faults: readonly string[];
  readonly moments: readonly string[];
  readonly lasts: readonly Duration[];
}

const FAULT_IDS = RECOVERY_DRILL_FAULTS.map(({ id }) => id);
const MOMENT_IDS = OPERATIONS_TO_INTERRUPT_WITH_FAULT.map(({ id }) => id);
const DEFAULT_FAULT_DURATIONS = [Duration.seconds(20), Duration.seconds(90), Duration.minutes(10)];
const DEFAULT_SEED = 1;
const RESULTS_FOLDER = ".gvfx/lab/recovery";

/**
 * Registers `gvfx drill recovery`.
 * @param open opens the lab to drill; by default, the local lab
 */
export function registerRecoveryDrill(
  drill: Command,
  run: CommandActionFactory,
  open: typeof openRecoveryLab = openRecoveryLab,
): void {
  declareModes(drill.command("recovery"), {
    "--quick [--json]": "writes",
    "--seed [--faults --json]": "writes",
    "[--faults --moments --lasts --json]": "writes",
  })
    .description("break each component, measure the time to page, and check automatic recovery")
    .option("--quick", "only twelve runs, each fault at its worst moment", false)
    .addOption(
      new Option("--seed <number>", "a sample with every fault once and every moment at least once").argParser(
        parsePositiveInteger,
      ),
    )
    .addOption(
      new Option("--faults <ids>", "only these faults")
        .argParser(createChoiceListParser("fault", FAULT_IDS))
        .default(FAULT_IDS, "all"),
    )
    .addOption(
      new Option("--moments <ids>", "only these moments")
        .argParser(createChoiceListParser("moment", MOMENT_IDS))
        .default(MOMENT_IDS, "all"),
    )
    .addOption(
      new Option("--lasts <times>", "how long each fault lasts")
        .argParser((text: string) => parseList(text).map((time) => Duration.parse(time)))
        .default(DEFAULT_FAULT_DURATIONS, DEFAULT_FAULT_DURATIONS.join(",")),
    )
    .option("--json", "print the results as JSON", false)
    .addHelpText(
      "after",
      `
Faults:
${RECOVERY_DRILL_FAULTS.map(({ id, title }) => `  ${id.padEnd(18)}${title}`).join("\n")}

Moments, by what happens when the fault begins:
${OPERATIONS_TO_INTERRUPT_WITH_FAULT.map(({ id, title }) => `  ${id.padEnd(18)}${title}`).join("\n")}

Without options it runs the sample of --seed ${DEFAULT_SEED}, and holds each fault until it has paged: 20 to 65 s.
--seed with --faults repeats those cells of the sample. Without --seed, --faults, --moments and --lasts select every combination.

It needs a healthy lab, and leaves it healthy; Ctrl-C heals it, too. Results are in ${RESULTS_FOLDER}.
Exit status: 0 if the lab always recovered within ${GUARANTEED_RECOVERY_TIME}, two workers never ran at once, \
and every outage of ${OUTAGE_ALERT_TIME_LIMIT} paged in that time or withheld the heartbeat; 1 otherwise; \
${EXIT_CODE.interrupted} interrupted.`,
    )
    .action(
      run(async ({ env, printResult, json, write, signal }, flags: RecoveryFlags, command: Command) => {
        const lab = requireLab(env);
        const selected = ["quick", "faults", "moments", "lasts"].some(
          (name) => command.getOptionValueSource(name) === "cli",
        );
        const seed = flags.seed ?? (selected ? undefined : DEFAULT_SEED);
        const startedAt = new Date();
        const wanted = flags.quick ? listQuickRecoveryScenarios() : selectCells({ ...flags, seed });
        const cells = wanted.filter(({ fault }) => !findFaultSkipReason(fault, env, lab));
        if (cells.length === 0)
          throw new Error(
            `no selected fault applies: ${[...new Set(wanted.map(({ fault }) => findFaultSkipReason(fault, env, lab)))].join("; ")}. ` +
              "Fix: select other faults with --faults",
          );
        const say = json ? (): undefined => undefined : write;
        const { scene, close } = await open(env, lab, { signal, say });
        const results: RecoveryResult[] = [];
        try {
          for (const [index, cell] of cells.entries()) {
            say(
              `\n${index + 1}/${cells.length} ${cell.fault.title} lost for ${cell.lasts}${cell.atMost ? ` to ${cell.atMost}` : ""}, during ${cell.moment.title}`,
            );
            results.push(await runFaultRecoveryScenario(cell, scene));
            saveResults(results, seed, startedAt);
            say(formatCellOutcome(results.at(-1)!));
            // Skip the remaining faults if the lab did not recover, because the damage would distort their results.
            if (results.at(-1)!.healthyAfterSeconds === null) break;
          }
        } catch (error) {
          if (!(error instanceof CommandInterrupted)) throw error;
        } finally {
          await close();
        }
        const all =
          results.length === cells.length && results.every(hasRecoveredInTime) && !results.some(isUnalertedOutage);
        printResult({ passed: all, seed, results }, () => `\n${formatRecoveryResultsTable(results)}`);
        return signal.aborted ? EXIT_CODE.interrupted : all ? EXIT_CODE.ok : EXIT_CODE.failed;
      }),
    );
}

function selectCells({ seed, faults, moments, lasts }: RecoveryFlags): FaultRecoveryScenario[] {
  if (seed !== undefined) return sampleFaultRecoveryScenarios(seed).filter(({ fault }) => faults.includes(fault.id));
  return lasts.flatMap((time) =>
    RECOVERY_DRILL_FAULTS.filter(({ id }) => faults.includes(id)).flatMap((fault) =>
      OPERATIONS_TO_INTERRUPT_WITH_FAULT.filter(({ id }) => moments.includes(id)).map((moment) => ({
        fault,
        moment,
        lasts: time,
      })),
    ),
  );
}

/**
 * Writes the recovery drill's results to newest.json. Results of a seeded random sample of faults also go to a file of
 * their own, so that rerunning a few faults does not overwrite them.
 */
function saveResults(results: readonly RecoveryResult[], seed: number | undefined, startedAt: Date): void {
  mkdirSync(RESULTS_FOLDER, { recursive: true });
  const text = `${formatJson({ version: 1, seed, results })}\n`;
  replaceFile(join(RESULTS_FOLDER, "newest.json"), text);
  if (seed !== undefined)
    replaceFile(join(RESULTS_FOLDER, `seed-${seed}-${startedAt.toISOString().replaceAll(":", "")}.json`), text);
}

function formatCellOutcome(result: RecoveryResult): string {
  const { healthyAfterSeconds, twoWorkersMs, problems } = result;
  const workers = twoWorkersMs > 0 ? `; TWO WORKERS for ${twoWorkersMs} ms` : "";
  const recovery =
    healthyAfterSeconds === null
      ? `needs intervention: ${problems.join("; ")}`
      : `healthy ${healthyAfterSeconds} s after the fault ended`;
  return `${recovery}${workers}; time to page: ${formatPage(result)}`;
}

function formatPage(result: RecoveryResult): string {
  const page = result.page ? `${result.page.afterSeconds} s (${result.page.kind})` : "no page";
  if (isUnalertedOutage(result)) return `${page}, SILENT OUTAGE`;
  if (RECOVERY_DRILL_FAULTS.some(({ id, stopsReceiver }) => id === result.fault && stopsReceiver))
    return `${page}, the receiver was down too`;
  return result.heartbeatWithheld ? `${page}, heartbeat withheld` : page;
}

/** Formats the results as a Markdown table, for the terminal and the docs. */
function formatRecoveryResultsTable(results: readonly RecoveryResult[]): string {
  return [
    "| fault | for | during | healthy after | last to recover | two workers | no worker | failed requests | " +
      "not serving | time to page | causes | resolutions | longest heartbeat gap |",
    "|---|---|---|---|---|---|---|---|---|---|---|---|---|",
    ...results.map((it) => {
      const last = Object.entries(it.down).sort(([, a], [, b]) => b - a)[0];
      const cells = [
        it.fault,
        `${it.lastsSeconds} s`,
        it.moment,
        it.healthyAfterSeconds === null ? "needs intervention" : `${it.healthyAfterSeconds} s`,
        last ? `${last[0]}, ${last[1]} s` : "none was down",
        `${it.twoWorkersMs} ms`,
        `${(it.noWorkerMs / 1_000).toFixed(1)} s`,
        `${it.requests.failed} of ${it.requests.sent}`,
        `${Math.round(it.notServingMs / 1_000)} s`,
        formatPage(it),
        it.causes.join(" ") || "none",
        it.resolutions,
        it.longestHeartbeatGapSeconds === null ? "not measured" : `${it.longestHeartbeatGapSeconds} s`,
      ];
      return `| ${cells.join(" | ")} |`;
    }),
  ].join("\n");
}
