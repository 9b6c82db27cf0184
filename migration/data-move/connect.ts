/** Connects the data move's `DataMoveClients` interface to an environment's real machines. */
import { existsSync } from "node:fs";
import { rm, statfs } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { listServiceJobs } from "../../contracts/services";
import { resolveAppApiUrls } from "../../scripts/data/backfill/backfill-access";
import { connectToPlatformStorage } from "../convex/platform-storage";
import type { ProgressReporter } from "../../scripts/command/progress";
import { copySnapshotWithEmptiedTables } from "../snapshot/reduce";
import { omitCredentialVariables } from "../../scripts/systems/credentials";
import { connectToProcedureClaimStore } from "../../scripts/procedure/open-claims";
import type { Connection } from "../../scripts/systems/connection";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import { secretStoreName } from "../../scripts/systems/secret-store";
import { findStoredSecret } from "../../scripts/systems/secrets";
import { LEGACY_MACHINE_NAME } from "../../scripts/systems/machines";
import { runScript } from "../../scripts/systems/ssh";
import type { CutoverSide } from "../../scripts/systems/sides";
import { diffSnapshots } from "../snapshot/diff";
import {
  TIMESCALE_URL_VARIABLE,
  STORE_TRADING_IN_POSTGRES_ENV_FLAG,
  readEffectiveEnvValues,
} from "../../scripts/systems/legacy/variables";
import type { Clock, DataMoveClients } from "./clients";
import { CommandInterrupted } from "../../scripts/command/errors";
import { createTradingHaltAnnouncer } from "./adapters/announce";
import { createLegacyApiClient } from "../systems/legacy-api";
import { resolveConvexFunctionsSourceCode } from "./adapters/app-source";
import { createCachingSnapshotValidator } from "./adapters/snapshot-validator";
import { createConvexAdminClient } from "./adapters/convex-side";
import { createConvexImportListerOnLegacyHost } from "./adapters/host-convex";
import { createDataMoveConsulClient } from "./adapters/keys";
import { connectToLegacyHost } from "../systems/legacy-host";
import { findMissingSafeguards } from "../safeguards";
import { createTimescaleMover } from "./adapters/timescale";
import { createLegacyTradeStore } from "./adapters/trade-store";
import { findEnabledTimescaleFlags } from "./steps/safety-checks";
import { localDataPath, createConvexClients, type ConvexClients } from "../convex/sides";

const API_TOKEN_KEY = "API_TOKEN";

