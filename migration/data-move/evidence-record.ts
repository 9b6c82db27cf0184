/**
 * Computes how long a data move halted trading, and builds the JSON report ("evidence record") that the move stores
 * with its verdict in Consul.
 */
import { z } from "zod";
import { parseJson } from "../../scripts/command/json";
import { ARCHIVED_MARKET_DATA_TABLES } from "./estimate";
import type { DataMoveStepContext, StepTimestamps } from "./step";

/**
 * ISO 8601 times at which a data move halted and resumed trading and the legacy processes. Each is undefined until it
 * is reached.
 */
interface TradingHaltTimestamps {
  /** When trading was halted. */
  readonly halted: string | undefined;
  /** When the legacy worker and API were stopped. */
  readonly stopped: string | undefined;
  /** When the legacy worker and API were running again. */
  readonly started: string | undefined;
  /** When the kill switch was restored to its previous state. */
  readonly over: string | undefined;
}

export function extractTradingHaltTimestamps(times: readonly StepTimestamps[]): TradingHaltTimestamps {
  const time = (step: string): StepTimestamps | undefined => times.find((it) => it.step === step);
  return {
    halted: time("halt-trading")?.began,
    stopped: time("stop")?.began,
    started: time("start")?.done,
    over: time("resume-trading")?.done,
  };
}

export const secondsBetween = (from: string | undefined, to: string | undefined): number | undefined =>
  from === undefined || to === undefined ? undefined : (Date.parse(to) - Date.parse(from)) / 1_000;

/**
 * Returns the move's evidence record as JSON, without secrets. A Consul value holds up to 512 KiB, and each table adds
 * about 150 bytes.
 */
export function buildDataMoveReportJson(context: DataMoveStepContext): string {
  const { move, environment, clients, fact, optionalFact: maybe, settings } = context;
  const snapshot = fact("export");
  const times = context.times();
  const freeze = extractTradingHaltTimestamps(times);
  return JSON.stringify({
    version: 1,
    move,
    environment,
    at: clients.clock.now().toISOString(),
    app: maybe("functions")?.app,
    from: clients.source.address,
    to: clients.target.address,
    convexUrl: settings.convexUrl,
    snapshot: { bytes: snapshot.bytes, sha256: snapshot.sha256, tables: snapshot.tables, files: snapshot.files },
    criticalTables: Object.fromEntries(
      settings.criticalTables.map((table) => [
        table,
        snapshot.tables.find(({ name }) => name === table)?.documents ?? 0,
      ]),
    ),
    archive: snapshot.imported && { tables: ARCHIVED_MARKET_DATA_TABLES, ...maybe("archive") },
    compared: maybe("compare"),
    closedRuns: maybe("close-runs")?.closed,
    timescale: maybe("timescale") ?? null,
    leftBehind: maybe("preflight")?.leftBehind,
    freeze: {
      ...freeze,
      haltedSeconds: secondsBetween(freeze.halted, freeze.over),
      stoppedSeconds: secondsBetween(freeze.stopped, freeze.started),
    },
    steps: times,
  });
}

const recordMoveIdSchema = z.object({ move: z.string() });

/** Returns the id of the move that wrote an evidence record, or undefined if the record is missing or invalid. */
export function parseMoveId(record: string | undefined): string | undefined {
  return record === undefined ? undefined : recordMoveIdSchema.safeParse(parseJson(record)).data?.move;
}
