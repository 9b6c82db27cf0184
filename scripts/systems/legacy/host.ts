/** The legacy host, by SSH or another way to run a script on it. */
import { createHash } from "node:crypto";
import type { Duration } from "../../../contracts/units";
import { pollUntil } from "../../command/poll";
import { TIMESCALE_KEY, TIMESCALE_SWITCHES } from "./variables";
import {
  PROGRAMS,
  WRITERS,
  type HostFile,
  type HostStatus,
  type LegacyHost,
  type Writer,
  type WriterStatus,
} from "./types";
import {
  inspectScript,
  readScript,
  reachScript,
  replaceScript,
  startScript,
  stopScript,
  valuesScript,
} from "./scripts";
import { inCheckout } from "./shell";

/** A start answers at once, and its process is there within a second; a busy host takes longer. */
const START_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 500;
/** Byte by byte: an env file in any encoding comes back unchanged. */
const BYTES = "latin1";

export interface HostCommands {
  readonly checkout: string;
  readonly pidFiles: Readonly<Record<Writer, string>>;
  /** Stops the writer; undefined: by its PID. */
  readonly stop: Readonly<Record<Writer, string | undefined>>;
  readonly start: Readonly<Record<Writer, string>>;
  /** From SIGTERM, or from the command's end, to SIGKILL. */
  readonly grace: Duration;
}

/** @param run runs a script with `sh` on the host and returns the lines it printed. @throws when it ends with another status than 0 */
export function legacyHost(commands: HostCommands, run: (script: string) => Promise<readonly string[]>): LegacyHost {
  const { checkout, pidFiles, stop, start, grace } = commands;
  const runInCheckout = (body: string): Promise<readonly string[]> => run(inCheckout(checkout, body));
  const inspect = async (): Promise<HostStatus> =>
    parseHostStatus(
      await runInCheckout(
        inspectScript(
          WRITERS.map((name) => ({ name, pidFile: pidFiles[name], program: PROGRAMS[name] })),
          [TIMESCALE_KEY, ...TIMESCALE_SWITCHES],
        ),
      ),
      checkout,
    );
  return {
    inspect,
    reaches: async (url) => (await runInCheckout(reachScript(url))).includes("yes"),
    async readFile(path): Promise<HostFile | undefined> {
      const [line] = (await runInCheckout(readScript(path))).filter((text) => text.startsWith("text"));
      if (line === undefined) return undefined;
      const bytes = Buffer.from(line.slice("text ".length), "base64");
      return { text: bytes.toString(BYTES), sha256: createHash("sha256").update(bytes).digest("hex") };
    },
    replaceFile: async (path, text, options) =>
      void (await runInCheckout(replaceScript(path, Buffer.from(text, BYTES), options))),
    async envValues(path, keys) {
      const lines = await runInCheckout(valuesScript(path, keys));
      return Object.fromEntries(
        lines.flatMap((line) =>
          line.startsWith("value ") ? [[line.split(" ")[1], decodeBase64(line.split(" ")[2])]] : [],
        ),
      );
    },
    stop: async (writer) =>
      void (await runInCheckout(
        stopScript({ pidFile: pidFiles[writer], program: PROGRAMS[writer], command: stop[writer], grace }),
      )),
    async start(writers) {
      // The worker first: the app's own script starts what does not run, and would start a plain worker beside the API.
      for (const writer of WRITERS.filter((name) => writers.includes(name))) {
        if ((await inspect()).writers[writer].running) continue;
        await runInCheckout(startScript(start[writer]));
        await waitForProcess(writer, inspect);
      }
    },
  };
}

async function waitForProcess(writer: Writer, inspect: () => Promise<HostStatus>): Promise<void> {
  const isRunning = ({ running, ours }: WriterStatus): boolean => running !== undefined && ours;
  const status = await pollUntil(async () => (await inspect()).writers[writer], isRunning, {
    ms: START_TIMEOUT_MS,
    everyMs: POLL_INTERVAL_MS,
  });
  if (!isRunning(status))
    throw new Error(
      status.running
        ? `the pid file of the legacy ${writer} names process ${status.running.pid} after its start, which is "${status.running.args}"; see its log on the legacy host`
        : `the legacy ${writer} was started, and no process is there that its pid file names after ${START_TIMEOUT_MS / 1_000} s; see its log on the legacy host, and repeat`,
    );
}

const decodeBase64 = (word = ""): string => Buffer.from(word, "base64").toString("utf8");

function parseHostStatus(lines: readonly string[], checkout: string): HostStatus {
  const words = lines.map((line) => line.split(" "));
  const parents = new Map(
    words.filter(([kind]) => kind === "process").map(([, pid, parent]) => [Number(pid), Number(parent)]),
  );
  const writer = (name: Writer): WriterStatus => {
    const [, , pid, args, url] = words.find(([kind, of]) => kind === "running" && of === name) ?? [];
    const running = pid === undefined ? undefined : { pid: Number(pid), args: decodeBase64(args) };
    const variables = Object.fromEntries(
      words.flatMap(([kind, of, key, value]) =>
        kind === "variable" && of === name ? [[key, decodeBase64(value)]] : [],
      ),
    );
    // A worker under its lease is a child of the process that the pid file names.
    const strangers = words.flatMap(([kind, of, match, matched, cwd]) =>
      kind === "match" &&
      of === name &&
      !isDescendant(Number(match), running?.pid, parents) &&
      runsInCheckout(decodeBase64(matched), decodeBase64(cwd), checkout)
        ? [{ pid: Number(match), args: decodeBase64(matched) }]
        : [],
    );
    return {
      running,
      ours: running !== undefined && running.args.includes(PROGRAMS[name]),
      convexUrl: decodeBase64(url) || undefined,
      variables,
      strangers,
    };
  };
  const free = words.find(([kind]) => kind === "free")?.[1];
  if (free === undefined)
    throw new Error(
      "the legacy host did not say how much space is free where the checkout is (df -Pk .); see that it runs there",
    );
  if (parents.size === 0)
    throw new Error(
      "the legacy host lists no processes, so a running worker would go unnoticed. Fix: make `ps -eo pid=,ppid=` work for the SSH user",
    );
  return { writers: { worker: writer("worker"), api: writer("api") }, freeBytes: Number(free) * 1_024 };
}

/** Also itself. */
function isDescendant(pid: number, from: number | undefined, parents: ReadonlyMap<number, number>): boolean {
  for (let at: number | undefined = pid; at !== undefined && at > 1; at = parents.get(at)) if (at === from) return true;
  return false;
}

/** Another checkout's process, or a container's, is not this app's; nor is an editor that has the file open. */
const runsInCheckout = (args: string, cwd: string, checkout: string): boolean =>
  /\b(bun|node)\b/.test(args) && (args.includes(`${checkout}/`) || cwd === checkout || cwd.startsWith(`${checkout}/`));
