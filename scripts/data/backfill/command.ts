/** `gvfx data backfill` and `gvfx data coverage`: brings market data from the exchange, and proves what is there. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { parseDuration, parsePositiveInteger } from "../../command/options";
import { EXIT } from "../../command/exit-codes";
import { withClaim, yesOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { SIDES, type Side } from "../../systems/sides";
import { explain } from "../convex/explain";
import { pluralize } from "../../command/format";
import { backfill, type BackfillOptions } from "./backfill";
import { backfillAccess, runTimeout, type BackfillAccess } from "./backfill-access";
import { openJournal, type PairResult } from "./journal";
import { measureCoverage } from "./measure";
import type { CoverageReport, CoverageVerdict } from "./report";
import { selectPairs } from "./select-pairs";
import { storeAt, textCoverage } from "./text";

/** What the app itself takes for a gap (DATA_GAP_HEAL_MAX_BATCHES): of fourteen intervals about a minute's work. */
const DEFAULT_MAX_BATCHES = 10;
/** A call brings 5,000 minutes: nine of them bring thirty days. */
const DEFAULT_MAX_CALLS = 25;
const WAIT_EVERY = Duration.seconds(15);
const VERDICT_EXIT: Readonly<Record<CoverageVerdict, number>> = {
  pass: EXIT.ok,
  fail: EXIT.failed,
  // Released before there was one table.
  inconclusive: EXIT.error,
};

export interface BackfillDependencies extends CommandIo {
  readonly access?: (
    connection: Connection,
    side: Side,
    signal: AbortSignal,
  ) => BackfillAccess | Promise<BackfillAccess>;
  /** Where journals and reports go. @default .gvfx/<environment>/data */
  readonly folder?: (env: Environment) => string;
  /** @default a timer */
  readonly wait?: (time: Duration, signal: AbortSignal) => Promise<void>;
  /** Milliseconds of a clock that only goes forward. @default performance.now */
  readonly clock?: () => number;
}

interface Selection {
  readonly pairs?: string;
  readonly gold: boolean;
  readonly side: Side;
}

interface BackfillFlags extends Selection {
  readonly maxBatches: number;
  readonly maxCalls: number;
  readonly fresh: boolean;
  readonly yes: boolean;
}

