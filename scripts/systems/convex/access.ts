/** Provides the address and admin key of the legacy or the platform's Convex, for use from the operator's machine. */
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import type { Connection } from "../connection";
import { createCommandHints } from "../connect";
import { omitCredentialVariables } from "../credentials";
import { createLegacyCheckoutScriptRunner } from "../legacy/connect";
import { readConvexDevAdminKey } from "../legacy/convex-dev-key";
import { LOGIN_ENVIRONMENT_SCRIPT, wrapToRunInCheckout, wrapInLoginEnvironment } from "../legacy/shell";
import { LEGACY_MACHINE_NAME } from "../machines";
import { runScript } from "../ssh";
import type { CutoverSide } from "../sides";
import { parseAdminKeyInstanceName } from "./admin-key";
import { openAdminKeyStore } from "./admin-key-store";
import { allowInDryRun } from "../../command/write-guard";

/** Environment variable that supplies the legacy admin key when no command on the legacy host can print it. */
const LEGACY_ADMIN_KEY_VARIABLE = "LEGACY_CONVEX_ADMIN_KEY";

export interface ConvexAdminAccess {
  readonly side: CutoverSide;
  /** Base URL as reached from this machine, without a trailing slash. */
  readonly address: string;
  /**
   * The admin key, cached after the first read. It can read and replace all data; never print it.
   * @throws Error that says which variable, secret or command is missing
   */
  adminKey(): Promise<string>;
  /**
   * Returns the Convex instance name. The platform's comes from the environment file; legacy's is parsed from its admin
   * key.
   */
  instanceName(): Promise<string>;
  /** How to find the backend's log, for messages. @default "its log" */
  readonly log?: string;
}

/**
 * Returns the address and admin key accessors for the legacy or the platform's Convex.
 * @throws Error when this machine has no way to Convex's port
 */
export function createConvexAccess(connection: Connection, side: CutoverSide): ConvexAdminAccess {
  const cached = memoize(
    side === "legacy" ? () => readLegacyKey(connection) : async () => (await openAdminKeyStore(connection).read()).key,
  );
  return {
    side,
    address: convexAddress(connection, side),
    adminKey: cached,
    log:
      side === "nomad"
        ? `its log (${createCommandHints(connection.env).log(JOBS.convex)})`
        : "its log on the legacy host",
    instanceName: async () =>
      side === "nomad" ? connection.env.dataPlane.convexInstance : parseAdminKeyInstanceName(await cached())!,
  };
}

/**
 * Returns the URL of the legacy or the platform's Convex, as reached from the operator's machine.
 * @throws Error when this machine has no way to its port
 */
export function convexAddress({ env, urls }: Connection, side: CutoverSide): string {
  const { dataPlane, legacy, nodes, ports } = env;
  const node = nodes.find(({ name }) => name === dataPlane.node)!;
  const url = new URL(legacy.convexUrl);
  const service =
    side === "legacy"
      ? {
          name: LEGACY_MACHINE_NAME,
          address: legacy.host.tailnetAddress,
          port: Number(url.port || 80),
          url: legacy.convexUrl.replace(/\/+$/, ""),
        }
      : { name: node.name, address: node.tailnetAddress, port: ports.convex };
  return urls("its Convex", [service])[0];
}

/** Wraps `load` to cache its first successful result. After a failure, the next call runs `load` again. */
function memoize(load: () => Promise<string>): () => Promise<string> {
  let cached: Promise<string> | undefined;
  return () => {
    cached ??= load().catch((error: unknown) => {
      cached = undefined;
      throw error;
    });
    return cached;
  };
}

async function readLegacyKey(connection: Connection): Promise<string> {
  const given = connection.variables[LEGACY_ADMIN_KEY_VARIABLE]?.trim();
  if (given) {
    if (parseAdminKeyInstanceName(given) === undefined)
      throw new ProblemError(
        "no-admin-key",
        { variable: LEGACY_ADMIN_KEY_VARIABLE },
        `${LEGACY_ADMIN_KEY_VARIABLE} is not in the format of an admin key, <instance>|01…; get it from the legacy host, where the image's ./generate_admin_key.sh prints it`,
      );
    return given;
  }
  try {
    return await runLegacyKeyCommand(connection);
  } catch (error) {
    // The command that prints the admin key failed; by default it assumes Docker Compose. Look for the admin key of a
    // `convex dev` deployment instead, and rethrow the error if there is none.
    const key = await findConvexDevKey(connection).catch(() => undefined);
    if (key === undefined || parseAdminKeyInstanceName(key) === undefined) throw error;
    return key;
  }
}

const findConvexDevKey = async (connection: Connection): Promise<string | undefined> =>
  readConvexDevAdminKey(createLegacyCheckoutScriptRunner(connection), connection.env.legacy.convexUrl);

async function runLegacyKeyCommand({ env, variables, machine }: Connection): Promise<string> {
  const { checkout, commands } = env.legacy;
  const { convexAdminKey } = commands;
  if (!convexAdminKey)
    throw new Error(
      `${LEGACY_ADMIN_KEY_VARIABLE} is not set, and the environment names no command that prints the key (legacy.commands.convexAdminKey), ` +
        `so legacy's Convex cannot be read; export the variable, or add the command, ` +
        `for example: docker compose exec -T backend ./generate_admin_key.sh`,
    );
  const lines = await allowInDryRun("read", () =>
    runScript(machine(LEGACY_MACHINE_NAME), buildRunAsLoginUserScript(checkout, convexAdminKey), {
      variables: omitCredentialVariables(variables),
    }),
  );
  // Take the last line that is an admin key, because Convex's generate_admin_key.sh prints a heading first.
  const key = lines.map((line) => line.trim()).findLast((line) => parseAdminKeyInstanceName(line) !== undefined);
  if (!key)
    throw new Error(
      `"${convexAdminKey}" on the legacy host printed no admin key (<instance>|01…) in ${lines.length} lines; ` +
        `run it there by hand in ${checkout}, or export ${LEGACY_ADMIN_KEY_VARIABLE}`,
    );
  return key;
}

/**
 * Returns a script that runs a command in the app's checkout on the legacy host, as the SSH login user and with the
 * PATH of that user's login shell.
 */
export const buildRunAsLoginUserScript = (checkout: string, command: string): string =>
  wrapToRunInCheckout(checkout, `${LOGIN_ENVIRONMENT_SCRIPT}\n${wrapInLoginEnvironment(command)}`);
