/** Client that stops and starts the legacy host's processes, and replaces its files. */
import { createHash } from "node:crypto";
import type { Duration } from "../../contracts/units";
import { pollUntil } from "../../scripts/command/poll";
import type { Connection } from "../../scripts/systems/connection";
import { createLegacyScriptRunner } from "../../scripts/systems/legacy/connect";
import { createLegacyHostReader, findFileContent, type LegacyCheckout } from "../../scripts/systems/legacy/host";
import { findReadinessProblems } from "./legacy-readiness";
import { buildReadFileScript } from "../../scripts/systems/legacy/scripts";
import { createCheckoutScriptRunner, markReadOnly, type ScriptRunner } from "../../scripts/systems/legacy/shell";
import {
  DATABASE_WRITER_ENTRY_FILES,
  DATABASE_WRITER_PROCESSES,
  type DatabaseWriterProcess,
  type DatabaseWriterStatus,
  type HostStatus,
  type LegacyHostReader,
} from "../../scripts/systems/legacy/types";
import { buildRemoveWorkerGuardScript } from "../../scripts/systems/legacy/worker-guard";
import {
  buildCheckUrlScript,
  buildReplaceFileScript,
  buildStopProcessScript,
  buildStartProcessScript,
} from "./legacy-scripts";

/** Time allowed for a started process to appear. That normally takes under a second, but longer on a busy host. */
const START_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 500;
/** Latin-1 maps bytes one to one, so an env file in any encoding is written back unchanged. */
const BYTE_PRESERVING_ENCODING = "latin1";

export interface LegacyProcessSettings extends LegacyCheckout {
  /** The command that stops each database writer (the worker and the API); undefined to signal its PID instead. */
  readonly stop: Readonly<Record<DatabaseWriterProcess, string | undefined>>;
  readonly start: Readonly<Record<DatabaseWriterProcess, string>>;
  /** Delay before SIGKILL, counted from SIGTERM or from the end of the stop command. */
  readonly grace: Duration;
}

/** Returns the error message, with a fix, for a running legacy worker or API whose CONVEX_URL cannot be read. */
export const describeUnreadableConvexUrl = (writer: string): string =>
  `the legacy host does not show CONVEX_URL in the environment of the running ${writer}, so it may write to the wrong Convex. ` +
  `Fix: set legacy.host.ssh.user to the user that it runs as, put the variable in backend/.env, and restart it with the app's script`;

export interface LegacyFileContent {
  readonly text: string;
  /** SHA-256 of the content, in hexadecimal. `replaceFile` checks it, so that a concurrent change is not lost. */
  readonly sha256: string;
}

/** The legacy host. Every method throws when the host cannot be reached. */
export interface LegacyHost extends LegacyHostReader {
  /**
   * Checks that the legacy worker and API can be inspected, stopped and started again. Changes nothing.
   * @param also further commands that will be run, and files that will be replaced
   * @returns a message for each problem
   */
  checkReadiness(also: {
    readonly commands?: readonly string[];
    readonly files?: readonly string[];
  }): Promise<readonly string[]>;
  /** Whether an HTTP request from the legacy host to the URL succeeds. */
  reaches(url: string): Promise<boolean>;
  /** Reads a file in the checkout; undefined if it does not exist. */
  readFile(path: string): Promise<LegacyFileContent | undefined>;
  /**
   * Replaces a file atomically, and keeps its mode and owner.
   * @param expected SHA-256 that the file must still have
   * @param backup path to copy the old file to, unless that path exists
   * @throws Error when the file has changed since it was read
   */
  replaceFile(
    path: string,
    text: string,
    options: { readonly expected: string; readonly backup?: string },
  ): Promise<void>;
  /**
   * Stops the legacy worker or API after verifying that its PID belongs to it, and waits for it to exit.
   * @throws Error when it keeps running, or the PID is another program's
   */
  stop(writer: DatabaseWriterProcess): Promise<void>;
  /**
   * Starts the given legacy processes unless they are running, the worker before the API. For the worker, first
   * removes the worker guard, so the caller must have made legacy its owner.
   * @throws Error when one fails to start
   */
  start(writers: readonly DatabaseWriterProcess[]): Promise<void>;
}

export function buildLegacyProcessSettings({ legacy, dataMove }: Connection["env"]): LegacyProcessSettings {
  const { checkout, pidFiles, commands } = legacy;
  return {
    checkout,
    pidFiles,
    stop: { worker: commands.stopWorker, api: commands.stopApi },
    start: { worker: commands.startWorker, api: commands.startApi ?? commands.start },
    grace: dataMove.stopGrace,
  };
}

/** Returns an SSH client for the legacy host. @throws Error when its host key is unknown */
export const connectToLegacyHost = (connection: Connection, signal?: AbortSignal): LegacyHost =>
  createLegacyHostClient(buildLegacyProcessSettings(connection.env), createLegacyScriptRunner(connection, signal));

export function createLegacyHostClient(commands: LegacyProcessSettings, run: ScriptRunner): LegacyHost {
  const { checkout, pidFiles, stop, start, grace } = commands;
  const runInCheckout = createCheckoutScriptRunner(run, checkout);
  const readInCheckout = markReadOnly(runInCheckout);
  const { inspect, envValues } = createLegacyHostReader(commands, run);
  return {
    inspect,
    envValues,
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
