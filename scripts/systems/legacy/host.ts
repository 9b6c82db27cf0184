/** Implements `LegacyHost` with shell scripts, run over SSH or by any other script runner. */
import { createHash } from "node:crypto";
import { decodeTextBytes } from "../../../contracts/text-file";
import type { Duration } from "../../../contracts/units";
import { pollUntil } from "../../command/poll";
import { dotenvVariables, parseDotenv } from "../dotenv";
import { isDescendant, parseParentPids } from "./processes";
import { findReadinessProblems } from "./readiness";
import { CONVEX_URL_VARIABLE, TIMESCALE_URL_VARIABLE, POSTGRES_STORAGE_ENV_FLAGS } from "./variables";
import {
  DATABASE_WRITER_ENTRY_FILES,
  DATABASE_WRITER_PROCESSES,
  type LegacyFileContent,
  type HostStatus,
  type LegacyHost,
  type DatabaseWriterProcess,
  type DatabaseWriterStatus,
} from "./types";
import {
  buildHostInspectionScript,
  buildReadFileScript,
  buildCheckUrlScript,
  buildReplaceFileScript,
  buildStartProcessScript,
  buildStopProcessScript,
  buildReadEnvValuesScript,
} from "./scripts";
import { createCheckoutScriptRunner, markReadOnly, type ScriptRunner } from "./shell";
import { buildRemoveWorkerGuardScript } from "./worker-guard";

/** Time allowed for a started process to appear. That normally takes under a second, but longer on a busy host. */
const START_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 500;
/** Latin-1 maps bytes one to one, so an env file in any encoding is written back unchanged. */
const BYTE_PRESERVING_ENCODING = "latin1";

export interface LegacyProcessSettings {
  readonly checkout: string;
  readonly pidFiles: Readonly<Record<DatabaseWriterProcess, string>>;
  /** The command that stops each database writer (the worker and the API); undefined to signal its PID instead. */
  readonly stop: Readonly<Record<DatabaseWriterProcess, string | undefined>>;
  readonly start: Readonly<Record<DatabaseWriterProcess, string>>;
  /** Delay before SIGKILL, counted from SIGTERM or from the end of the stop command. */
  readonly grace: Duration;
}

export function createLegacyHostClient(commands: LegacyProcessSettings, run: ScriptRunner): LegacyHost {
  const { checkout, pidFiles, stop, start, grace } = commands;
  const runInCheckout = createCheckoutScriptRunner(run, checkout);
  const readInCheckout = markReadOnly(runInCheckout);
  const inspect = async (): Promise<HostStatus> =>
    parseHostStatus(
      await readInCheckout(
        buildHostInspectionScript(
          DATABASE_WRITER_PROCESSES.map((name) => ({
            name,
            pidFile: pidFiles[name],
            program: DATABASE_WRITER_ENTRY_FILES[name],
          })),
          [CONVEX_URL_VARIABLE, TIMESCALE_URL_VARIABLE, ...POSTGRES_STORAGE_ENV_FLAGS],
        ),
      ),
      checkout,
    );
  return {
    inspect,
    checkReadiness: async ({ commands: others = [], files = [] }) =>
      findReadinessProblems(runInCheckout, await inspect(), {
        commands: [...DATABASE_WRITER_PROCESSES.flatMap((name) => [start[name], stop[name] ?? []].flat()), ...others],
        files,
      }),
    reaches: async (url) => (await readInCheckout(buildCheckUrlScript(url))).includes("yes"),
    async readFile(path): Promise<LegacyFileContent | undefined> {
      const bytes = findFileContent(await readInCheckout(buildReadFileScript(path)));
      if (bytes === undefined) return undefined;
      return {
        text: bytes.toString(BYTE_PRESERVING_ENCODING),
        sha256: createHash("sha256").update(bytes).digest("hex"),
      };
    },
    replaceFile: async (path, text, options) =>
      void (await runInCheckout(buildReplaceFileScript(path, Buffer.from(text, BYTE_PRESERVING_ENCODING), options))),
    async envValues(path, keys) {
      const lines = await readInCheckout(`${buildReadFileScript(path)}\n${buildReadEnvValuesScript(path, keys)}`);
      const bytes = findFileContent(lines) ?? Buffer.alloc(0);
      const parsed = Object.entries(dotenvVariables(parseDotenv(decodeTextBytes(bytes)))).filter(([key]) =>
        keys.includes(key),
      );
      // A shell cannot source an env file in UTF-16 or with CR-only line endings, so then use only the parsed values.
      const sourced = /\0|\r[^\n]/.test(bytes.toString()) ? [] : lines.filter((line) => line.startsWith("value "));
      return Object.fromEntries([
        ...parsed,
        ...sourced.map((line) => [line.split(" ")[1], decodeEnvValue(line.split(" ")[2])]),
      ]);
    },
    stop: async (writer) =>
      void (await runInCheckout(
        buildStopProcessScript({
          pidFile: pidFiles[writer],
          program: DATABASE_WRITER_ENTRY_FILES[writer],
          command: stop[writer],
          grace,
        }),
      )),
    async start(writers) {
      if (writers.includes("worker")) await runInCheckout(buildRemoveWorkerGuardScript());
      // Start the worker before the API. The API's start script launches every stopped process of the app, so it would
      // otherwise launch a worker that does not hold the lease (a Consul lock).
      for (const writer of DATABASE_WRITER_PROCESSES.filter((name) => writers.includes(name))) {
        if ((await inspect()).writers[writer].running) continue;
        await runInCheckout(buildStartProcessScript(start[writer]));
        await waitForProcess(writer, inspect);
      }
    },
  };
}

