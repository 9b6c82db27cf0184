/** Runs a declared job's command: one run at a time, within a time limit, and only while the app runs on Nomad. */
import { spawn, type ChildProcess } from "node:child_process";
import { createServer } from "node:http";
import { constants } from "node:os";
import { requireEnvVariable } from "../shared/environment";
import { describeError } from "../shared/errors";
import { readWorkReport, WORK_FOLDER_VARIABLE } from "../shared/work-report";
import { acquireRunLock } from "./run-lock";

let child: ChildProcess | undefined;

function signalCommand(signal: NodeJS.Signals): void {
  try {
    if (child?.pid) process.kill(-child.pid, signal);
  } catch {
    // Its process group has ended.
  }
}

function exit(status: number, message: string): never {
  signalCommand("SIGKILL");
  console.error(`gvfx: ${message}`);
  process.exit(status);
}

async function runJob([command, ...args]: readonly string[]): Promise<void> {
  // Until the cutover, a data move may be filling and comparing the stores.
  if (process.env.GVFX_JOB_OWNER === "legacy")
    exit(process.env.GVFX_JOB_SCHEDULED === "true" ? 0 : 1, "not run, because legacy owns the worker");

  const timeoutMs = Number(requireEnvVariable("GVFX_JOB_TIMEOUT_MS"));
  setTimeout(() => exit(124, `stopped after ${timeoutMs / 1_000} s. Fix: raise the job's timeout`), timeoutMs);
  process.on("SIGTERM", () => (child ? signalCommand("SIGTERM") : exit(143, "stopped before the command started")));

  // Without this report, the guardian could not tell the command's ingest locks from those of a dead holder.
  const folder = requireEnvVariable(WORK_FOLDER_VARIABLE);
  createServer((_, response) => response.end(JSON.stringify(readWorkReport(folder)))).listen(
    Number(requireEnvVariable("GVFX_JOB_PORT")),
  );

  await acquireRunLock(requireEnvVariable("TIMESCALE_URL"), requireEnvVariable("GVFX_JOB"), () =>
    exit(1, "stopped, because the connection to Postgres that holds the job's lock was lost"),
  );
  child = spawn(command, args, { stdio: "inherit", detached: true })
    .on("error", (error) => exit(127, `${command} could not be started: ${describeError(error)}`))
    .on("exit", (code, signal) =>
      exit(code ?? 128 + constants.signals[signal!], `the command ended with ${code ?? signal}`),
    );
}

runJob(process.argv.slice(2)).catch((error: unknown) => exit(1, `not run: ${describeError(error)}`));
