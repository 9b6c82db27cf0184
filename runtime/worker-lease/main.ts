/**
 * The lease program, which is the worker's parent process. It runs the worker only while it holds the lease, and
 * ensures that the worker is dead before another holder can start one. Runs on Bun, and on Node 20 and later.
 *
 * Usage: bun worker-lease.mjs SETTINGS.json -- COMMAND [ARGUMENT ...]
 *
 * Exit codes:
 * - the worker's code, if it exited by itself or was stopped (128 + n for signal n)
 * - 0: stopped while no worker was running
 * - 64: invalid settings or command line
 * - 69: the program cannot work on this machine (the log gives the reason)
 * - 70: internal error
 * - 75: this node's public address is not on the exchange's allowlist
 * - 126: the worker cannot be started
 */
import type { AddressInfo } from "node:net";
import { hostname } from "node:os";
import { createSuspendAwareClock } from "./clock";
import { ConsulLeaseClient } from "./consul";
import { ConsulEndpoints } from "./consul-endpoints";
import { createContainment } from "./containment";
import { KillTimerFence } from "./fence";
import { createJsonLog } from "./log";
import { describeError } from "../shared/errors";
import { EXIT_INTERNAL_ERROR, LeaseLoop } from "./loop";
import { NonBlockingWriter } from "./non-blocking-writer";
import { EXIT_IP_NOT_ALLOWLISTED, PublicAddressMonitor, withPublicAddressCheck } from "./public-address";
import { buildWorkerEnvironment, readSettings, SettingsError, EXIT_USAGE } from "./settings";
import { startStatusServer } from "./status-server";
import { withDataStoreChecks } from "./data-stores";
import { ConsulTokenFile } from "./token";
import { FailureLog } from "./failure-log";
import { VERSION } from "../shared/version";

/** Exit code if the program cannot work on this machine (EX_UNAVAILABLE in sysexits.h). */
const EXIT_UNAVAILABLE = 69;
/** Longest wait at exit for a slow log reader to accept the remaining lines. */
const LOG_FLUSH_TIMEOUT_MS = 500;

const secrets = new Set<string>();
const output = new NonBlockingWriter(1);
const log = createJsonLog((line) => output.writeLine(line), { secrets });

function flushAndExit(code: number) {
  const endsAt = performance.now() + LOG_FLUSH_TIMEOUT_MS;
  const end = () => {
    if (output.pending.length > 0 && performance.now() < endsAt) return setTimeout(end, 10);
    if (output.hasBlockedWrite) process.kill(process.pid, "SIGKILL");
    process.exit(code);
  };
  end();
}

/** @param program path of the lease program's bundle */
async function main(program: string) {
  const { settings, command } = readSettings(process.argv.slice(2), process.env);
  const now = createSuspendAwareClock();
  const containment = createContainment(settings.containment, { log });
  const problem = containment.problem();
  if (problem !== undefined) {
    log("error", "cannot-contain", problem);
    return flushAndExit(EXIT_UNAVAILABLE);
  }
  const fence = settings.fence === "kernel-timer" ? new KillTimerFence({ program, now, log }) : undefined;
  const fenceProblem = fence?.problem();
  if (fenceProblem !== undefined) {
    log("error", "cannot-fence", fenceProblem);
    return flushAndExit(EXIT_UNAVAILABLE);
  }
  const failureLog = new FailureLog(log, now);
  const allocation = process.env.NOMAD_ALLOC_ID;
  const consul = new ConsulLeaseClient(settings, {
    endpoints: new ConsulEndpoints([...settings.agents, ...settings.servers], { caFile: settings.caFile, now, log }),
    token: new ConsulTokenFile(settings.tokenFile, secrets),
    failureLog,
    now,
    holder: `${settings.owner} on ${settings.node} (${allocation ? `allocation ${allocation}` : `PID ${process.pid} of ${hostname()}`})`,
  });
  const environment = buildWorkerEnvironment(process.env);
  const shutDown = (why: string) =>
    loop.dispatch({ type: "stop", signal: "SIGTERM", code: EXIT_IP_NOT_ALLOWLISTED, why });
  const publicAddress = settings.egress && new PublicAddressMonitor(settings.egress, { now, log, shutDown });
  const lease = withPublicAddressCheck(
    withDataStoreChecks(consul, { owner: settings.owner, environment, log }),
    settings.owner,
    publicAddress,
  );
  const loop: LeaseLoop = new LeaseLoop({
    settings,
    command,
    environment,
    consul: lease,
    publicAddress,
    containment,
    fence,
    now,
    log,
    exit: flushAndExit,
  });

  // Log runtime warnings ourselves, because the default handler would block if nothing reads stderr.
  process.removeAllListeners("warning").on("warning", (warning) => log("warning", "runtime", describeError(warning)));
  for (const error of ["uncaughtException", "unhandledRejection"])
    process.on(error, (reason) => void loop.fail(reason));
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      log("info", "signal", `${signal}: stopping`);
      loop.dispatch({ type: "stop", signal });
    });
  }
  for (const signal of ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const) process.on(signal, () => loop.forwardSignal(signal));

  let port;
  try {
    const server = await startStatusServer(settings, loop, failureLog);
    port = (server.address() as AddressInfo).port;
  } catch (error) {
    log(
      "error",
      "cannot-listen",
      `/healthz, /state and /metrics cannot be served on port ${settings.port}: ${describeError(error)}. Choose another port, or stop the process that uses it`,
    );
    return flushAndExit(EXIT_UNAVAILABLE);
  }
  log(
    "info",
    "started",
    `worker lease ${VERSION} for owner ${settings.owner} on node ${settings.node}; /healthz, /state and /metrics on port ${port}`,
    {
      port,
      pid: process.pid,
      runtime: process.versions.bun ? `bun ${process.versions.bun}` : `node ${process.versions.node}`,
      timing: settings.timing,
    },
  );
  loop.run();
}

/**
 * Starts the lease program. If startup fails, logs the errors and exits.
 * @param program path of the lease program's bundle
 */
export async function runLeaseProgram(program: string) {
  try {
    await main(program);
  } catch (error) {
    if (error instanceof SettingsError) for (const message of error.errors) log("error", "settings", message);
    else
      log("error", "internal-error", `it could not start: ${describeError(error)}`, {
        stack: error instanceof Error ? error.stack : undefined,
      });
    flushAndExit(error instanceof SettingsError ? EXIT_USAGE : EXIT_INTERNAL_ERROR);
  }
}
