/** `gvfx data backfill` loads market data from the exchange. `gvfx data coverage` checks the stored data for gaps. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { parseDuration, parsePositiveInteger } from "../../command/options";
import { EXIT_CODE } from "../../command/exit-codes";
import { withClaim, createContinueWithoutClaimOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { replaceFile } from "../../systems/replace-file";
import { CUTOVER_SIDES, type CutoverSide } from "../../systems/sides";
import { explainConvexError } from "../../systems/convex/error-hints";
import { markWorkComplete } from "../../command/completion";
import { pluralize } from "../../command/format";
import { declareModes } from "../../command/modes";
import { backfillMarketData, type BackfillOptions } from "./backfill";
import { createBackfillConnections, resolveIngestionRunTimeout, type BackfillConnections } from "./backfill-access";
import { openJournal, type PairBackfillResult } from "./journal";
import { measureCoverage } from "./measure";
import type { CoverageReport, CoverageVerdict } from "./report";
import { selectPairs } from "./select-pairs";
import { formatCoverageGapAdvice, describeMarketDataStore, formatCoverage } from "./format-coverage";
import { listExchangeCandleGaps } from "./worker-report";
import { readNumericWorkerSetting } from "../../../environments/worker-tuning";

/**
 * Default limit on batches of 500 candles per ingest call. It matches the app's limit for filling a gap
 * (DATA_GAP_HEAL_MAX_BATCHES). For fourteen candle intervals, such a call takes about a minute.
 */
const DEFAULT_MAX_BATCHES = 10;
/**
 * Default limit on ingest calls per pair. One call fetches 5,000 one-minute candles, so thirty days take nine calls.
 */
const DEFAULT_MAX_CALLS = 25;
const COVERAGE_POLL_INTERVAL = Duration.seconds(15);
const VERDICT_EXIT_CODES: Readonly<Record<CoverageVerdict, number>> = {
  pass: EXIT_CODE.ok,
  fail: EXIT_CODE.failed,
  // An inconclusive coverage check exits with `EXIT_CODE.error` instead of `EXIT_CODE.inconclusive`, for backward
  // compatibility.
  inconclusive: EXIT_CODE.error,
};

export interface BackfillDependencies extends CommandIo {
  readonly access?: (
    connection: Connection,
    side: CutoverSide,
    signal: AbortSignal,
  ) => BackfillConnections | Promise<BackfillConnections>;
  /** Returns the folder for journals and reports. @default .gvfx/<environment>/data */
  readonly folder?: (env: Environment) => string;
  /** Sleeps for the given time. @default a real timer */
  readonly wait?: (time: Duration, signal: AbortSignal) => Promise<void>;
  /** Monotonic clock, in milliseconds. @default performance.now */
  readonly clock?: () => number;
}

interface CoverageFlags {
  readonly pairs?: string;
  readonly gold: boolean;
  readonly side: CutoverSide;
  readonly wait?: Duration;
}

interface BackfillFlags extends CoverageFlags {
  readonly maxBatches: number;
  readonly maxCalls: number;
  readonly fresh: boolean;
  readonly yes: boolean;
}

