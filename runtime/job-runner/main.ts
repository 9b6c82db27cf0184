/**
 * Runs the command of a batch job declared in `app.jobs`: at most once per run, one run at a time, within a time limit,
 * and only while the app runs on Nomad.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { createServer } from "node:http";
import { constants } from "node:os";
import { findRunnerFailure, RUNNER_FAILURES, type RunnerFailure } from "../../contracts/declared-runs";
import { requireEnvVariable } from "../shared/environment";
import { guardServer } from "../shared/browser-guard";
import { describeError } from "../shared/errors";
import { readAppStatusReport, APP_STATUS_DIR_ENV_VARIABLE } from "../shared/work-report";
import { acquireRunLock } from "./run-lock";
import { hasRunStarted, recordRunStart } from "./run-starts";
import { openPostgresSession } from "./session";

const STOPPED_STATUS = 128 + constants.signals.SIGTERM;

let child: ChildProcess | undefined;
let isStopping = false;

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

function fail({ status, cause }: RunnerFailure, error?: unknown): never {
  exit(status, `the run ${cause}${error ? `: ${describeError(error)}` : ""}`);
}

/** Waits for the job's lock, then records in Postgres that this run has started. Exits if it had already started. */
async function claimRun(url: string, job: string, run: string): Promise<void> {
  const onLost = (): never => fail(RUNNER_FAILURES.lockLost);
  const session = await openPostgresSession(url, () => child && onLost());
  // Detect a repeated start before waiting for the lock, which a lost node's Postgres session may still hold.
  if (await hasRunStarted(session, run)) fail(RUNNER_FAILURES.alreadyStarted);
  await acquireRunLock(session, job, onLost);
  if (!(await recordRunStart(session, run))) fail(RUNNER_FAILURES.alreadyStarted);
}

/**
 * Exits with the command's status, but with STOPPED_STATUS if the command was stopped, and with 1 if the status is one
 * that the runner reserves for its own failures.
 */
function exitAfterCommand(code: number | null, signal: NodeJS.Signals | null): never {
  const status = code ?? 128 + constants.signals[signal!];
  exit(
    isStopping ? STOPPED_STATUS : findRunnerFailure(status) ? 1 : status,
    `the command ended with ${code ?? signal}`,
  );
}

async function runJob([command, ...args]: readonly string[]): Promise<void> {
  // Skip the job's run while the worker is assigned to the legacy host, because `gvfx data move` may be copying data
  // into the databases and verifying it.
  if (process.env.GVFX_JOB_OWNER === "legacy") {
    const { status, cause } = RUNNER_FAILURES.legacyOwnsWorker;
    exit(process.env.GVFX_JOB_SCHEDULED === "true" ? 0 : status, `the run ${cause}`);
  }

  setTimeout(() => fail(RUNNER_FAILURES.timeout), Number(requireEnvVariable("GVFX_JOB_TIMEOUT_MS")));
  process.on("SIGTERM", () => {
    if (!child) exit(STOPPED_STATUS, "stopped before the command started");
    isStopping = true;
    signalCommand("SIGTERM");
  });

  // Serve the list of ingest locks that the command holds, so that the guardian does not release them as abandoned.
  const folder = requireEnvVariable(APP_STATUS_DIR_ENV_VARIABLE);
  guardServer(createServer((_, response) => response.end(JSON.stringify(readAppStatusReport(folder))))).listen(
    Number(requireEnvVariable("GVFX_JOB_PORT")),
  );

  const [url, job, run] = ["TIMESCALE_URL", "GVFX_JOB", "NOMAD_JOB_ID"].map((name) => requireEnvVariable(name));
  await claimRun(url, job, run).catch((error: unknown) => fail(RUNNER_FAILURES.noDatabase, error));
  child = spawn(command, args, { stdio: "inherit", detached: true })
    .on("error", (error) => fail(RUNNER_FAILURES.notExecutable, error))
    .on("exit", exitAfterCommand);
}

runJob(process.argv.slice(2)).catch((error: unknown) => exit(1, `not run: ${describeError(error)}`));