export function backfillCommands(environment: () => Environment, io: BackfillDependencies = {}): Command[] {
  const {
    access = backfillAccess,
    folder = (env) => join(".gvfx", env.name, "data"),
    wait = (time, signal) => sleep(time.milliseconds, undefined, { signal }),
    clock = () => performance.now(),
  } = io;
  const run = createActionFactory(environment, io);

  const measured = async (
    { env, progress, signal }: CommandContext,
    { side }: Selection,
    pairs: readonly string[],
    opened: BackfillAccess,
  ): Promise<{ readonly report: CoverageReport; readonly path: string }> => {
    const report = await measureCoverage(opened.data, {
      environment: env.name,
      side,
      pairs,
      settings: env.coverage,
      progress,
      signal,
    });
    return { report, path: save(folder(env), report) };
  };

  const backfillCommand = select(
    new Command("backfill").description(
      "brings market data from the exchange by the app's own ingest, pair by pair in bounded calls, and proves the coverage",
    ),
  )
    .addOption(
      new Option("--max-batches <n>", "batches of 500 candles of each interval in one call")
        .argParser(parsePositiveInteger)
        .default(DEFAULT_MAX_BATCHES),
    )
    .addOption(
      new Option("--max-calls <n>", "calls for one pair, until the window of the environment's coverage is full")
        .argParser(parsePositiveInteger)
        .default(DEFAULT_MAX_CALLS),
    )
    .option("--fresh", "begin anew, instead of going on with a backfill that did not end", false)
    .addOption(yesOption())
    .addHelpText("after", BACKFILL_HELP)
    .action(
      run(
        async (task, options: BackfillFlags) => {
          const { env, connection, json, write, printResult, progress, signal } = task;
          const { side, maxBatches, maxCalls, fresh, yes } = options;
          const pairs = selectPairs(env.markets, options);
          const opened = await access(connection, side, signal);
          const api = await opened.api();
          const say = json ? () => undefined : write;
          say(
            `Backfill of ${pairs.join(", ")} by the API at ${api.address}; what is there is read from ${storeAt(opened.data.address)}`,
          );
          const journal = openJournal(
            join(folder(env), "backfill"),
            { side, pairs, intervals: env.coverage.intervals, maxBatches },
            { fresh },
          );
          try {
            const settings: Omit<BackfillOptions, "signal" | "wait"> = {
              pairs,
              settings: env.coverage,
              maxBatches,
              maxCalls,
              runTimeout: runTimeout(env),
              progress,
              say,
              clock,
            };
            const results = await withClaim({ ...task, yes }, "backfill", (ended) =>
              backfill(
                { api, data: opened.data, journal },
                { ...settings, signal: ended, wait: (time) => wait(time, ended) },
              ),
            );
            const { report, path } = await measured(task, options, pairs, opened);
            printResult({ backfill: results, journal: journal.path, coverage: report, report: path }, () =>
              [...results.map(resultLine), "", textCoverage(report, env.coverage), `Report: ${path}`].join("\n"),
            );
            return results.every(({ outcome }) => outcome === "covered" || outcome === "exhausted")
              ? VERDICT_EXIT[report.verdict]
              : EXIT.failed;
          } finally {
            journal.close();
          }
        },
        { explain, interrupt: { result: FOLLOWED } },
      ),
    );

  const coverageCommand = select(
    new Command("coverage").description(
      "proves from the tables themselves which market data is there: pair by feed, with counts, oldest, newest and gaps",
    ),
  )
    .addOption(
      new Option(
        "--wait <duration>",
        "look again until everything passes, for at most so long; for example 20m after the worker was started",
      ).argParser(parseDuration),
    )
    .addHelpText("after", COVERAGE_HELP)
    .action(
      run(
        async (task, options: Selection & { readonly wait?: Duration }) => {
          const { env, connection, printResult, signal } = task;
          const pairs = selectPairs(env.markets, options);
          const opened = await access(connection, options.side, signal);
          const until = clock() + (options.wait?.milliseconds ?? 0);
          for (;;) {
            const { report, path } = await measured(task, options, pairs, opened);
            if (report.verdict === "pass" || clock() >= until) {
              printResult({ ...report, report: path }, () => `${textCoverage(report, env.coverage)}\nReport: ${path}`);
              return VERDICT_EXIT[report.verdict];
            }
            await wait(WAIT_EVERY, signal);
          }
        },
        { explain, interrupt: { result: "Interrupted. Nothing was changed." } },
      ),
    );

  return [backfillCommand, coverageCommand];

  function select(command: Command): Command {
    return command
      .option("--pairs <list>", "these pairs, by commas, instead of the crypto section")
      .option("--gold", "the gold section besides", false)
      .addOption(new Option("--side <side>", "whose api and Convex").choices(SIDES).default("nomad"))
      .option("--json", "print the result as JSON", false);
  }
}

function resultLine({ pair, outcome, calls, rows, note }: PairResult): string {
  return `${pair}: ${outcome}, ${pluralize(calls, "call")}, ${rows} rows${note ? `; ${note}` : ""}`;
}

function save(folder: string, report: CoverageReport): string {
  const reports = join(folder, "coverage");
  mkdirSync(reports, { recursive: true, mode: 0o700 });
  const path = join(reports, `${report.at.replaceAll(/[:.]/g, "-")}.json`);
  writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`, { mode: 0o600 });
  return path;
}

const FOLLOWED =
  "Interrupted. A call that was sent goes on in the app; repeat this command, and it follows that call and goes on from there.";

const CREDENTIALS = `
Reads API_TOKEN (secret app/api-token) for the api, and for the tables that the app's own functions cannot list the
admin key of Convex: by NOMAD_TOKEN (the cutover operator's suffices), or with Vault by VAULT_TOKEN and VAULT_CACERT;
for legacy LEGACY_CONVEX_ADMIN_KEY. The lab (GVFX_ENV=lab) needs none.`;
const BACKFILL_HELP = `${CREDENTIALS}

Safe to interrupt and to repeat: it goes on where it was. A call whose answer is lost is followed in the app's own records.
Exit status: 0 when everything was brought and the coverage passes, 1 when a pair failed or the coverage does, 2 when it
could not be asked or judged, 130 when interrupted.`;
const COVERAGE_HELP = `${CREDENTIALS}

What must be there is in the environment (coverage). Feeds without a past are judged over coverage.live, in which the
worker must have run. It only reads.
Exit status: 0 when all pass, 1 when one fails, 2 when one could not be judged and none fails, 130 when interrupted.`;
