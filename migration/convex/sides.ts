/** Creates the Convex client and CLI for one side: the legacy host or Nomad. */
import { join } from "node:path";
import type { Environment } from "../../environments/schema";
import type { Connection } from "../../scripts/systems/connection";
import type { CutoverSide } from "../../scripts/systems/sides";
import { createConvexCli, type ConvexCli } from "../../scripts/systems/convex/cli";
import {
  ConvexTransferClient,
  createConvexTransferAccess,
  type ConvexTransferAccess,
} from "../systems/convex-transfer";

/**
 * Returns a path in the environment's local data folder, which holds the operator's snapshots, upload records and
 * reports.
 */
export function localDataPath(env: Environment, ...below: readonly string[]): string {
  return join(".gvfx", env.name, "data", ...below);
}

export interface ConvexDependencies {
  readonly signal?: AbortSignal;
  /** Receives each line that the Convex CLI prints. */
  readonly say?: (line: string) => void;
  /**
   * Resolves the address and credentials of Convex on the legacy host or on Nomad.
   * @default read from the environment
   */
  readonly access?: (connection: Connection, side: CutoverSide) => ConvexTransferAccess | Promise<ConvexTransferAccess>;
}

export interface ConvexClients {
  readonly instance: ConvexTransferClient;
  readonly cli: ConvexCli;
}

/**
 * Creates the Convex client and CLI for a side, without checking that Convex responds.
 */
export async function createConvexClients(
  connection: Connection,
  side: CutoverSide,
  { signal, say, access = createConvexTransferAccess }: ConvexDependencies,
): Promise<ConvexClients> {
  const opened = await access(connection, side);
  return {
    instance: new ConvexTransferClient(opened, { signal }),
    cli: createConvexCli(opened, { variables: connection.variables, signal, onLine: say }),
  };
}
