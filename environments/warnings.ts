/** Finds settings that are valid, but probably not what the operator wants. */
import { isEnvFlagEnabled } from "../contracts/app-store";
import { DEFAULT_CANDLE_INTERVALS } from "../contracts/candle-interval";
import { findDstAffectedHours, restrictsDayOfMonthAndWeekday } from "../contracts/cron";
import { findAliasPairs, ingestedPairs, resolvePair } from "../contracts/markets";
import { findJobCron } from "../contracts/schedule";
import { TRADINGVIEW_COOKIES } from "../contracts/tradingview";
import type { Environment } from "./schema";
import { findShellSyntax, formatAsShellCommand } from "./schema/shell-syntax";

export interface EnvironmentWarning {
  readonly what: string;
  readonly fix: string;
}

/**
 * Most subscriptions that BingX accepts on one WebSocket connection (error 80403). The app opens only one connection.
 */
const MAX_STREAM_TOPICS = 200;
/** WebSocket topics to which the app always subscribes for each pair: trades, ticker, mark price and depth. */
const FIXED_TOPICS_PER_PAIR = 4;
const OPTIONAL_TOPIC_SWITCHES = ["BINGX_WS_INCLUDE_BOOK_TICKER", "BINGX_WS_INCLUDE_LAST_PRICE"];

function findTooManyTopics(pairs: number, worker: Environment["tuning"]["worker"]): EnvironmentWarning[] {
  const intervals = new Set(worker.BINGX_MARKET_DATA_INTERVALS?.split(",") ?? DEFAULT_CANDLE_INTERVALS).size;
  const switches = OPTIONAL_TOPIC_SWITCHES.filter((key) => isEnvFlagEnabled(worker[key]));
  const perPair = FIXED_TOPICS_PER_PAIR + switches.length + intervals;
  if (!isEnvFlagEnabled(worker.BINGX_WS_ENABLED ?? "true") || pairs * perPair <= MAX_STREAM_TOPICS) return [];
  const maxIntervals = Math.floor(MAX_STREAM_TOPICS / pairs) - FIXED_TOPICS_PER_PAIR - switches.length;
  return [
    {
      what:
        `${pairs} pairs with ${perPair} topics each need ${pairs * perPair} stream topics, and the app's one ` +
        `connection to BingX carries ${MAX_STREAM_TOPICS}. The exchange refuses the rest, so the last pairs are only polled`,
      fix: [
        `ingest at most ${Math.floor(MAX_STREAM_TOPICS / perPair)} pairs (markets)`,
        ...(maxIntervals > 0
          ? [
              `list at most ${maxIntervals} intervals in tuning.worker.BINGX_MARKET_DATA_INTERVALS and coverage.intervals`,
            ]
          : []),
        ...switches.map((key) => `save a topic per pair by removing tuning.worker.${key}`),
      ].join(", or "),
    },
  ];
}

function findUnevaluatedShellSyntax(
  section: string,
  blocks: Readonly<Record<string, { readonly command?: readonly string[] }>> = {},
): EnvironmentWarning[] {
  return Object.entries(blocks).flatMap(([name, { command = [] }]) => {
    const syntax = findShellSyntax(command);
    return syntax
      ? [
          {
            what: `${section}.${name}.command runs without a shell, so its program receives ${syntax} as text`,
            fix: `if a shell should evaluate it, use sh -c: ${formatAsShellCommand(command)}`,
          },
        ]
      : [];
  });
}

function findShiftedSchedules(app: Environment["app"]): EnvironmentWarning[] {
  return Object.entries(app?.jobs ?? {}).flatMap(([name, job]) => {
    const cron = findJobCron(job);
    return (cron && job.timeZone ? findDstAffectedHours(cron, job.timeZone) : []).map((hour) => ({
      what: `app.jobs.${name} runs between ${hour}:00 and ${hour}:59 in ${job.timeZone}. On a day when the clocks change, Nomad skips that run or launches two`,
      fix: "choose another hour, or remove timeZone to use UTC",
    }));
  });
}

function findSchedulesWithBothDays(app: Environment["app"]): EnvironmentWarning[] {
  return Object.entries(app?.jobs ?? {})
    .filter(([, { cron }]) => cron && restrictsDayOfMonthAndWeekday(cron))
    .map(([name]) => ({
      what: `app.jobs.${name}.cron restricts both the day of the month and the day of the week. Nomad runs the job on every day that matches either`,
      fix: 'set one of them to *. The first Monday of a month is "15 7 * * mon#1", and the last is "15 7 * * monL"',
    }));
}

export function listEnvironmentWarnings({
  markets,
  tuning,
  app,
  services,
}: Pick<Environment, "markets" | "tuning" | "app" | "services">): EnvironmentWarning[] {
  const pairs = ingestedPairs(markets);
  return [
    ...findAliasPairs(pairs).map((alias) => ({
      what: `markets.bingxOverride ingests one symbol as both ${alias} and ${resolvePair(pairs, alias)}. The app truncates the candles of ${alias}, and its datasets prefer them`,
      fix: `remove ${alias} from markets.bingxOverride; it still charts`,
    })),
    ...findTooManyTopics(pairs.length, tuning.worker),
    ...findShiftedSchedules(app),
    ...findSchedulesWithBothDays(app),
    ...findUnevaluatedShellSyntax("app.jobs", app?.jobs),
    ...findUnevaluatedShellSyntax("services", services),
    ...(["api", "worker"] as const)
      .filter((section) => tuning[section].TRADINGVIEW_COOKIES_PATH)
      .map((section) => ({
        what: `tuning.${section}.TRADINGVIEW_COOKIES_PATH is ignored: the cookies come from the secret ${TRADINGVIEW_COOKIES}`,
        fix: `replace it with TRADINGVIEW_USE_BROWSER: "true", and run gvfx secrets put ${TRADINGVIEW_COOKIES} --file FILE`,
      })),
  ];
}
