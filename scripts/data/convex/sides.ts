/** What a command needs of one side: the running Convex and the real CLI for it. */
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import type { Connection } from "../../systems/connection";
import type { Side } from "../../systems/sides";
import { convexAccess, type ConvexAccess } from "../../systems/convex/access";
import { convexCli, type ConvexCli } from "../../systems/convex/cli";
import { ConvexInstance } from "../../systems/convex/instance";

/** Snapshots, records of uploads, reports: of one environment, and for its operator's eyes. */
export function dataFolder(env: Environment, ...below: readonly string[]): string {
  return join(".gvfx", env.name, "data", ...below);
}

export interface ConvexDependencies {
  readonly signal?: AbortSignal;
  /** Sees what the CLI prints. */
  readonly say?: (line: string) => void;
  /** @default by the environment */
  readonly access?: (connection: Connection, side: Side) => ConvexAccess | Promise<ConvexAccess>;
}

export interface OpenedSide {
  readonly instance: ConvexInstance;
  readonly cli: ConvexCli;
}

/** @throws Error when the lab is not up; whether Convex answers is not asked yet */
export async function openSide(
  connection: Connection,
  side: Side,
  { signal, say, access = convexAccess }: ConvexDependencies,
): Promise<OpenedSide> {
  const opened = await access(connection, side);
  return {
    instance: new ConvexInstance(opened, { signal }),
    cli: convexCli(opened, { variables: connection.variables, signal, onLine: say }),
  };
}
