/** Implements `LegacyHostReader` with shell scripts, run over SSH or by any other script runner. */
import { decodeTextBytes } from "../../../contracts/text-file";
import { dotenvVariables, parseDotenv } from "../dotenv";
import { isDescendant, parseParentPids } from "./processes";
import { CONVEX_URL_VARIABLE, TIMESCALE_URL_VARIABLE, POSTGRES_STORAGE_ENV_FLAGS } from "./variables";
import {
  DATABASE_WRITER_ENTRY_FILES,
  DATABASE_WRITER_PROCESSES,
  type HostStatus,
  type LegacyHostReader,
  type DatabaseWriterProcess,
  type DatabaseWriterStatus,
} from "./types";
import { buildHostInspectionScript, buildReadFileScript, buildReadEnvValuesScript } from "./scripts";
import { createCheckoutScriptRunner, markReadOnly, type ScriptRunner } from "./shell";

export interface LegacyCheckout {
  readonly checkout: string;
  readonly pidFiles: Readonly<Record<DatabaseWriterProcess, string>>;
}

export function createLegacyHostReader({ checkout, pidFiles }: LegacyCheckout, run: ScriptRunner): LegacyHostReader {
  const readInCheckout = markReadOnly(createCheckoutScriptRunner(run, checkout));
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
  };
}

const decodeBase64 = (word = ""): string => Buffer.from(word, "base64").toString("utf8");
/** Decodes a variable's base64 value, and strips the carriage return left by sourcing a CRLF env file. */
const decodeEnvValue = (word: string): string => decodeBase64(word).replace(/\r$/, "");

/** Returns the content in the output of `buildReadFileScript`; undefined if the file does not exist. */
export function findFileContent(lines: readonly string[]): Buffer | undefined {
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
