/** The slow steps of a data move that can run while legacy is still trading, which keeps the trading halt short. */
import { rm } from "node:fs/promises";
import { confirm } from "../../../scripts/command/confirm";
import { estimateTradingHalt, refineDataSizeEstimate } from "../estimate";
import { formatEstimateSummary } from "../estimate-format";
import { assessTradingHaltRisk, describeTradingHaltRisk } from "../risk";
import { createDataMoveRefusalError, type DataMoveStep } from "../step";
import { truncateProblemList, requireExportHasAllNonEmptyTables } from "./data";
import { deployFunctions } from "./erase";
import { findStuckOrderProblems } from "./open-orders";

/**
 * Rehearses the export, which runs twice during the trading halt, so that problems such as an outdated Convex backend
 * appear before trading is halted.
 */
export const rehearseConvexExportStep: DataMoveStep<"trial"> = {
  id: "trial",
  title: "Run a trial export of legacy's Convex",
  phase: "prepare",
  readOnly: true,
  async run({ clients, file, attempts, say, optionalFact: maybe, move, settings, measurements = [] }) {
    // Skip the trial export if the step that stops the legacy processes has already begun. This happens when resuming a
    // move that was started by an older gvfx version without a trial export.
    if (attempts("stop") > 0) return { seconds: null };
    const path = file("trial.zip");
    const began = clients.clock.now().getTime();
    await clients.source.exportTo(path);
    const seconds = (clients.clock.now().getTime() - began) / 1_000;
    const { problems, tables, files } = await clients.snapshots.validate(path);
    await rm(path, { force: true });
    if (problems.length > 0)
      throw createDataMoveRefusalError(
        truncateProblemList(problems.map(({ place, what, fix }) => `${place}: ${what}. ${fix}`)),
      );
    if (!tables.some(({ documents }) => documents > 0))
      throw createDataMoveRefusalError([
        "the trial export of legacy's Convex has no rows, so the move would copy nothing. Fix: check that Convex's log, and resume the move",
      ]);
    say(`an export of legacy's Convex takes ${seconds.toFixed(0)} s`);
    const sampled = maybe("preflight")?.estimate?.size;
    if (!sampled) return { seconds };
    const size = refineDataSizeEstimate(sampled, { tables, files });
    const estimate = estimateTradingHalt(size, settings.quietFor, [
      { move, size, seconds: { trial: seconds } },
      ...measurements,
    ]);
    say(formatEstimateSummary(estimate));
    return { seconds, estimate };
  },
};

export const backUpTargetDatabasesStep: DataMoveStep<"keep-target"> = {
  id: "keep-target",
  title: "Back up the platform's Convex",
  phase: "prepare",
  readOnly: true,
  async run({ clients, file, optionalFact: maybe, move, say }) {
    const timescale = maybe("preflight")?.timescale ? clients.timescale : undefined;
    const database = `replaced-${move}.dump`;
    const hasTables = timescale !== undefined && (await timescale.fingerprint("nomad")).size > 0;
    if (hasTables) say(`the platform's database is backed up on the legacy host: ${await timescale.keep(database)}`);
    const path = file("target-before.zip");
    const counts = await clients.target.counts();
    await clients.target.exportTo(path);
    // Validate the backup: an undo restores the platform's Convex from it.
    const { problems, tables } = await clients.snapshots.validate(path, { filesRequired: false });
    if (problems.length > 0)
      throw createDataMoveRefusalError([
        `the export of the platform's Convex (${path}) is not a usable backup: ${problems[0].place}: ` +
          `${problems[0].what}${problems.length > 1 ? `, and ${problems.length - 1} more` : ""}; ` +
          `export it again by repeating the command`,
      ]);
    requireExportHasAllNonEmptyTables(path, tables, counts);
    return {
      ...(hasTables ? { database } : {}),
      file: path,
      rows: maybe("preflight")?.targetRows ?? 0,
      counts: Object.fromEntries(await clients.target.counts()),
    };
  },
};

export const deployFunctionsStep: DataMoveStep<"functions"> = {
  id: "functions",
  title: "Deploy the app's functions and schema",
  phase: "prepare",
  async run(context) {
    await deployFunctions(context);
    return { app: context.clients.app.name };
  },
};

export const copyConvexEnvVariablesStep: DataMoveStep<"variables"> = {
  id: "variables",
  title: "Copy Convex's environment variables",
  phase: "prepare",
  async run({ clients, fact }) {
    const values = await clients.source.environment();
    const set = fact("preflight").variables;
    for (const name of set) {
      const value = values.get(name);
      if (value !== undefined) await clients.target.setVariable(name, value);
    }
    const stored = await clients.target.environment();
    const missing = set.filter((name) => values.has(name) && !stored.has(name));
    if (missing.length > 0)
      throw createDataMoveRefusalError([
        `the platform's Convex did not store ${missing.join(", ")}, which the app's functions read. Fix: check its log, and resume the move`,
      ]);
    return { set };
  },
  async undo({ clients, optionalFact: maybe, isTargetLeftInPlace: left }) {
    if (left()) return;
    for (const name of maybe("preflight")?.variables ?? []) await clients.target.removeVariable(name);
  },
};

export const ACCEPT_POSITIONS_FLAG = "--accept-open-positions";

const OPEN_POSITIONS_CONFIRMATION = {
  question: "Halt trading with these positions open?",
  refusal: "The legacy app is still trading: live positions may be open, which nothing manages during the move",
  advice: "close them and resume the move; or set stop orders at the exchange, resume the move and",
  flag: ACCEPT_POSITIONS_FLAG,
};

export const announceTradingHaltStep: DataMoveStep<"announce"> = {
  id: "announce",
  title: "Announce the freeze",
  phase: "prepare",
  async run({ clients, environment, move, options, optionalFact: maybe, say, consent }) {
    // Read the orders and positions again, because legacy has traded since the preflight.
    const stuck = await findStuckOrderProblems(clients);
    if (stuck.length > 0) throw createDataMoveRefusalError(stuck, "Trading was not halted. Then resume the move.");
    const risk = await assessTradingHaltRisk(clients.api, options.appCannotTrade);
    const estimate = maybe("trial")?.estimate ?? maybe("preflight")?.estimate;
    const lines = [...(estimate ? [`${formatEstimateSummary(estimate)}.`] : []), ...describeTradingHaltRisk(risk)];
    for (const line of lines) say(line);
    if (risk.positions?.length !== 0 && !(await confirm(consent, OPEN_POSITIONS_CONFIRMATION)))
      throw createDataMoveRefusalError([
        "you declined to halt trading, so the legacy app is still trading. Fix: close the open positions or set stop orders at the exchange, and resume the move",
      ]);
    const deliveryError = await clients.announce(
      `data move ${move} of "${environment}" begins: trading halts now, and the legacy worker and API stop until the data is moved and checked. ${lines.join(" ")}`,
    );
    if (deliveryError !== undefined) say(`the advance notice of the trading halt was not delivered: ${deliveryError}`);
    return { told: deliveryError === undefined };
  },
};