async function waitForProcess(writer: DatabaseWriterProcess, inspect: () => Promise<HostStatus>): Promise<void> {
  const isRunning = ({ running, ours }: DatabaseWriterStatus): boolean => running !== undefined && ours;
  const status = await pollUntil(async () => (await inspect()).writers[writer], isRunning, {
    ms: START_TIMEOUT_MS,
    everyMs: POLL_INTERVAL_MS,
  });
  if (!isRunning(status))
    throw new Error(
      status.running
        ? `the legacy ${writer} was started, but its pid file names process ${status.running.pid}, which is another program ("${status.running.args}"); see its log on the legacy host`
        : `the legacy ${writer} was started, but its pid file names no running process after ${START_TIMEOUT_MS / 1_000} s; see its log on the legacy host, then retry`,
    );
}

const decodeBase64 = (word = ""): string => Buffer.from(word, "base64").toString("utf8");
/** Decodes a variable's base64 value, and strips the carriage return left by sourcing a CRLF env file. */
const decodeEnvValue = (word: string): string => decodeBase64(word).replace(/\r$/, "");

function findFileContent(lines: readonly string[]): Buffer | undefined {
  const line = lines.find((text) => text.startsWith("text"));
  return line === undefined ? undefined : Buffer.from(line.slice("text ".length), "base64");
}

function parseHostStatus(lines: readonly string[], checkout: string): HostStatus {
  const words = lines.map((line) => line.split(" "));
  const parents = parseParentPids(words, "the legacy host");
  const spellings = [checkout, decodeBase64(words.find(([kind]) => kind === "checkout")?.[1])].filter((path) =>
    path.startsWith("/"),
  );
  const writer = (name: DatabaseWriterProcess): DatabaseWriterStatus => {
    const linesOf = (wanted: string): string[][] =>
      words.filter(([kind, of]) => kind === wanted && of === name).map((line) => line.slice(2));
    const [running] = linesOf("running").map(([pid, args]) => ({ pid: Number(pid), args: decodeBase64(args) }));
    const assignments = linesOf("variable");
    // Discard the process's environment variables if one appears twice with different values. In `ps -E` output, a
    // variable cannot be told apart from NAME=value text inside another variable's value.
    const isAmbiguous = assignments.some(([key, value]) => assignments.some(([k, v]) => k === key && v !== value));
    const { [CONVEX_URL_VARIABLE]: convexUrl, ...variables } = Object.fromEntries(
      isAmbiguous ? [] : assignments.map(([key, value]) => [key, decodeEnvValue(value)]),
    );
    const foreign = linesOf("match").flatMap(([pid, args, directory]) => {
      const other = { pid: Number(pid), args: decodeBase64(args) };
      // Descendants of the process in the PID file are not stray processes: the worker-lease wrapper, for example, runs
      // the worker as its child.
      if (isDescendant(other.pid, running?.pid, parents)) return [];
      const belongs = runsInCheckout(other.args, decodeBase64(directory), spellings);
      return belongs === false ? [] : [belongs ? other : { ...other, directoryUnknown: true }];
    });
    return {
      running,
      ours: running?.args.includes(DATABASE_WRITER_ENTRY_FILES[name]) === true,
      convexUrl,
      variables,
      foreign,
    };
  };
  const free = words.find(([kind]) => kind === "free")?.[1];
  if (free === undefined)
    throw new Error(
      "the legacy host did not report the free space in the checkout (df -Pk .); check that this command works there",
    );
  return { writers: { worker: writer("worker"), api: writer("api") }, freeBytes: Number(free) * 1_024 };
}

/**
 * Whether a process is Bun or Node running from this checkout, as opposed to another checkout, a container, or an
 * editor with the file open.
 * @returns undefined when the answer depends on a working directory that cannot be read
 */
function runsInCheckout(args: string, directory: string, checkouts: readonly string[]): boolean | undefined {
  if (!/\b(bun|node)\b/.test(args)) return false;
  if (checkouts.some((checkout) => args.includes(`${checkout}/`) || `${directory}/`.startsWith(`${checkout}/`)))
    return true;
  return directory === "" ? undefined : false;
}