export interface DataMoveClientsOptions {
  /** Path of an app checkout from which to deploy the Convex functions. */
  readonly checkout: string | undefined;
  /** Whether the operator has confirmed that the app writes both int64 and fractional values to the same field. */
  readonly acceptMixedNumbers: boolean;
  readonly progress: ProgressReporter;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Creates the clients through which the move's steps inspect and change the environment.
 * @throws MissingCredential
 */
export async function createDataMoveClients(
  connection: Connection,
  { checkout, acceptMixedNumbers, progress, say, signal }: DataMoveClientsOptions,
): Promise<DataMoveClients> {
  const { env, variables } = connection;
  const machine = connection.machine(LEGACY_MACHINE_NAME);
  const childVariables = omitCredentialVariables(variables);
  const run = (script: string): Promise<readonly string[]> => runScript(machine, script, { variables: childVariables });
  const { legacy, dataMove } = env;
  const host = connectToLegacyHost(connection);
  /** Reads a variable as the legacy processes see it: from the first env file that sets it. */
  const hostValue = async (key: string): Promise<string | undefined> =>
    (await readEffectiveEnvValues(host, dataMove, [key]))[key];
  const check = createCachingSnapshotValidator({ progress, signal, acceptMixedNumbers });
  const open = (side: CutoverSide): Promise<ConvexClients> => createConvexClients(connection, side, { signal, say });
  const convex = (opened: ConvexClients): DataMoveClients["source"] =>
    createConvexAdminClient(opened, {
      recordFolder: localDataPath(env, "imports"),
      criticalTables: dataMove.criticalTables,
      check,
      progress,
      say,
      signal,
    });
  const [legacySide, platformSide] = await Promise.all([open("legacy"), open("nomad")]);
  const consul = connection.consul();
  const keys = createDataMoveConsulClient(
    consul.addresses,
    consul.token,
    kvPaths(env.nomad.namespace),
    consul.transport,
  );
  const storage = connectToPlatformStorage(connection, signal);
  return {
    host,
    api: createLegacyApiClient(
      resolveAppApiUrls(connection, "legacy")[0],
      memoizeSuccess(() => hostValue(API_TOKEN_KEY)),
      signal,
    ),
    trades: createLegacyTradeStore({
      checkout: legacy.checkout,
      isUsed: memoizeSuccess(async () =>
        findEnabledTimescaleFlags(
          await readEffectiveEnvValues(host, dataMove, [STORE_TRADING_IN_POSTGRES_ENV_FLAG]),
          await host.inspect(),
        ).some(({ key }) => key === STORE_TRADING_IN_POSTGRES_ENV_FLAG),
      ),
      currentUrl: () => hostValue(TIMESCALE_URL_VARIABLE),
      run,
      signal,
    }),
    source: convex(legacySide),
    target: convex(platformSide),
    importsFromHost: createConvexImportListerOnLegacyHost({
      checkout: legacy.checkout,
      adminKey: () => platformSide.instance.access.adminKey(),
      run,
    }),
    snapshots: {
      validate: check,
      reduce: (from, to, emptied) => copySnapshotWithEmptiedTables(from, to, emptied, signal),
      diff: async (a, b) =>
        (await diffSnapshots(a, b, { progress, signal })).filter(
          ({ added, removed, changed }) => added + removed + changed > 0,
        ),
      async freeBytes() {
        // A dry run creates no folder, so measure the nearest one that exists.
        let folder = resolve(localDataPath(env));
        while (!existsSync(folder)) folder = dirname(folder);
        const { bavail, bsize } = await statfs(folder);
        return bavail * bsize;
      },
    },
    storage: {
      ...storage,
      async eraseConvex() {
        // Delete the local records of resumable uploads, because erasing Convex discards those uploads.
        await rm(localDataPath(env, "imports"), { recursive: true, force: true });
        return storage.eraseConvex();
      },
    },
    keys: {
      ...keys,
      owners: async () => ({ ...(await keys.owners()), writers: await listRunningBackendServices(connection) }),
      hold: (move) => connectToProcedureClaimStore(connection, say).take("data-move", move),
      end: (move) => connectToProcedureClaimStore(connection).end(move),
    },
    missingSafeguards: () => findMissingSafeguards(connection, "move"),
    app: await resolveConvexFunctionsSourceCode(dataMove.app, {
      checkout,
      cache: join(localDataPath(env), "app.git"),
      variables: childVariables,
      signal,
    }),
    timescale:
      dataMove.timescale &&
      createTimescaleMover({
        settings: dataMove.timescale,
        checkout: legacy.checkout,
        sourceUrl: memoizeSuccess(() => hostValue(TIMESCALE_URL_VARIABLE)),
        targetUrl: memoizeSuccess(async () => {
          const url = await findStoredSecret(connection, TIMESCALE_URL_VARIABLE);
          if (!url)
            throw new Error(
              `${TIMESCALE_URL_VARIABLE}, which the legacy processes need after the move, is not in ${secretStoreName(env)}; write it, or use a token that may read it`,
            );
          return url;
        }),
        run,
      }),
    announce: createTradingHaltAnnouncer({
      alerts: env.alerts,
      reach: (url) => reachableAlertUrl(connection, url),
      environment: env.name,
      readSecret: async (field) => variables[field]?.trim() || (await findStoredSecret(connection, field)),
      now: () => new Date(),
      signal,
    }),
    clock: SYSTEM_CLOCK,
  };
}

const SYSTEM_CLOCK: Clock = {
  now: () => new Date(),
  async wait(ms, signal) {
    try {
      await pause(ms, undefined, { signal });
    } catch {
      throw new CommandInterrupted();
    }
  },
};

/**
 * Caches the first successful result of `load`. Later calls return that original value even if the data move has
 * changed its source.
 */
function memoizeSuccess<T>(load: () => Promise<T>): () => Promise<T> {
  let cached: Promise<T> | undefined;
  return () => {
    cached ??= load().catch((error: unknown) => {
      cached = undefined;
      throw error;
    });
    return cached;
  };
}

/** Translates the alert receiver's URL to one that is reachable from this machine. */
function reachableAlertUrl({ urls }: Connection, destination: string): string {
  const { origin, hostname: address, port } = new URL(destination);
  try {
    const [reached] = urls("the alert receiver", [{ name: "exchange", address, port: Number(port), url: origin }]);
    return destination.replace(origin, reached);
  } catch {
    return destination;
  }
}

async function listRunningBackendServices(connection: Connection): Promise<string[]> {
  const writers = listServiceJobs(connection.env).filter(({ writes }) => writes === "app-data");
  if (writers.length === 0) return [];
  const running = await new NomadOperatorClient(connection.nomad("reader")).running();
  return writers.map(({ job }) => job).filter((job) => running.some((allocation) => allocation.job === job));
}