export function backfillCommands(environment: () => Environment, io: BackfillDependencies = {}): Command[] {
  const {
    access = createBackfillConnections,
    folder = (env) => join(".gvfx", env.name, "data"),
    wait = (time, signal) => sleep(time.milliseconds, undefined, { signal }),
    clock = () => performance.now(),
  } = io;
  const run = createCommandActionFactory(environment, io);

  /** Repeats the market data coverage check until it passes, or `--wait` has elapsed. */
  const measureUntilPass = async (
    { env, progress, signal }: CommandContext,
    { side, wait: limit }: CoverageFlags,
    pairs: readonly string[],
    opened: BackfillConnections,
  ): Promise<{ readonly report: CoverageReport; readonly path: string; readonly text: string }> => {
    const until = clock() + (limit?.milliseconds ?? 0);
    const options = { environment: env.name, side, pairs, settings: env.coverage, progress, signal };
    for (;;) {
      const worker = await opened.readWorkerReport?.();
      const report = await measureCoverage(opened.data, { ...options, holes: listExchangeCandleGaps(worker) });
      const path = saveCoverageReport(folder(env), report);
      if (report.verdict === "pass" || clock() >= until) {
        const lines = [
          formatCoverage(report, env.coverage),
          ...formatCoverageGapAdvice(report, worker),
          `Report: ${path}`,
        ];
        return { report, path, text: lines.join("\n") };
      }
      await wait(COVERAGE_POLL_INTERVAL, signal);
    }
  };

  const backfillCommand = addCoverageOptions(
    declareModes(new Command("backfill"), "writes").description(
      "load market history through the app's ingestion, then verify coverage",
    ),
  )
    .addOption(
      new Option("--max-batches <n>", "batches of 500 candles per interval and call")
        .argParser(parsePositiveInteger)
        .default(DEFAULT_MAX_BATCHES),
    )
    .addOption(
      new Option("--max-calls <n>", "maximum calls per pair to fill the coverage window")
        .argParser(parsePositiveInteger)
        .default(DEFAULT_MAX_CALLS),
    )
    .option("--fresh", "start over instead of resuming an unfinished backfill", false)
    .addOption(createContinueWithoutClaimOption())
    .addHelpText("after", BACKFILL_HELP)
    .action(
      run(
        async (task, options: BackfillFlags, command: Command) => {
          const { env, connection, json, write, printResult, progress, signal } = task;
          const { side, maxBatches, maxCalls, fresh, yes } = options;
          const pairs = selectPairs(env.markets, options);
          const opened = await access(connection, side, signal);
          const api = await opened.api();
          const say = json ? () => undefined : write;
          say(
            `Backfill of ${pairs.join(", ")} through the API at ${api.address}; existing data is read from ${describeMarketDataStore(opened.data.address)}`,
          );
          const settings: Omit<BackfillOptions, "signal" | "wait"> = {
            pairs,
            settings: env.coverage,
            maxBatches,
            maxCalls,
            runTimeout: resolveIngestionRunTimeout(env),
            workerInterval: Duration.minutes(readNumericWorkerSetting(env, "BINGX_MARKET_DATA_INTERVAL_MIN")),
            progress,
            say,
            clock,
          };
          const loaded = await withClaim({ ...task, yes }, "backfill", async (ended) => {
            // Only under the claim: the journal of a refused --fresh would hide the unfinished one from a resume.
            const scope = { side, pairs, intervals: env.coverage.intervals, maxBatches };
            const journal = openJournal(join(folder(env), "backfill"), scope, { fresh });
            const backfill = await backfillMarketData(
              { api, data: opened.data, journal },
              { ...settings, signal: ended, wait: (time) => wait(time, ended) },
            ).finally(() => journal.close());
            return { backfill, journal: journal.path };
          });
          const { report, path, text } = await measureUntilPass(task, options, pairs, opened);
          printResult({ ...loaded, coverage: report, report: path }, () =>
            [...loaded.backfill.map(formatPairResult), "", text].join("\n"),
          );
          if (!loaded.backfill.every(({ outcome }) => outcome === "covered" || outcome === "exhausted"))
            return EXIT_CODE.failed;
          // Every pair is loaded. Only Nomad's worker can fill the gaps that the report may still find.
          markWorkComplete(command);
          return VERDICT_EXIT_CODES[report.verdict];
        },
        { explain: explainConvexError, interrupt: { result: INTERRUPTED_MESSAGE } },
      ),
    );

  const coverageCommand = addCoverageOptions(
    declareModes(new Command("coverage"), "reads").description(
      "report stored market data by pair and feed: counts, time range and gaps",
    ),
  )
    .addHelpText("after", COVERAGE_HELP)
    .action(
      run(
        async (task, options: CoverageFlags) => {
          const { env, connection, printResult, signal } = task;
          const pairs = selectPairs(env.markets, options);
          const opened = await access(connection, options.side, signal);
          const { report, path, text } = await measureUntilPass(task, options, pairs, opened);
          printResult({ ...report, report: path }, () => text);
          return VERDICT_EXIT_CODES[report.verdict];
        },
        { explain: explainConvexError, interrupt: { result: "Interrupted. Nothing was changed." } },
      ),
    );

  return [backfillCommand, coverageCommand];

  function addCoverageOptions(command: Command): Command {
    return command
      .option("--pairs <list>", "comma-separated pairs (default: the crypto section)")
      .option("--gold", "include the gold section", false)
      .addOption(
        new Option("--side <side>", "which side's API and Convex to use").choices(CUTOVER_SIDES).default("nomad"),
      )
      .option(
        "--wait <duration>",
        "repeat the coverage check for up to this long until all pass, for example 20m after starting the worker",
        parseDuration,
      )
      .option("--json", "print the result as JSON", false);
  }
}

function formatPairResult({ pair, outcome, calls, rows, note }: PairBackfillResult): string {
  return `${pair}: ${outcome}, ${pluralize(calls, "call")}, ${rows} rows${note ? `; ${note}` : ""}`;
}

function saveCoverageReport(folder: string, report: CoverageReport): string {
  const reports = join(folder, "coverage");
  mkdirSync(reports, { recursive: true, mode: 0o700 });
  const path = join(reports, `${report.at.replaceAll(/[:.]/g, "-")}.json`);
  replaceFile(path, `${JSON.stringify(report, null, 2)}\n`, { secret: true });
  return path;
}

const INTERRUPTED_MESSAGE =
  "Interrupted. A call in progress continues in the app. Run this command again to wait for it and resume.";

const CREDENTIALS_HELP = `
Reads API_TOKEN (secret app/api-token) and, for tables that the app cannot list, the Convex admin key. They need
NOMAD_TOKEN (the cutover operator's is enough) or, with Vault, VAULT_TOKEN and VAULT_CACERT.
For legacy, set LEGACY_CONVEX_ADMIN_KEY.`;
const BACKFILL_HELP = `${CREDENTIALS_HELP}

Safe to interrupt: run it again to resume. If a response is lost, the call is tracked in the app's own records.
Exit status: 0 complete and coverage passed, 1 a pair or the coverage failed, 2 error or inconclusive, 130 interrupted.`;
const COVERAGE_HELP = `${CREDENTIALS_HELP}

Read-only. The environment's coverage field defines what is required. Feeds without history are checked over
coverage.live, during which the worker must have run. A candle that Nomad's worker found missing at the exchange too
is listed as a hole, and does not fail.
Exit status: 0 all passed, 1 any failed, 2 error or inconclusive, 130 interrupted.`;
