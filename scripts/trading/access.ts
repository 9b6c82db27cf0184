/**
 * Clients for the two mechanisms that halt trading: the gateways and the app's kill switch. Each client connects only
 * when it is used, so a failure of one never blocks the other.
 */
import { listKeyHolders } from "../../contracts/key-holders";
import { describeUnfinishedClaims } from "../procedure/claims";
import { connectToProcedureClaimStore } from "../procedure/open-claims";
import { gvfxInvocation } from "../command/invocation";
import { readGatewayTradingState, type GatewayTradingState } from "../systems/app/gateway";
import {
  createApiKillSwitchClient,
  createSqlKillSwitchClient,
  type KillSwitchClient,
} from "../systems/app/kill-switch";
import type { Connection } from "../systems/connection";
import { connectToLegacyHostReader } from "../systems/legacy/connect";
import { readEffectiveEnvValues } from "../systems/legacy/variables";
import { LEGACY_MACHINE_NAME } from "../systems/machines";
import { connectToPlatformDatabase } from "../systems/platform-postgres";
import { readSecretValue } from "../systems/secrets";
import type { CutoverSide } from "../systems/sides";
import { createConsulHaltStore, type HaltStore } from "./halt-store";
import { readTradingAgentStatus, type TradingAgentStatus } from "./agent";
import { readPositionsStatus, type PositionsStatus } from "./positions";

const API_TOKEN = "API_TOKEN";

export interface GatewayHaltClient {
  readonly node: string;
  readonly tailnetAddress: string;
  read(): Promise<GatewayTradingState>;
}

/** A database that stores the app's kill switch, and the clients that can reach it, in order of preference. */
export interface KillSwitchDatabaseAccess {
  readonly name: string;
  readonly clients: readonly KillSwitchClient[];
}

export interface TradingHaltClients {
  readonly store: HaltStore;
  readonly gateways: readonly GatewayHaltClient[];
  /** The jobs that neither mechanism stops, according to the environment file. @default none */
  readonly keyHolders?: readonly string[];
  /** Returns the databases that have a kill switch. Until the data is migrated, legacy and Nomad each have one. */
  listDatabases(dataMoved: boolean): readonly KillSwitchDatabaseAccess[];
  /** Returns a message for each unfinished operation, such as a restore, during which trading must not resume. */
  listBlockers(): Promise<readonly string[]>;
  readAgent(): Promise<TradingAgentStatus>;
  readPositions(): Promise<PositionsStatus>;
}

export function createTradingHaltClients(connection: Connection): TradingHaltClients {
  const { env } = connection;
  const url = (name: string, address: string, port: number): string =>
    connection.urls("the app's API", [{ name, address, port }])[0];
  let stored: Promise<string> | undefined;
  const storedToken = (): Promise<string> => (stored ??= readSecretValue(connection, API_TOKEN));
  const viaGateways = (side?: CutoverSide): KillSwitchClient[] =>
    env.nodes.map(
      ({ name, tailnetAddress }) =>
        async (action, signal) =>
          createApiKillSwitchClient(url(name, tailnetAddress, env.ports.api), storedToken, side)(action, signal),
    );
  const legacyToken = async (signal: AbortSignal): Promise<string | undefined> =>
    (await readEffectiveEnvValues(connectToLegacyHostReader(connection, signal), env.dataMove, [API_TOKEN]))[API_TOKEN];
  // For legacy's API, try the API token from the secret store first. It usually equals the token on the legacy host,
  // which is slower to read because that needs SSH.
  const viaLegacy = [storedToken, legacyToken].map((token): KillSwitchClient => async (action, signal) => {
    const address = url(LEGACY_MACHINE_NAME, env.legacy.host.tailnetAddress, env.legacy.ports.api);
    return createApiKillSwitchClient(address, () => token(signal))(action, signal);
  });
  const { name, clients: viaSql } = createDirectSqlKillSwitchAccess(connection);
  return {
    store: createConsulHaltStore(connection),
    keyHolders: listKeyHolders(env),
    gateways: env.nodes.map(({ name: node, tailnetAddress }) => ({
      node,
      tailnetAddress,
      read: async () => readGatewayTradingState(url(node, tailnetAddress, env.ports.api)),
    })),
    listDatabases(dataMoved) {
      const platform = { name, clients: [...viaGateways("nomad"), ...viaSql] };
      if (env.legacy.retired) return [platform];
      if (dataMoved) return [{ name, clients: [...viaGateways(), ...viaSql, ...viaLegacy] }];
      return [platform, { name: "legacy", clients: viaLegacy }];
    },
    readAgent: () => readTradingAgentStatus(connection),
    readPositions: () => readPositionsStatus(connection, "read-legacy"),
    async listBlockers() {
      const claims = await connectToProcedureClaimStore(connection).all();
      const blocking = claims.filter(({ kind }) => kind === "data-move" || kind === "restore");
      return describeUnfinishedClaims(blocking, gvfxInvocation(env.name));
    },
  };
}

/** Returns SQL-only access to the platform's kill switch, for use during a restore, when the app's API is stopped. */
export function createDirectSqlKillSwitchAccess(connection: Connection): KillSwitchDatabaseAccess {
  return {
    name: "platform",
    clients: [createSqlKillSwitchClient((signal) => connectToPlatformDatabase(connection, signal))],
  };
}
