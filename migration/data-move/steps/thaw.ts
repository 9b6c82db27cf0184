/**
 * The final steps of a data move: record its verdict, point the legacy processes at the platform's Convex, and restart
 * them.
 */
import { pollUntil } from "../../../scripts/command/poll";
import {
  CONVEX_URL_VARIABLE,
  TIMESCALE_URL_VARIABLE,
  readEffectiveEnvValues,
} from "../../../scripts/systems/legacy/variables";
import { restoreEnvFileVariables, replaceEnvValues } from "../env-file";
import { buildDataMoveReportJson, parseMoveId } from "../evidence-record";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import { DATABASE_WRITER_PROCESSES } from "../../../scripts/systems/legacy/types";
import { describeUnreadableConvexUrl } from "../../systems/legacy-host";
import { requireExportHasAllNonEmptyTables, requireUnchangedSinceExport } from "./data";
import { waitForHealthyApi } from "./stop-writers";
import { requireNoWritesSinceLegacyStopped } from "./write-activity";
import { restoreKillSwitch } from "./kill-switch";
import { requireHostReachesTargetConvex, requireLegacyWritersRunning, startLegacyWriters } from "./safety-checks";

const POLL_INTERVAL_MS = 2_000;
const DISCARDED_WRITES_FILE = "given-up.zip";
/**
 * How long the check that legacy's data is unchanged (the "evidence" step) stays valid. The switch of the database URLs
 * normally follows immediately; a move that resumes later repeats the full check.
 */
const EVIDENCE_MAX_AGE_MS = 10 * 60_000;

export const recordDataMovePassedStep: DataMoveStep<"evidence"> = {
  id: "evidence",
  title: "Record the evidence",
  phase: "freeze",
  async run(context) {
    await requireUnchangedSinceExport(context);
    await context.clients.keys.setEvidence({ verdict: "pass", record: buildDataMoveReportJson(context) });
    return {};
  },
  async undo({ clients, optionalFact: maybe }) {
    const before = maybe("preflight")?.evidence;
    if (before)
      await clients.keys.setEvidence({ verdict: before.verdict ?? undefined, record: before.record ?? undefined });
  },
};

/** Returns the path of an env file's backup, in the same folder. */
const envBackupPath = (path: string, move: string): string => `${path}.before-move-${move}`;

/** Returns the new CONVEX_URL and, if its database is moved, the new TIMESCALE_URL. Treat the values as secrets. */
async function newEnvValues({
  clients,
  fact,
  settings,
}: DataMoveStepContext): Promise<Readonly<Record<string, string>>> {
  return {
    [CONVEX_URL_VARIABLE]: settings.convexUrl,
    ...(fact("preflight").timescale ? { [TIMESCALE_URL_VARIABLE]: await clients.timescale!.targetUrl() } : {}),
  };
}

/** Formats an assignment for a message. Redacts the database URL, which contains a password. */
const formatRedactedAssignment = (key: string, value: string | undefined): string =>
  `${key}=${value === undefined ? "nothing" : key === CONVEX_URL_VARIABLE ? value : "another address"}`;

async function requireCurrentEvidence(context: DataMoveStepContext): Promise<void> {
  const { clients, times, attempts, fact, say } = context;
  const proven = times().find(({ step }) => step === "evidence")?.done;
  if (proven !== undefined && clients.clock.now().getTime() - Date.parse(proven) <= EVIDENCE_MAX_AGE_MS)
    // Reading legacy Convex's change log is cheap, so check it again for writes since the last comparison.
    return fact("compare").legacyMarker
      ? requireUnchangedSinceExport(context, false)
      : requireNoWritesSinceLegacyStopped(context);
  // Compare legacy's Postgres with its copy only on the first attempt: an interrupted attempt may already have pointed
  // TIMESCALE_URL at the copy.
  const database = fact("preflight").timescale && attempts("switch") === 1;
  if (fact("preflight").timescale && !database)
    say(
      "legacy's TIMESCALE_URL database was validated earlier and is not compared again: the interrupted attempt may already have changed that URL",
    );
  return requireUnchangedSinceExport(context, database);
}

