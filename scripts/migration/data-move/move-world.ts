/** Connects the data move's `MoveWorld` interface to an environment's real machines. */
import { mkdir, statfs } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../../contracts/kv";
import { apiAddresses } from "../../data/backfill/backfill-access";
import { dataFolder, openSide, type OpenedSide } from "../../data/convex/sides";
import type { Progress } from "../../command/progress";
import { withoutCredentials } from "../../systems/credentials";
import { openClaims } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { secretStoreName } from "../../systems/secret-store";
import { findStoredSecret } from "../../systems/secrets";
import { LEGACY } from "../../systems/machines";
import { runScript } from "../../systems/ssh";
import type { Side } from "../../systems/sides";
import { diffSnapshots } from "../../data/snapshot/diff";
import { TIMESCALE_KEY, effectiveValues } from "../../systems/legacy/variables";
import type { Clock, World } from "./world";
import { Interrupted } from "../../command/errors";
import { announcer } from "./world/announce";
import { legacyApi } from "../../systems/app/trading";
import { appSource } from "./world/app-source";
import { checkedSnapshots } from "./world/checked-snapshots";
import { convexSide } from "./world/convex-side";
import { importsFromHost } from "./world/host-convex";
import { consulKeys } from "./world/keys";
import { connectToLegacyHost } from "../../systems/legacy/connect";
import { timescale } from "./world/timescale";

const API_TOKEN = "API_TOKEN";

export interface MoveAccess {
  /** Path of an app checkout from which to deploy the Convex functions. */
  readonly checkout: string | undefined;
  /** Whether the operator has confirmed that the app writes both int64 and fractional values to the same field. */
  readonly acceptMixedNumbers: boolean;
  readonly progress: Progress;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Creates the clients through which the move's steps inspect and change the environment.
 * @throws MissingCredential, or Error if the lab is not running
 */
export async function moveWorld(
  connection: Connection,
  { checkout, acceptMixedNumbers, progress, say, signal }: MoveAccess,
): Promise<World> {
  const { env, variables } = connection;
  const machine = connection.machine(LEGACY);
  const quiet = withoutCredentials(variables);
  const run = (script: string): Promise<readonly string[]> => runScript(machine, script, { variables: quiet });
  const { legacy, dataMove } = env;
  const host = connectToLegacyHost(connection);
  /** Reads a variable as the legacy processes see it: from the first env file that sets it. */
  const hostValue = async (key: string): Promise<string | undefined> =>
    (await effectiveValues(host, dataMove, [key]))[key];
  const check = checkedSnapshots({ progress, signal, acceptMixedNumbers });
  const open = (side: Side): Promise<OpenedSide> => openSide(connection, side, { signal, say });
  const convex = (opened: OpenedSide): World["source"] =>
    convexSide(opened, {
      recordFolder: dataFolder(env, "imports"),
      criticalTables: dataMove.criticalTables,
      check,
      progress,
      say,
      signal,
    });
  const [legacySide, platformSide] = await Promise.all([open("legacy"), open("nomad")]);
  const consul = connection.consul();
  return {
    host,
    api: legacyApi(
      apiAddresses(connection, "legacy")[0],
      once(() => hostValue(API_TOKEN)),
      signal,
    ),
    source: convex(legacySide),
    target: convex(platformSide),
    importsFromHost: importsFromHost({
      checkout: legacy.checkout,
      adminKey: () => platformSide.instance.access.adminKey(),
      run,
    }),
    snapshots: {
      validate: check,
      diff: async (a, b) =>
        (await diffSnapshots(a, b, { progress, signal })).filter(
          ({ added, removed, changed }) => added + removed + changed > 0,
        ),
      async freeBytes() {
        await mkdir(dataFolder(env), { recursive: true, mode: 0o700 });
        const { bavail, bsize } = await statfs(dataFolder(env));
        return bavail * bsize;
      },
    },
    keys: {
      ...consulKeys(consul.addresses, consul.token, kvPaths(env.nomad.namespace), consul.transport),
      hold: (move) => openClaims(connection, say).take("data-move", move),
      end: (move) => openClaims(connection).end(move),
    },
    app: await appSource(dataMove.app, { checkout, cache: join(dataFolder(env), "app.git"), variables: quiet, signal }),
    timescale:
      dataMove.timescale &&
      timescale({
        named: dataMove.timescale,
        checkout: legacy.checkout,
        sourceUrl: once(() => hostValue(TIMESCALE_KEY)),
        targetUrl: once(async () => {
          const url = await findStoredSecret(connection, TIMESCALE_KEY);
          if (!url)
            throw new Error(
              `${TIMESCALE_KEY}, which the legacy processes would get, is not in ${secretStoreName(env)}; write it, or use a token that may read it`,
            );
          return url;
        }),
        run,
      }),
    announce: announcer({
      alerts: env.alerts,
      reach: (url) => alertDestination(connection, url),
      environment: env.name,
      readSecret: async (field) => variables[field]?.trim() || (await findStoredSecret(connection, field)),
      now: () => new Date(),
      signal,
    }),
    clock: CLOCK,
  };
}

const CLOCK: Clock = {
  now: () => new Date(),
  async wait(ms, signal) {
    try {
      await pause(ms, undefined, { signal });
    } catch {
      throw new Interrupted();
    }
  },
};

/** Caches the first successful result of `load`, because the move itself changes the values being read. */
function once<T>(ask: () => Promise<T>): () => Promise<T> {
  let asked: Promise<T> | undefined;
  return () => {
    asked ??= ask().catch((error: unknown) => {
      asked = undefined;
      throw error;
    });
    return asked;
  };
}

/** Translates the alert receiver's URL to one that is reachable from this machine. */
function alertDestination({ urls }: Connection, destination: string): string {
  const { origin, hostname: address, port } = new URL(destination);
  try {
    const [reached] = urls("what receives alerts", [{ name: "exchange", address, port: Number(port), url: origin }]);
    return destination.replace(origin, reached);
  } catch {
    return destination;
  }
}
