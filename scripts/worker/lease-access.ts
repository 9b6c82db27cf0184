/** Creates the clients with which the operator's machine reads and changes the worker lease. */
import { z } from "zod";
import { kvPaths } from "../../contracts/kv";
import { pathOperand, quoteIfNeeded, quoteShellWord } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../command/invocation";
import type { Connection } from "../systems/connection";
import { createCommandHints } from "../systems/connect";
import { buildProcessSearchCommand } from "../systems/legacy/processes";
import { DATABASE_WRITER_ENTRY_FILES } from "../systems/legacy/types";
import type { LeaseCommandHints } from "./assess";
import { LeaseConsulClient } from "./consul";
import { LEGACY_STOPPED_FLAG } from "./legacy-stop-guard";
import type { LeaseStateApi, WorkerState } from "./sources";
import { isDisposableEnvironment } from "../../environments/sandbox";

export interface WorkerLeaseClients {
  readonly sources: LeaseStateApi;
  /** Consul's address, for messages. */
  readonly address: string;
  /**
   * Environment variable that supplies Consul's CA certificate, for messages. Absent in a sandbox, which has its own CA.
   */
  readonly caVariable?: string;
  readonly caGiven: boolean;
}

const stateSchema = z.object({
  phase: z.string(),
  since: z.string(),
  reason: z.string().nullish(),
  session: z.string().nullish(),
  remainingMs: z.number().nullish(),
  childPid: z.number().nullish(),
  publicAddress: z.string().nullish(),
  publicAddressExpected: z.boolean().nullish(),
});

/** Parses the response of a worker's /state endpoint. */
function parseWorkerState(body: unknown): WorkerState {
  const state = stateSchema.parse(body);
  const { phase, since, reason = null, session = null, remainingMs = null, childPid = null } = state;
  const { publicAddress: address, publicAddressExpected: expected = null } = state;
  return {
    phase,
    since,
    reason,
    session,
    remainingMs,
    childPid,
    ...(address === undefined ? {} : { publicAddress: { address, expected } }),
  };
}

/**
 * Creates the clients that read and change an environment's lease.
 * @throws MissingCredential
 */
export function createWorkerLeaseClients(connection: Connection): WorkerLeaseClients {
  const { addresses, token, transport, caVariable } = connection.consul();
  const consul = new LeaseConsulClient(addresses, token, kvPaths(connection.env.nomad.namespace), transport);
  return {
    sources: {
      keys: consul.keys,
      readKeys: () => consul.readKeys(),
      session: (id) => consul.session(id),
      workers: () => consul.workers(),
      setOwner: (to, index) => consul.setOwner(to, index),
      workerState: async (worker) => parseWorkerState(await connection.readAllocation(worker, "/state")),
    },
    address: addresses[0],
    caVariable,
    caGiven: transport.ca !== undefined,
  };
}

/** Returns the command lines to suggest for an environment's lease problems. */
export function buildLeaseCommandHints(env: Environment): LeaseCommandHints {
  const gvfx = gvfxInvocation(env.name);
  const help = createCommandHints(env);
  const { pidFiles, commands } = env.legacy;
  const checkout = quoteIfNeeded(pathOperand(env.legacy.checkout));
  const readPid = `cat ${checkout}/${quoteIfNeeded(pidFiles.worker)}`;
  // Start legacy's worker in an interactive login shell, because only that shell has Bun on its PATH. A sandbox runs the
  // command directly.
  const startWorker = isDisposableEnvironment(env)
    ? commands.startWorker
    : `$SHELL -lic ${quoteShellWord(commands.startWorker)}`;
  return {
    status: `${gvfx} lease status`,
    why: help.job("gvfx-worker"),
    deploy: help.deployStack("cutover"),
    give: (side, stated) => `${gvfx} lease give ${side}${stated ? ` ${LEGACY_STOPPED_FLAG}` : ""}`,
    startLegacy: help.onLegacy(`cd ${checkout} && ${startWorker}`),
    stopLegacy: help.onLegacy(commands.stopWorker ? `cd ${checkout} && ${commands.stopWorker}` : `kill $(${readPid})`),
    // Search by PID file and by name, because the app's stop script clears the PID file before the worker has exited.
    listLegacyWorkers: help.onLegacy(
      `ps -ww -o pid,args -p "$(${readPid})" 2>/dev/null; ${buildProcessSearchCommand(DATABASE_WRITER_ENTRY_FILES.worker)}`,
    ),
  };
}