export const switchDatabaseUrlsStep: DataMoveStep<"switch"> = {
  id: "switch",
  title: "Point the legacy processes at the platform's Convex",
  phase: "freeze",
  async run(context) {
    const { clients, fact, move, settings } = context;
    await requireCurrentEvidence(context);
    await requireHostReachesTargetConvex(context);
    const { verdict, record } = await clients.keys.evidence();
    const by = parseMoveId(record);
    if (verdict !== "pass" || by !== move)
      throw createDataMoveRefusalError([
        `the record that this move passed validation is not in Consul (found verdict: ${verdict ?? "none"}, ` +
          `by ${by === undefined ? "no move" : `the move ${by}`}): CONVEX_URL is changed only after a recorded validation. ` +
          `The record was changed or deleted. Fix: undo and start over: ${settings.commands.undo}`,
      ]);
    const values = await newEnvValues(context);
    const { envFiles } = fact("preflight");
    for (const { path, keys } of envFiles) {
      const file = await clients.host.readFile(path);
      if (!file)
        throw new Error(
          `${path} has disappeared from the legacy checkout since the move began. Fix: restore it, and resume the move`,
        );
      const text = replaceEnvValues(file.text, Object.fromEntries(keys.map((key) => [key, values[key]])));
      if (text !== file.text)
        await clients.host.replaceFile(path, text, { expected: file.sha256, backup: envBackupPath(path, move) });
      const read = await clients.host.envValues(path, keys);
      const mismatchedKeys = keys.filter((key) => read[key] !== values[key]);
      if (mismatchedKeys.length > 0)
        throw new Error(
          `the move edited ${path}, but a shell that sources it still reads ${mismatchedKeys.map((key) => formatRedactedAssignment(key, read[key])).join(" and ")} from it; ` +
            `something in the file overrides it. ` +
            `Fix: correct it manually, and resume the move`,
        );
    }
    // An env file that was added or edited since the preflight may override the files changed here.
    const effective = await readEffectiveEnvValues(clients.host, settings, Object.keys(values));
    const other = Object.keys(values).filter((key) => effective[key] !== values[key]);
    if (other.length > 0)
      throw new Error(
        `the env files on the legacy host were changed, but the first of ${settings.envFiles.join(", ")} ` +
          `to set a variable takes precedence, and the effective value is still ${other.map((key) => formatRedactedAssignment(key, effective[key])).join(" and ")}; ` +
          `correct the first file that sets it, and resume the move`,
      );
    return { files: envFiles.map(({ path }) => path) };
  },
  async undo(context) {
    const { clients, optionalFact: maybe, move, settings, say } = context;
    for (const { path, keys } of maybe("preflight")?.envFiles ?? []) {
      const [now, before] = await Promise.all([
        clients.host.readFile(path),
        clients.host.readFile(envBackupPath(path, move)),
      ]);
      if (!now) continue;
      if (!before) {
        const { [CONVEX_URL_VARIABLE]: url, [TIMESCALE_URL_VARIABLE]: database } = await clients.host.envValues(
          path,
          keys,
        );
        const target =
          database === undefined
            ? undefined
            : await clients.timescale?.targetUrl().catch((error: Error) => {
                // If the platform's database URL cannot be read from the secret store, only warn, so that the outage
                // does not delay legacy's restart. TIMESCALE_URL is checked again before the platform's database is
                // emptied.
                say(
                  `could not check whether ${path} on the legacy host sets ${TIMESCALE_URL_VARIABLE} to the platform's database (${error.message}): check it manually`,
                );
                return undefined;
              });
        const by = [
          ...(url === settings.convexUrl ? [`${CONVEX_URL_VARIABLE}=${settings.sourceUrl}`] : []),
          ...(database !== undefined && database === target
            ? [`${TIMESCALE_URL_VARIABLE} to legacy's own database`]
            : []),
        ];
        if (by.length > 0)
          throw new Error(
            `${path} on the legacy host still points at ${url === settings.convexUrl ? url : "the platform's database"}, ` +
              `and its backup (${envBackupPath(path, move)}) is missing; ` +
              `set ${by.join(", and ")} there by hand, and undo again: ${settings.commands.undo}`,
          );
        continue;
      }
      let text: string;
      try {
        text = restoreEnvFileVariables(now.text, before.text, keys);
      } catch (error) {
        throw new Error(
          `${path} on the legacy host was edited since the move changed it (${(error as Error).message}); ` +
            `set ${keys.join(" and ")} by hand as in ${envBackupPath(path, move)}, and undo again`,
        );
      }
      if (text !== now.text) await clients.host.replaceFile(path, text, { expected: now.sha256 });
      const [read, had] = await Promise.all([
        clients.host.envValues(path, keys),
        clients.host.envValues(envBackupPath(path, move), keys),
      ]);
      const mismatchedKeys = keys.filter((key) => read[key] !== had[key]);
      if (mismatchedKeys.length > 0)
        throw new Error(
          `${path} on the legacy host was reverted, ` +
            `and a shell still reads ${mismatchedKeys.map((key) => formatRedactedAssignment(key, read[key])).join(" and ")} from it; something in the file overrides it. ` +
            `Set it by hand as in ${envBackupPath(path, move)}, and undo again: ${settings.commands.undo}`,
        );
    }
  },
};

export const startLegacyWorkerAndApiStep: DataMoveStep<"start"> = {
  id: "start",
  title: "Restart the legacy processes",
  phase: "thaw",
  async run(context) {
    const { clients, fact, settings, signal } = context;
    const at = clients.clock.now().toISOString();
    const { running } = fact("preflight");
    await startLegacyWriters(context, running);
    if (running.includes("api")) await waitForHealthyApi(clients, signal);
    await requireLegacyWritersRunning(clients, running);
    const { writers } = await clients.host.inspect();
    const values = await newEnvValues(context);
    const elsewhere = DATABASE_WRITER_PROCESSES.filter((writer) => writers[writer].running).flatMap((writer) => {
      const { convexUrl, variables } = writers[writer];
      if (convexUrl === undefined) return [describeUnreadableConvexUrl(writer)];
      const fixFor = (key: string): string =>
        `another file or its unit sets ${key} too; set it there, name that file in dataMove.envFiles, restart the ${writer}, and resume the move`;
      return [
        ...(convexUrl === settings.convexUrl
          ? []
          : [
              `the legacy ${writer} was started and writes to ${convexUrl}, not to ${settings.convexUrl}: ${fixFor(CONVEX_URL_VARIABLE)}`,
            ]),
        ...(values[TIMESCALE_URL_VARIABLE] === undefined ||
        variables[TIMESCALE_URL_VARIABLE] === undefined ||
        variables[TIMESCALE_URL_VARIABLE] === values[TIMESCALE_URL_VARIABLE]
          ? []
          : [
              `the legacy ${writer} was started and its ${TIMESCALE_URL_VARIABLE} is not the platform's database: ${fixFor(TIMESCALE_URL_VARIABLE)}`,
            ]),
      ];
    });
    if (elsewhere.length > 0) throw createDataMoveRefusalError(elsewhere);
    return { at };
  },
  async undo({ clients, file, say, optionalFact: maybe, move, settings }) {
    // Test whether the platform's Convex is reachable before stopping the legacy processes. If it is not, the undo
    // skips the export instead of failing while legacy is stopped.
    const connectionError = await clients.target.answers().then(
      () => undefined,
      (error: Error) => error.message,
    );
    for (const writer of DATABASE_WRITER_PROCESSES) await clients.host.stop(writer);
    if (connectionError !== undefined) {
      say(
        `the platform's Convex does not respond (${connectionError}): ` +
          `its data, including all writes since legacy switched to it, was not exported and stays in place. ` +
          `Export it once it responds: gvfx data export --from nomad`,
      );
      return "left";
    }
    // Export the platform's Convex before it is replaced: legacy's writes since its restart exist only there.
    const path = file(DISCARDED_WRITES_FILE);
    const counts = await clients.target.counts();
    await clients.target.exportTo(path);
    const { problems, tables } = await clients.snapshots.validate(path, { filesRequired: false });
    if (problems.length > 0)
      throw createDataMoveRefusalError([
        `${path}, the only copy of the writes since legacy switched to the platform's Convex, is invalid: ` +
          `${problems[0].place}: ${problems[0].what}; nothing was replaced. ` +
          `Undo again: ${settings.commands.undo}`,
      ]);
    requireExportHasAllNonEmptyTables(path, tables, counts);
    say(`the platform's Convex data, including all writes since legacy switched to it, is saved in ${path}`);
    if (!maybe("preflight")?.timescale) return undefined;
    if (!clients.timescale)
      throw new Error(
        "the environment does not name the database of TIMESCALE_URL any more (dataMove.timescale), " +
          "which this move also copied, so the writes made to the copy cannot be saved. " +
          "Fix: restore that setting, and undo again",
      );
    const dump = await clients.timescale.keep(`given-up-${move}.dump`).catch((error: Error) => {
      throw new Error(
        `the platform's TIMESCALE_URL database, with the writes since legacy switched to it, could not be saved (${error.message}), ` +
          `so it was not dropped. Fix: resolve that, and resume: ${settings.commands.undo}`,
      );
    });
    say(`the platform's TIMESCALE_URL database is saved in ${dump} on the legacy host (pg_restore reads it)`);
    return undefined;
  },
};

export const verifyWorkerWritesToNewConvexStep: DataMoveStep<"writing"> = {
  id: "writing",
  title: "Verify that the worker writes to the platform's Convex",
  phase: "thaw",
  async run({ clients, fact, settings, signal }) {
    const { counts, newestRun } = fact("quiet");
    if (!fact("preflight").running.includes("worker")) return { run: null };
    // An ingestion run is new if it started after the newest imported run. This machine's time is not used, so that
    // both timestamps come from the legacy host's clock.
    const isNew = (run: string | undefined): run is string => run !== undefined && run > (newestRun ?? "");
    const run = await pollUntil(() => clients.target.newestRun(), isNew, {
      ms: settings.writesWithin.milliseconds,
      everyMs: POLL_INTERVAL_MS,
      clock: clients.clock,
      signal,
    });
    if (!isNew(run))
      throw new Error(
        `no ingestion run has begun in the platform's Convex within ${settings.writesWithin} of the legacy worker's restart: ` +
          `see backend-jobs.log on the legacy host; a worker that uses the lease starts only if the worker-owner key is legacy`,
      );
    const left = [...(await clients.source.counts())]
      .filter(([table, rows]) => counts[table] !== rows)
      .map(([table]) => table);
    if (left.length > 0)
      throw createDataMoveRefusalError([
        `the worker writes to the platform's Convex, but another client still writes to legacy's (${left.join(", ")}). ` +
          `Each has rows that the other lacks; find that client, and point it at ${settings.convexUrl}`,
      ]);
    return { run };
  },
};

export const resumeTradingStep: DataMoveStep<"resume-trading"> = {
  id: "resume-trading",
  title: "Restore the kill switch's state",
  phase: "thaw",
  async run(context) {
    await restoreKillSwitch(context);
    return {};
  },
};

/** Rewrites the move's JSON report in Consul, now that the trading halt has ended and its duration is known. */
export const finalizeDataMoveReportStep: DataMoveStep<"record"> = {
  id: "record",
  title: "Complete the record",
  phase: "thaw",
  async run(context) {
    await context.clients.keys.setEvidence({ verdict: "pass", record: buildDataMoveReportJson(context) });
    return {};
  },
};
